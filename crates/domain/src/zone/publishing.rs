//! What a test lets the workers do with changes.

/// What happens to the changes of all zones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Publishing {
    /// They are served, and become ACTIVE. So do those that were held or have failed.
    #[default]
    Normal,
    /// They stay PENDING, and no name server gets them.
    Held,
    /// They reach ERROR at once, as if a name server had refused them. The built-in one still serves them.
    Failing,
}
