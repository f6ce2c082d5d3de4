//! Decides whether a name server's newer copy of a zone may be replaced, after the database has lost that version.
//!
//! Invariant: a copy whose keys the parent's DS records may name is not replaced by a version without those keys,
//! unless the zone's owner says so. Ordain cannot rebuild the keys, and the copy stays valid until it expires.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::dns::host_port::HostPort;
use crate::dns::name::Name;
use crate::dns::serial::Serial;
use crate::pool::threshold::Answer;
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;
use crate::time::Timestamp;
use crate::zone::serial_check::{SerialCheck, ahead_of};

const FIX: &str = "import those keys with `ordain zone dnssec enable --key`, or remove or replace the parent's DS records \
    and run `ordain zone dnssec confirm --key-loss`";

/// A version of a zone that a server has and that the database may not know.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewerCopy {
    pub server: HostPort,
    /// The server is one of the pool's `also_notifies`.
    pub is_outside: bool,
    pub serial: Serial,
    /// `None` if the server did not answer for them.
    pub keys: Option<ServedKeys>,
}

/// A zone's DNSKEY set on a server. It is empty if the zone is unsigned there.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServedKeys {
    /// The data of the records.
    pub dnskeys: Vec<Vec<u8>>,
    /// Those of them that sign the set.
    pub signers: Vec<Vec<u8>>,
    /// When the first signature of the set expires.
    pub expires_at: Option<Timestamp>,
}

/// The DNSKEY set of a zone's next version.
#[derive(Debug, Clone, Default)]
pub struct OwnKeys {
    pub dnskeys: Vec<Vec<u8>>,
    /// Those of them whose private half the database lacks, and which therefore sign nothing.
    pub extra: Vec<Vec<u8>>,
}

/// The reason why a zone is not published.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyHold {
    pub copy: NewerCopy,
    /// The zone's published serial. A confirmation holds only until that changes.
    pub serial: Serial,
    /// The copy fails validation or expires at this time, or earlier.
    pub expires_at: Timestamp,
}

/// True if a DS record that works with the DNSKEY set `served` may not work with the set `own`.
///
/// Zone-signing keys do not count. Losing one breaks validation only until caches drop the old set, whereas a hold
/// for a lost key would last until the owner gives that key up.
pub fn breaks_validation(served: &[Vec<u8>], own: &[Vec<u8>]) -> bool {
    let is_entry_point = |key: &&Vec<u8>| key.get(1).is_some_and(|flags| flags & 1 == 1);
    // The SEP flag is only a hint, so a set can have no key with it. A DS record may then name any of the keys.
    let has_entry_point = served.iter().any(|key| is_entry_point(&key));
    served.iter().filter(|key| !has_entry_point || is_entry_point(key)).any(|key| !own.contains(key))
}

/// What the database has of the zone.
#[derive(Debug, Clone)]
pub struct Facts {
    pub serial: Serial,
    pub check: SerialCheck,
    pub own: OwnKeys,
    /// Ordain publishes the zone's DS records too.
    pub follows_parent: bool,
    /// The pool has name servers with copies of their own, which would show that a lost version was signed.
    pub has_secondaries: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Treatment {
    /// The copy is not known to be a lost version.
    Ignore,
    Replace,
    /// The zone is held.
    Keep,
}

impl NewerCopy {
    pub fn treatment(
        &self,
        Facts { serial, check, own, follows_parent, has_secondaries }: &Facts,
    ) -> Treatment {
        // A secondary outside the pool may count its own serials, and sign the zone itself.
        let is_unexplained = self.is_outside && (!check.is_due || self.keys.is_none());
        let may_sign_itself =
            self.is_outside && own.dnskeys.is_empty() && (*has_secondaries || !check.follows_backup());
        if is_unexplained || ahead_of(*serial, Answer::Serial(self.serial)).is_none() {
            Treatment::Ignore
        } else if self.must_stay(own) && !follows_parent && !may_sign_itself {
            Treatment::Keep
        } else {
            Treatment::Replace
        }
    }

    /// True unless the copy is known to be safe to replace by a version with the keys `own`.
    fn must_stay(&self, own: &OwnKeys) -> bool {
        self.keys.as_ref().is_none_or(|keys| {
            // A DS record works only if its key signs the set, so publishing that key is not enough.
            breaks_validation(&keys.dnskeys, &own.dnskeys)
                || keys.signers.iter().any(|key| own.extra.contains(key))
        })
    }
}

impl KeyHold {
    /// `expire` is the zone's SOA expire time, which runs from the first hold on, because no transfer follows.
    pub fn new(
        copy: NewerCopy,
        serial: Serial,
        expire: Duration,
        old: Option<&Self>,
        now: Timestamp,
    ) -> Self {
        let signatures = copy.keys.as_ref().and_then(|keys| keys.expires_at);
        let earlier = signatures.into_iter().chain(old.map(|old| old.expires_at));
        Self { copy, serial, expires_at: earlier.fold(now.plus(expire), Timestamp::min) }
    }

    /// True if the zone has the keys now, or the copy is gone. `answers` are those of the pool's name servers.
    pub fn is_over(&self, own: &OwnKeys, answers: &[Answer], now: Timestamp) -> bool {
        let is_shown = answers.iter().any(|answer| ahead_of(self.serial, *answer).is_some());
        let all_answered =
            !self.copy.is_outside && !answers.is_empty() && !answers.contains(&Answer::Unknown);
        !self.copy.must_stay(own) || !is_shown && (all_answered || self.expires_at <= now)
    }

    /// True if `copy` ends this hold. The caller has found that `copy` itself needs no hold. It must come from the
    /// server that caused this one, and either show that server's keys or no longer be ahead.
    pub fn is_lifted_by(&self, copy: &NewerCopy) -> bool {
        let is_ahead = ahead_of(self.serial, Answer::Serial(copy.serial)).is_some();
        copy.server == self.copy.server && (copy.keys.is_some() || !is_ahead)
    }

    /// The cause and the ways out, for the zone's owner.
    pub fn describe(&self) -> String {
        format!("{}; {FIX}", self.cause())
    }

    pub fn finding(&self, zone: &Name) -> Finding {
        let fix = format!(
            "if the restore has kept the database that it replaced (ordain.db.before-restore-* or ordain_old), go back \
             to that one, which loses no key, and run `ordain pool recheck`; otherwise {FIX}"
        );
        Finding::new(Check::LostKeys, format!("{zone} is not published: {}", self.cause()), fix)
            .about(zone.key())
    }

    fn cause(&self) -> String {
        let (server, until) = (&self.copy.server, self.expires_at.to_text());
        let keys = match self.copy.keys {
            Some(_) => "with DNSSEC keys that the database lacks, so publishing would break validation",
            None => "and does not answer for its DNSSEC keys, so publishing may break validation",
        };
        format!(
            "the name server {server} has a newer version of the zone {keys}; that version expires by {until}"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp::from_micros(1_800_000_000_000_000);
    const DAY: Duration = Duration::from_secs(86_400);

    /// Capital letters are key-signing keys.
    fn keys(letters: &str) -> Vec<Vec<u8>> {
        letters.bytes().map(|letter| vec![1, letter.is_ascii_uppercase().into(), 3, 13, letter]).collect()
    }

    fn own_keys(letters: &str) -> OwnKeys {
        OwnKeys { dnskeys: keys(letters), extra: Vec::new() }
    }

    /// The first key signs the set.
    fn hold(letters: Option<&str>, is_outside: bool) -> KeyHold {
        let keys = letters.map(|letters| ServedKeys {
            dnskeys: keys(letters),
            signers: keys(&letters[..1]),
            expires_at: Some(NOW.plus(2 * DAY)),
        });
        let copy = NewerCopy { server: HostPort::new("ns", 53), is_outside, serial: Serial::new(9), keys };
        KeyHold::new(copy, Serial::new(5), DAY, None, NOW)
    }

    #[test]
    fn only_a_missing_key_that_a_ds_record_can_name_breaks_validation() {
        for (served, own, expected) in [
            ("", "", false),
            ("", "Aa", false),
            ("Aa", "Aa", false),
            ("Ab", "Aa", false),
            ("B", "AB", false),
            ("A", "", true),
            ("Ba", "Aa", true),
            ("AB", "A", true),
            ("ab", "a", true),
        ] {
            assert_eq!(breaks_validation(&keys(served), &keys(own)), expected, "{served} replaced by {own}");
        }
    }

    #[test]
    fn copy_is_kept_only_if_it_is_a_lost_version_whose_keys_matter() {
        use Treatment::{Ignore, Keep, Replace};
        let (recheck, backup) = (Some(1000), Some(10_000));
        for (served, is_outside, own, gap, follows_parent, expected) in [
            (Some("B"), false, "A", None, false, Keep),
            (Some("B"), false, "A", backup, true, Replace),
            (Some("A"), false, "A", backup, false, Replace),
            (None, false, "", backup, false, Keep),
            (Some("B"), true, "A", None, false, Ignore),
            (Some("B"), true, "A", recheck, false, Keep),
            (Some("B"), true, "", recheck, false, Replace),
            (Some("B"), true, "", backup, false, Keep),
            (None, true, "A", backup, false, Ignore),
        ] {
            let check =
                SerialCheck { is_due: gap.is_some(), gap: gap.unwrap_or(0), ..SerialCheck::default() };
            let facts = Facts {
                serial: Serial::new(5),
                check,
                own: own_keys(own),
                follows_parent,
                has_secondaries: false,
            };
            let copy = hold(served, is_outside).copy;
            assert_eq!(copy.treatment(&facts), expected, "{copy:?} {facts:?}");
            let with_secondaries = if is_outside && own.is_empty() { Replace } else { expected };
            assert_eq!(copy.treatment(&Facts { has_secondaries: true, ..facts.clone() }), with_secondaries);
            assert_eq!(copy.treatment(&Facts { serial: copy.serial, ..facts }), Ignore);
        }
    }

    #[test]
    fn hold_ends_with_the_keys_or_with_the_copy() {
        let [ahead, equal] = [9, 5].map(|serial| Answer::Serial(Serial::new(serial)));
        for (served, is_outside, own, answers, days, expected) in [
            (Some("B"), false, "A", &[ahead][..], 0, false),
            (Some("B"), false, "A", &[ahead], 9, false),
            (Some("B"), false, "B", &[ahead], 0, true),
            (None, false, "B", &[ahead], 0, false),
            (Some("B"), false, "A", &[equal, Answer::NoZone], 0, true),
            (Some("B"), false, "A", &[equal, Answer::Unknown], 0, false),
            (Some("B"), false, "A", &[equal, Answer::Unknown], 1, true),
            (Some("B"), true, "A", &[equal], 0, false),
            (Some("B"), true, "A", &[equal], 1, true),
        ] {
            let is_over = hold(served, is_outside).is_over(&own_keys(own), answers, NOW.plus(days * DAY));
            assert_eq!(is_over, expected, "{served:?} {is_outside} {own} {answers:?} {days}");
        }
    }

    #[test]
    fn extra_key_ends_a_hold_only_if_it_did_not_sign_the_served_set() {
        let own = OwnKeys { dnskeys: keys("AB"), extra: keys("B") };
        let ends = |served| hold(Some(served), false).is_over(&own, &[Answer::Serial(Serial::new(9))], NOW);
        assert!(ends("AB") && !ends("BA") && !ends("B"));
    }

    #[test]
    fn unanswered_query_for_keys_lifts_no_hold() {
        let (held, silent) = (hold(Some("B"), true), hold(None, true).copy);
        assert!(!held.is_lifted_by(&silent) && held.is_lifted_by(&hold(Some("A"), true).copy));
        assert!(held.is_lifted_by(&NewerCopy { serial: held.serial, ..silent }));
    }

    #[test]
    fn expiry_does_not_move_with_later_reports() {
        let first = hold(Some("B"), false);
        let later = KeyHold::new(first.copy.clone(), first.serial, DAY, Some(&first), NOW.plus(DAY / 2));
        assert_eq!(later.expires_at, NOW.plus(DAY));
    }
}
