//! Decides whether a pool file is older than the definition in force.
//!
//! The newest file wins if two definitions differ only in secrets, or if every start brings a new host name, as in
//! containers.
//!
//! Content decides where it can, because deployment tools give a copied file a new modification time, or none.

use crate::time::Timestamp;

/// A pool's definition in the pool file of one host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Definition {
    /// The host and path of the file. Empty for a file that is not the host's configured one.
    pub host: String,
    /// Covers everything but secrets.
    pub digest: String,
    /// The modification time of the file.
    pub modified_at: Option<Timestamp>,
}

impl Definition {
    /// `applied` are the pool's definitions, the one in force first. `pool_changed_at` is used if there are none.
    pub fn is_outdated(&self, applied: &[Self], pool_changed_at: Option<Timestamp>) -> bool {
        let is_older =
            |than: Option<Timestamp>| self.modified_at.zip(than).is_some_and(|(own, other)| own < other);
        let Some(current) = applied.first() else { return is_older(pool_changed_at) };
        if self.digest == current.digest {
            return is_older(current.modified_at);
        }
        // A host that had the current definition has been given this one since, even if that is a way back.
        if applied.iter().find(|one| one.host == self.host).is_some_and(|last| last.digest == current.digest)
        {
            return false;
        }
        let was_replaced = applied.iter().any(|one| one.digest == self.digest);
        was_replaced && !self.is_newest_of_passing_hosts(applied, current) || is_older(current.modified_at)
    }

    /// True if this definition was applied once, and a host's own file has replaced it since.
    pub fn was_replaced_by_a_host(&self, applied: &[Self]) -> bool {
        let Some(current) = applied.first() else { return false };
        let was_applied = applied.iter().any(|one| one.digest == self.digest);
        was_applied && current.digest != self.digest && !current.host.is_empty()
    }

    /// True if every start seems to bring a new host name, as in containers: this host is new, and no host that had the
    /// `current` definition has had another. No host could then go back to an earlier file by the rule above.
    fn is_newest_of_passing_hosts(&self, applied: &[Self], current: &Self) -> bool {
        let had_current =
            |host: &str| applied.iter().any(|one| one.host == host && one.digest == current.digest);
        let has_stayed = |one: &Self| one.digest != current.digest && had_current(&one.host);
        !current.host.is_empty() && !applied.iter().any(|one| one.host == self.host || has_stayed(one))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(host: &str, digest: &str, modified: i64) -> Definition {
        Definition {
            host: host.into(),
            digest: digest.into(),
            modified_at: Some(Timestamp::from_micros(modified)),
        }
    }

    #[test]
    fn replaced_and_older_files_are_outdated_unless_the_host_was_current() {
        let applied = [file("a", "v2", 20), file("b", "v1", 10), file("a", "v1", 10)];
        for (one, expected) in [
            (file("b", "v1", 99), true),
            (file("new", "v1", 99), true),
            (file("b", "v0", 5), true),
            (file("b", "v3", 30), false),
            (file("a", "v1", 10), false),
            // These differ only in secrets.
            (file("b", "v2", 10), true),
            (file("a", "v2", 30), false),
        ] {
            assert_eq!(one.is_outdated(&applied, None), expected, "{one:?}");
        }
    }

    #[test]
    fn new_host_may_go_back_where_host_names_change() {
        for (current_host, one, expected) in [
            ("second", file("third", "v1", 30), false),
            ("second", file("third", "v1", 10), true),
            ("second", file("first", "v1", 30), true),
            // `ordain pool update` applied the current definition.
            ("", file("third", "v1", 30), true),
        ] {
            let applied = [file(current_host, "v2", 20), file("first", "v1", 10)];
            assert_eq!(one.is_outdated(&applied, None), expected, "{one:?} after {current_host:?}");
        }
    }

    #[test]
    fn host_replaces_only_definitions_that_were_applied_before() {
        for (current_host, digest, expected) in [
            ("a", "v1", true),
            ("a", "v2", false),
            ("a", "v3", false),
            // `ordain pool update` applied a file that no host has.
            ("", "v1", false),
        ] {
            let applied = [file(current_host, "v2", 20), file("b", "v1", 10)];
            assert_eq!(file("b", digest, 10).was_replaced_by_a_host(&applied), expected, "{digest}");
        }
    }

    #[test]
    fn without_a_history_the_last_change_of_the_pool_decides() {
        let outdated =
            |changed: Option<i64>| file("a", "v1", 10).is_outdated(&[], changed.map(Timestamp::from_micros));
        assert_eq!([outdated(None), outdated(Some(5)), outdated(Some(20))], [false, false, true]);
    }
}
