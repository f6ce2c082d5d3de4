//! SQL syntax that differs between the database engines.
//!
//! Invariants: both variants of a construct have the same semantics. The conformance suite checks this on each engine.

/// The SQL dialect of a database engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// SQLite.
    Sqlite,
    /// PostgreSQL.
    Postgres,
}

impl Dialect {
    /// Query suffix that locks the selected rows of table alias `z` until the transaction ends.
    #[must_use]
    pub(crate) const fn for_update(self) -> &'static str {
        match self {
            Self::Sqlite => "",
            Self::Postgres => " FOR UPDATE OF z",
        }
    }

    /// Like [`Self::for_update`], but skips rows locked by other transactions.
    #[must_use]
    pub(crate) const fn for_update_if_free(self) -> &'static str {
        match self {
            Self::Sqlite => "",
            Self::Postgres => " FOR UPDATE OF z SKIP LOCKED",
        }
    }

    /// Names of the shared and exclusive transaction-level advisory lock functions, or `None` if the engine has only
    /// one writer. Advisory locks guard against concurrent inserts, which row locks cannot do.
    #[must_use]
    pub(crate) const fn advisory_locks(self) -> Option<(&'static str, &'static str)> {
        match self {
            Self::Sqlite => None,
            Self::Postgres => Some(("pg_advisory_xact_lock_shared", "pg_advisory_xact_lock")),
        }
    }

    /// The case-sensitive operator that matches text against a [`Self::pattern`].
    #[must_use]
    pub const fn matches(self) -> &'static str {
        match self {
            Self::Sqlite => " GLOB ",
            Self::Postgres => " LIKE ",
        }
    }

    /// Builds a pattern in which `*` matches any run of characters and all other characters are literal.
    #[must_use]
    pub fn pattern(self, text: &str) -> String {
        self.pattern_around(&text.split('*').collect::<Vec<_>>())
    }

    /// Builds a pattern that matches the literals in order, with any run of characters between them.
    pub(crate) fn pattern_around(self, literals: &[impl AsRef<str>]) -> String {
        let mut out = String::new();
        for (at, literal) in literals.iter().enumerate() {
            if at > 0 {
                out.push(if self == Self::Postgres { '%' } else { '*' });
            }
            for c in literal.as_ref().chars() {
                match (self, c) {
                    (Self::Sqlite, '*' | '?' | '[') => out.extend(['[', c, ']']),
                    (Self::Postgres, '%' | '_' | '\\') => out.extend(['\\', c]),
                    _ => out.push(c),
                }
            }
        }
        out
    }

    /// A FROM item that expands a column holding a JSON array of strings into one row per element, as `d.value`.
    #[must_use]
    pub(crate) fn each_text(self, column: &str) -> String {
        match self {
            Self::Sqlite => format!("json_each({column}) AS d"),
            Self::Postgres => format!("jsonb_array_elements_text({column}::jsonb) AS d (value)"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_star_is_a_wildcard() {
        assert_eq!(Dialect::Sqlite.pattern("a*b?[c]%_\\"), "a*b[?][[]c]%_\\");
        assert_eq!(Dialect::Postgres.pattern("a*b?[c]%_\\"), "a%b?[c]\\%\\_\\\\");
    }
}
