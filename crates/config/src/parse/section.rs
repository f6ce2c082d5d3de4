//! The `section!` macro, which declares a configuration struct and its reader with one row per key.
//!
//! A row gives the struct's field and its documentation, the reader, the check for unknown keys, and the lines of
//! `config sample` and `config show`. The reader records an error and goes on with the default, so one run reports
//! every error; serde's derive would stop at the first. The few keys that do not map to one field, or whose defaults
//! depend on their section, call the same reader from plain code.
//!
//! Invariant: keys are read, checked and printed in the order of their rows.
//!
//! | After `=` | Declares |
//! |---|---|
//! | `get(default)` | a key with a default |
//! | `within(default, min..=max)` | the same, with a range |
//! | `nonzero(default)` | a duration that must not be zero |
//! | `optional(example)` | an `Option` that is unset by default; the sample file shows the example |
//! | `subsection(Other::read)` | a nested section |
//! | `custom(function)` | a key that a plain function reads, such as `read_endpoint` in `process/telemetry.rs` |
//!
//! # Adding a configuration key
//!
//! Add one row to the section's `section!` in `crates/config/src/`. This one, in `central/searches.rs`, would declare
//! `[central.searches] max_rows`:
//!
//! ```text
//! /// Maximum rows that one search reads.
//! pub(crate) max_rows: u32 = within(100_000, 1..=10_000_000);
//! ```
//!
//! The doc comment is the description that operators read, so write it as plain text. Then run the tests with
//! `ORDAIN_BLESS=1` to update the reference (`docs/reference/configuration.md`).
//!
//! A new value type implements `Setting`, and `choices!` declares an enum of keywords.
//!
//! For a new section, declare a struct with `section!`, and give it a `subsection` row in its parent or a field in
//! `Settings`.
//!
//! Each service has one constructor, `from_settings`, which gets the whole `Settings`. Copy a new section into the
//! service there. A test world sets any key with `Spec::with_toml`.

/// Declares a struct and `fn read(&mut Section)`, which fills it.
///
/// ```text
/// section! {
///     /// `[cache]`
///     #[derive(Debug)]
///     pub struct CacheConfig {
///         /// Minimum entries.
///         pub min: u32 = get(10);
///         /// Maximum entries.
///         pub max: u32 = within(1000, 1..=1_000_000);
///         check("min", min <= max, "must not exceed max");
///     }
///     impl Default;
/// }
/// ```
///
/// - A row `key: Type = method(arguments)` calls `Section::method("key", arguments, description)`. Its doc
///   comment is the description in the sample file and the reference, so it is plain text.
/// - `check(key, condition, message)` records an error unless the condition holds.
/// - Arguments and checks can use the fields above them.
/// - `struct Name using (name: Type)` gives `read` a further parameter.
/// - `impl Default;` adds a `Default` with the rows' defaults.
macro_rules! section {
    (
        $(#[$attribute:meta])*
        $vis:vis struct $name:ident $(using ($parameter:ident: $parameter_type:ty))? {$(
            $(#[doc = $about:literal])+
            $field_vis:vis $field:ident: $type:ty = $method:ident($($argument:expr),+);
            $(check($key:expr, $valid:expr, $problem:expr);)*
        )+}
        $(impl $default:ident;)?
    ) => {
        $(#[$attribute])*
        #[allow(rustdoc::bare_urls, rustdoc::broken_intra_doc_links, reason = "descriptions are plain text")]
        $vis struct $name {
            $($(#[doc = $about])+ $field_vis $field: $type,)+
        }

        impl $name {
            pub(crate) fn read(
                s: &mut $crate::parse::reader::Section<'_>,
                $($parameter: $parameter_type,)?
            ) -> Self {
                $(
                    // Each line of a doc comment starts with a space, which joins it to the line before.
                    let about = concat!($($about),+).trim_start();
                    let $field: $type = s.$method(stringify!($field), $($argument,)+ about);
                    $(s.check($key, $valid, || String::from($problem));)*
                )+
                Self { $($field,)+ }
            }
        }

        $(impl $default for $name {
            fn default() -> Self {
                $crate::parse::reader::defaults(Self::read)
            }
        })?
    };
}
pub(crate) use section;

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::parse::print;
    use crate::parse::reader::read_tree;

    section! {
        #[derive(Debug, PartialEq)]
        struct Cache {
            /// Minimum entries, as in
            /// "min".
            min: u32 = get(10);
            /// Maximum entries.
            max: u32 = within(20, 1..=99);
            check("min", min <= max, format!("must not exceed {max}"));
        }
        impl Default;
    }

    #[test]
    fn one_row_gives_default_description_and_errors() {
        assert_eq!(Cache::default(), Cache { min: 10, max: 20 });
        let (_, findings) = read_tree(json!({"max": 0}), Cache::read);
        assert!(print::sample(&findings.lines).contains("\n# Minimum entries, as in \"min\".\n#min = 10\n"));
        let errors: Vec<String> = findings.errors.iter().map(ToString::to_string).collect();
        assert_eq!(errors, ["max: must be from 1 to 99, not 0", "min: must not exceed 0"]);
    }
}
