//! Order-preserving decoding and encoding of query strings.
//!
//! Invariants:
//! - Decoding never fails: a stray `%` is left as is and invalid UTF-8 is replaced.
//! - Encoding follows HTML forms (`+` for a space) and round-trips.

use std::collections::HashSet;
use std::fmt;
use std::hash::Hash;

use ordain_domain::url;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Query {
    pairs: Vec<(String, String)>,
}

impl Query {
    /// Parses `a=1&b=2`. Empty parts are skipped, and a part without `=` has an empty value.
    pub(crate) fn parse(text: &str) -> Self {
        Self { pairs: form_urlencoded::parse(text.as_bytes()).into_owned().collect() }
    }

    /// Returns the first value of `name`.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.pairs.iter().find(|(n, _)| n == name).map(|(_, value)| value.as_str())
    }

    /// All names in order, including duplicates.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.pairs.iter().map(|(name, _)| name.as_str())
    }

    /// Returns the first name that occurs twice.
    pub(crate) fn repeated(&self) -> Option<&str> {
        first_repeated(self.names())
    }

    /// Removes all pairs with one of these names and returns the first value.
    pub(crate) fn take(&mut self, names: &[&str]) -> Option<String> {
        if !self.names().any(|name| names.contains(&name)) {
            return None;
        }
        let mut first = None;
        self.pairs.retain_mut(|(name, value)| {
            let found = names.contains(&name.as_str());
            if found && first.is_none() {
                first = Some(std::mem::take(value));
            }
            !found
        });
        first
    }

    /// Formats the query with a leading `?`, or as nothing if empty. `marker` replaces the existing marker or is
    /// appended.
    pub(crate) fn encoded<'a>(&'a self, marker: Option<&'a dyn fmt::Display>) -> Encoded<'a> {
        Encoded { query: self, marker }
    }
}

/// The first item that equals an earlier one, found in linear time.
fn first_repeated<T: Copy + Eq + Hash>(mut items: impl Iterator<Item = T>) -> Option<T> {
    let mut seen = HashSet::with_capacity(items.size_hint().0);
    items.find(|item| !seen.insert(*item))
}

pub(crate) struct Encoded<'a> {
    query: &'a Query,
    marker: Option<&'a dyn fmt::Display>,
}

impl fmt::Display for Encoded<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = '?';
        let mut marked = self.marker.is_none();
        for (name, value) in &self.query.pairs {
            write!(f, "{separator}")?;
            separator = '&';
            encode(name, f)?;
            f.write_str("=")?;
            match self.marker {
                Some(marker) if name == "marker" => {
                    marked = true;
                    write!(f, "{marker}")?;
                }
                _ => encode(value, f)?,
            }
        }
        match self.marker {
            Some(marker) if !marked => write!(f, "{separator}marker={marker}"),
            _ => Ok(()),
        }
    }
}

fn encode(text: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    url::encode(text).try_for_each(|part| f.write_str(if part == "%20" { "+" } else { part }))
}

#[cfg(test)]
mod tests {
    use std::hash::Hasher;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[test]
    fn pairs_are_decoded_in_order() {
        let query = Query::parse("name=%2A.ex%61mple.&&a+b=c%20d&empty=&bare&bad=%zz%&utf=%C3%A9%FF");
        let pairs: Vec<(&str, &str)> =
            query.pairs.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        assert_eq!(
            pairs,
            [
                ("name", "*.example."),
                ("a b", "c d"),
                ("empty", ""),
                ("bare", ""),
                ("bad", "%zz%"),
                ("utf", "é\u{fffd}")
            ]
        );
    }

    #[test]
    fn encoding_round_trips() {
        let query = Query::parse("name=*.a%26b.&description=x+y%2Bz");
        let printed = query.encoded(None).to_string();
        assert_eq!(printed, "?name=%2A.a%26b.&description=x+y%2Bz");
        assert_eq!(Query::parse(printed.trim_start_matches('?')), query);
        assert_eq!(Query::parse("").encoded(None).to_string(), "");
    }

    #[test]
    fn marker_is_replaced_or_appended() {
        let with = |text: &str| Query::parse(text).encoded(Some(&"m2")).to_string();
        assert_eq!(with("marker=m1&limit=1"), "?marker=m2&limit=1");
        assert_eq!(with("limit=1"), "?limit=1&marker=m2");
        assert_eq!(with(""), "?marker=m2");
    }

    #[test]
    fn take_removes_every_occurrence() {
        let mut query = Query::parse("a=1&all_projects=yes&b=2&all_tenants=no");
        assert_eq!(query.take(&["all_projects", "all_tenants"]).as_deref(), Some("yes"));
        assert_eq!(query, Query::parse("a=1&b=2"));
        assert_eq!(query.take(&["all_projects"]), None);
        assert_eq!(Query::parse("a=1&b=2&a=3").repeated(), Some("a"));
        assert_eq!(query.repeated(), None);
    }

    #[test]
    fn a_query_of_very_many_names_is_looked_through_quickly() {
        static COMPARISONS: AtomicUsize = AtomicUsize::new(0);

        #[derive(Clone, Copy, Eq)]
        struct Counted<'a>(&'a str);

        impl PartialEq for Counted<'_> {
            fn eq(&self, other: &Self) -> bool {
                COMPARISONS.fetch_add(1, Ordering::Relaxed);
                self.0 == other.0
            }
        }

        impl Hash for Counted<'_> {
            fn hash<H: Hasher>(&self, state: &mut H) {
                self.0.hash(state);
            }
        }

        let text: Vec<String> = (0..100_000).map(|n| format!("{n:06}")).collect();
        let query = Query::parse(&text.join("&"));
        assert_eq!(query.repeated(), None);
        assert!(first_repeated(query.names().map(Counted)).is_none());
        let comparisons = COMPARISONS.load(Ordering::Relaxed);
        assert!(comparisons < text.len(), "{comparisons} comparisons");
    }
}
