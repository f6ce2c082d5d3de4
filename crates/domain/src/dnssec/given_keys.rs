//! Decides which of a previous signer's keys are used, and how.
//!
//! A signer's folder also has keys that it has retired, or not introduced yet. Resolvers cannot have those, so a zone
//! that they sign fails validation (RFC 6781, section 4.1.1.1).
//!
//! Invariants:
//! - If the zone's file has DNSKEY records, exactly those keys are published. Otherwise the keys' own times decide.
//! - If the file has signatures, a zone-signing key that made none of them does not sign.
//! - If nothing tells whether a zone-signing key is published, it signs only if the owner asks for the split scheme.
//! - A published key-signing key signs whatever its times say, because the parent's DS record may still name it.
//! - Each key that is not used as it was given has a note.

use super::key::{Dnskey, Secret, ZONE_KEY_FLAG};
use super::key_file::{is_too_small, read_private, read_time};
use super::move_in::{KeyFiles, MAX_KEYS, read_record};
use super::start::ImportedKeys;
use super::{Algorithm, Role, Scheme, pem};
use crate::dns::name::Name;
use crate::time::Timestamp;

/// The limit of given keys, including those that are left out.
pub(super) const MAX_GIVEN: usize = 32;

/// What is known of the zone that the keys are for.
#[derive(Debug, Clone, Copy)]
pub struct Known<'a> {
    /// The owners of the keys are checked if it is known.
    pub apex: Option<&'a Name>,
    /// The DNSKEY records of its file.
    pub published: &'a [Dnskey],
    /// The tags of the keys that have signed its file.
    pub signers: &'a [u16],
    pub now: Timestamp,
}

impl<'a> Known<'a> {
    pub const fn without_file(apex: Option<&'a Name>, now: Timestamp) -> Self {
        Self { apex, published: &[], signers: &[], now }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Usage {
    Signs,
    /// It is published, for signatures in caches or for its own introduction.
    Idle,
    /// Nothing shows whether resolvers have this zone-signing key, as with the files of Knot and PowerDNS.
    Unproven,
    /// With the reason.
    LeftOut(&'static str),
}

/// The times of a key, each as whether it has come. `None` if it is not set.
#[derive(Debug, Clone, Copy, Default)]
struct Times {
    publish: Option<bool>,
    activate: Option<bool>,
    inactive: Option<bool>,
    delete: Option<bool>,
}

/// `is_in_file` is `None` if the file has no DNSKEY record.
fn usage(is_entry_point: bool, is_in_file: Option<bool>, times: Times) -> Usage {
    match is_in_file {
        Some(false) => Usage::LeftOut("the zone file does not have it"),
        None if times.delete == Some(true) => Usage::LeftOut("its Delete time has passed"),
        None if times.publish == Some(false) => Usage::LeftOut("its Publish time has not come"),
        _ if is_entry_point => Usage::Signs,
        _ if times.inactive == Some(true) || times.activate == Some(false) => Usage::Idle,
        // A key with a Publish time and no Activate time is a standby key.
        _ if times.publish.is_some() && times.activate.is_none() => Usage::Idle,
        None if times.publish.is_none() && times.activate.is_none() => Usage::Unproven,
        _ => Usage::Signs,
    }
}

impl KeyFiles {
    /// A PEM file is given without its DNSKEY record if that is in the zone's file.
    pub(super) fn lacks_record(&self) -> bool {
        self.dnskey.trim().is_empty() && pem::is_pem(&self.private.0)
    }

    /// Whether both files can be read, as far as the key's algorithm and size are supported.
    pub(super) fn is_intact(&self, apex: Option<&Name>) -> bool {
        read_record(&self.dnskey, apex).is_ok_and(|key| {
            let algorithm = Algorithm::from_number(key.algorithm).filter(|own| !is_too_small(&key, *own));
            algorithm.is_none_or(|own| read_private(&self.private.0, &key, own).is_ok())
        })
    }

    /// `None` if the key comes without its record, and is none of the published ones.
    fn record(&self, known: Known<'_>) -> Result<Option<Dnskey>, String> {
        if !self.lacks_record() {
            return read_record(&self.dnskey, known.apex).map(Some);
        }
        pem::read(&self.private.0)?;
        if known.published.is_empty() {
            return Err(
                "a PEM file needs its DNSKEY record, in the zone file or in a .key file beside it".to_owned()
            );
        }
        let fits = |key: &&Dnskey| {
            Algorithm::from_number(key.algorithm)
                .is_some_and(|own| read_private(&self.private.0, key, own).is_ok())
        };
        Ok(known.published.iter().find(fits).cloned())
    }

    fn usage(&self, key: &Dnskey, known: Known<'_>) -> Result<Usage, String> {
        let has_come =
            |name| Ok::<_, String>(read_time(&self.private.0, name)?.map(|time| time <= known.now));
        let times = Times {
            publish: has_come("Publish")?,
            activate: has_come("Activate")?,
            inactive: has_come("Inactive")?,
            delete: has_come("Delete")?,
        };
        let is_in_file = (!known.published.is_empty()).then(|| known.published.contains(key));
        // Caches may lack a key that the old signer has only just published.
        let is_unused = !known.signers.is_empty() && !known.signers.contains(&key.tag());
        Ok(match usage(key.flags != ZONE_KEY_FLAG, is_in_file, times) {
            Usage::Signs | Usage::Unproven if key.flags == ZONE_KEY_FLAG && is_unused => Usage::Idle,
            usage => usage,
        })
    }
}

impl ImportedKeys {
    /// Returns `None` without files. `wanted` is the scheme that the owner has asked for.
    pub(super) fn read(
        files: &[KeyFiles],
        wanted: Option<Scheme>,
        known: Known<'_>,
    ) -> Result<Option<Self>, String> {
        if files.is_empty() {
            return Ok(None);
        } else if files.len() > MAX_GIVEN {
            return Err(format!("keys has more than {MAX_GIVEN} keys"));
        }
        let refusal = |at: usize| move |cause: String| format!("keys[{at}] cannot be used: {cause}");
        let (mut used, mut notes) = (Vec::new(), Vec::new());
        for (at, file) in files.iter().enumerate() {
            let Some(key) = file.record(known).map_err(refusal(at))? else {
                notes.push(format!(
                    "keys[{at}] was left out, because it fits no DNSKEY record of the zone file"
                ));
                continue;
            };
            match file.usage(&key, known).map_err(refusal(at))? {
                Usage::LeftOut(reason) => {
                    notes.push(format!("the key with tag {} was left out, because {reason}", key.tag()));
                }
                usage => used.push((at, file, key, usage)),
            }
        }
        if used.len() > MAX_KEYS {
            return Err(format!("keys has more than {MAX_KEYS} keys that are in use"));
        }
        // A zone-signing key that resolvers may lack need not sign if there is a key-signing key. Resolvers have the
        // key that the parent's DS record names, so that key's signatures validate in any case.
        let spares_unproven =
            wanted != Some(Scheme::Split) && used.iter().any(|(_, _, key, _)| key.flags != ZONE_KEY_FLAG);
        let (mut common, mut pairs, mut idle) = (None, Vec::<(Dnskey, Secret)>::new(), Vec::new());
        for (at, file, key, usage) in used {
            let (refused, tag) = (refusal(at), key.tag());
            let algorithm = Algorithm::from_number(key.algorithm).ok_or_else(|| {
                refused(format!("its algorithm is {}, not 8, 10, 13, 14 or 15", key.algorithm))
            })?;
            let (first, common) = *common.get_or_insert((at, algorithm));
            if common != algorithm {
                return Err(refused(format!(
                    "it has another algorithm than keys[{first}]; finish that rollover first"
                )));
            } else if pairs.iter().map(|(other, _)| other).chain(&idle).any(|other| other.tag() == tag) {
                return Err(refused(format!("an earlier key has its tag {tag}")));
            } else if usage == Usage::Idle {
                notes.push(format!(
                    "the key with tag {tag} is not active, so it is only published, as an extra key"
                ));
                idle.push(key);
            } else if usage == Usage::Unproven && spares_unproven {
                notes.push(format!(
                    "the key with tag {tag} is only published, as an extra key, because neither its times nor DNSKEY \
                     records in the zone file show that resolvers have it"
                ));
                idle.push(key);
            } else if !is_too_small(&key, algorithm) {
                let secret = read_private(&file.private.0, &key, algorithm).map_err(refused)?;
                pairs.push((key, secret));
            } else if key.flags == ZONE_KEY_FLAG {
                notes.push(format!(
                    "the key with tag {tag} is too small, so it is only published, as an extra key"
                ));
                idle.push(key);
            } else {
                return Err(refused(
                    "it has fewer than 2048 bits; replace it at the old signer first".into(),
                ));
            }
        }
        let Some((_, algorithm)) = common.filter(|_| !pairs.is_empty()) else {
            return Err(format!("keys has no key of at least 2048 bits that can sign: {}", notes.join("; ")));
        };
        let is_entry_point = |key: &Dnskey| key.flags != ZONE_KEY_FLAG;
        let entry_points = pairs.iter().filter(|(key, _)| is_entry_point(key)).count();
        let scheme = if (1..pairs.len()).contains(&entry_points) { Scheme::Split } else { Scheme::Single };
        let with_role = |(key, secret): (Dnskey, Secret)| {
            let role = match scheme {
                Scheme::Single => Role::Csk,
                Scheme::Split if is_entry_point(&key) => Role::Ksk,
                Scheme::Split => Role::Zsk,
            };
            (key, role, secret)
        };
        Ok(Some(Self { algorithm, scheme, pairs: pairs.into_iter().map(with_role).collect(), idle, notes }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_key_that_resolvers_can_have_signs() {
        // Publish, Activate, Inactive and Delete: `<` has come, `>` has not, and `-` is not set.
        for (is_entry_point, is_in_file, times, expected) in [
            (false, Some(true), "----", "signs"),
            (false, Some(true), "<<>>", "signs"),
            (false, Some(false), "<<--", "left out"),
            (true, Some(false), "----", "left out"),
            (false, Some(true), "<<<>", "idle"),
            (false, Some(true), "<<<<", "idle"),
            (false, Some(true), "<>--", "idle"),
            (false, Some(true), "<---", "idle"),
            (true, Some(true), "<<<<", "signs"),
            (true, None, "<<<>", "signs"),
            (true, None, "<<<<", "left out"),
            (false, None, "<<<<", "left out"),
            (false, None, ">>--", "left out"),
            (false, None, "<<--", "signs"),
            (true, None, "----", "signs"),
            (false, None, "----", "unproven"),
        ] {
            let time =
                |at: usize| Some(times.as_bytes()[at]).filter(|mark| *mark != b'-').map(|mark| mark == b'<');
            let times = Times { publish: time(0), activate: time(1), inactive: time(2), delete: time(3) };
            let found = match usage(is_entry_point, is_in_file, times) {
                Usage::Signs => "signs",
                Usage::Idle => "idle",
                Usage::Unproven => "unproven",
                Usage::LeftOut(_) => "left out",
            };
            assert_eq!(found, expected, "{is_entry_point} {is_in_file:?} {times:?}");
        }
    }
}
