//! Checks an owner's choices, with the keys of a zone that moves in: imported pairs, and another signer's public keys.
//!
//! Invariants: all keys of a zone that moves have one algorithm. Imported keys can sign the whole zone.

use serde::{Deserialize, Serialize};

use super::canonical::fits_nsec3;
use super::given_keys::{Known, MAX_GIVEN};
use super::key::{Dnskey, Secret};
use super::key_file::{data_of, read_public};
use super::lifecycle::Lifecycle;
use super::start::{ImportedKeys, Start};
use super::{Algorithm, Denial, Options, Scheme};
use crate::dns::name::Name;
use crate::dns::zonefile::Report;
use crate::dns::zonefile::import::SigningData;
use crate::time::Timestamp;

/// The limit of imported keys, and that of extra keys.
pub(super) const MAX_KEYS: usize = 8;
const NO_RSA_KEYS: &str = "RSA keys cannot be generated; import them, or choose another algorithm";

/// How the owner asks for a zone to be signed. What is `None` stays as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Choices {
    pub denial: Option<Denial>,
    pub algorithm: Option<Algorithm>,
    pub scheme: Option<Scheme>,
    pub keys: Vec<KeyFiles>,
    /// DNSKEY records of another signer.
    pub extra: Option<Vec<String>>,
}

impl Choices {
    /// Checks what can be checked before the zone's file is read.
    pub fn check_for_import(&self, apex: Option<&Name>, now: Timestamp) -> Result<(), String> {
        if self.keys.iter().any(KeyFiles::lacks_record) {
            return self.options(Options::default(), apex).map(drop);
        }
        let known = Known::without_file(apex, now);
        let check = |choices: &Self| choices.start(Options::default(), known).map(drop);
        // The file may leave out the keys that do not fit the others, such as those of an earlier algorithm.
        let is_usable =
            |key: &KeyFiles| check(&Self { keys: vec![key.clone()], scheme: None, ..self.clone() }).is_ok();
        check(self).or_else(|error| {
            let may_work = self.keys.len() <= MAX_GIVEN
                && self.keys.iter().all(|key| key.is_intact(apex))
                && self.keys.iter().any(is_usable);
            if may_work { Ok(()) } else { Err(error) }
        })
    }

    /// For a zone that is imported from a file with this `data`. Adds its errors and warnings to `report`.
    pub fn start_import(
        &self,
        apex: &Name,
        data: &SigningData,
        now: Timestamp,
        report: &mut Report,
    ) -> Option<Start> {
        let read = |(line, fields): &(u32, Vec<String>)| {
            Some((*line, data_of(&Vec::from_iter(fields.iter().map(String::as_str)))?))
        };
        let (lines, published): (Vec<u32>, Vec<Dnskey>) = data.dnskeys.iter().filter_map(read).unzip();
        let denial = if data.has_nsec3 && fits_nsec3(apex) { Denial::Nsec3 } else { Denial::Nsec };
        let start = self.start(
            Options { denial, ..Options::default() },
            Known {
                apex: Some(apex),
                published: &published,
                signers: &Vec::from_iter(data.signers.iter().copied()),
                now,
            },
        );
        let start = start.map_err(|reason| report.errors.add(None, reason)).ok()?;
        // Caches or the parent may need such a key.
        for (line, key) in lines.into_iter().zip(&published).filter(|(_, key)| !start.publishes(key)) {
            let message = format!(
                "the key with tag {} is not among the given ones; add it to keys or extra_dnskeys, or remove it from \
                 the file if nothing depends on it",
                key.tag()
            );
            report.errors.add(Some(line), message);
        }
        if let Some(keys) = &start.imported {
            if published.is_empty() && keys.scheme == Scheme::Split {
                report.warnings.add_first(
                    "the file has no DNSKEY records, so it is not known whether resolvers have the zone-signing keys; \
                     compare the zone's DNSKEY records with the old server's before you move it",
                );
            }
            keys.notes.iter().rev().for_each(|note| report.warnings.add_first(note));
        }
        (report.errors.total() == 0).then_some(start)
    }

    /// For a zone without keys.
    pub fn start(&self, old: Options, known: Known<'_>) -> Result<Start, String> {
        let (imported, apex) = (ImportedKeys::read(&self.keys, self.scheme, known)?, known.apex);
        let extra = read_extra(self.extra.as_deref().unwrap_or_default(), apex)?;
        let mut options = self.options(old, apex)?;
        if let Some(ImportedKeys { algorithm, scheme, ref notes, .. }) = imported {
            if self.algorithm.is_some_and(|own| own != algorithm)
                || self.scheme.is_some_and(|own| own != scheme)
            {
                let (algorithm, scheme) = (algorithm.as_str(), scheme.as_str());
                let found = format!("The keys have the algorithm {algorithm} and the key scheme {scheme}");
                return Err([&[found], notes.as_slice()].concat().join("; "));
            }
            options = Options { algorithm, scheme, ..options };
        } else if self.algorithm.is_none() {
            let of_extra = extra.first().and_then(|key| Algorithm::from_number(key.algorithm));
            let usable = of_extra.into_iter().chain([old.algorithm]).find(|algorithm| !algorithm.is_rsa());
            options.algorithm = usable.unwrap_or_default();
        } else if options.algorithm.is_rsa() {
            return Err(NO_RSA_KEYS.to_owned());
        }
        check_algorithm(&extra, options.algorithm)?;
        Ok(Start { options, imported, extra })
    }

    /// For a zone with keys. Returns its options and its extra keys.
    pub fn change(
        &self,
        old: &Lifecycle,
        apex: &Name,
        now: Timestamp,
    ) -> Result<(Options, Vec<Dnskey>), String> {
        // A request that is repeated has the keys that the zone was started with.
        let imported = ImportedKeys::read(&self.keys, self.scheme, Known::without_file(Some(apex), now))?;
        let (pairs, idle) = imported.map(|keys| (keys.pairs, keys.idle)).unwrap_or_default();
        if !pairs.iter().all(|(given, ..)| old.keys.iter().any(|(own, _)| own.record() == *given)) {
            return Err(
                "The zone has other keys already; keys can be imported only while it is unsigned".to_owned()
            );
        }
        let options = self.options(old.options, Some(apex))?;
        let extra = match &self.extra {
            Some(texts) => old.foreign([idle, read_extra(texts, Some(apex))?].concat()),
            None => old.extra.clone(),
        };
        let needs_new_keys = !old.keys_match(options);
        if needs_new_keys && options.algorithm.is_rsa() {
            return Err(NO_RSA_KEYS.to_owned());
        } else if !extra.is_empty() && (needs_new_keys || old.is_rolling()) {
            return Err("The zone's keys cannot be replaced while it has extra_dnskeys".to_owned());
        }
        check_algorithm(&extra, options.algorithm)?;
        Ok((options, extra))
    }

    fn options(&self, old: Options, apex: Option<&Name>) -> Result<Options, String> {
        if self.denial == Some(Denial::Nsec3) && apex.is_some_and(|apex| !fits_nsec3(apex)) {
            return Err("The zone's name leaves no room for NSEC3 hashes; use nsec".to_owned());
        }
        Ok(Options {
            denial: self.denial.unwrap_or(old.denial),
            algorithm: self.algorithm.unwrap_or(old.algorithm),
            scheme: self.scheme.unwrap_or(old.scheme),
        })
    }
}

/// The contents of a key's two files. `dnskey` may be empty beside a PEM file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyFiles {
    pub dnskey: String,
    pub private: Secret,
}

pub(super) fn read_record(text: &str, apex: Option<&Name>) -> Result<Dnskey, String> {
    match (read_public(text)?, apex) {
        ((Some(owner), _), Some(apex)) if owner != *apex => {
            Err(format!("it is a key of {owner}, not of {apex}"))
        }
        ((_, key), _) => Ok(key),
    }
}

/// Reads the other signer's DNSKEY records. Their owners are checked if `apex` is known.
fn read_extra(texts: &[String], apex: Option<&Name>) -> Result<Vec<Dnskey>, String> {
    if texts.len() > MAX_KEYS {
        return Err(format!("extra_dnskeys has more than {MAX_KEYS} keys"));
    }
    let read = |(at, text): (usize, &String)| {
        read_record(text, apex).map_err(|cause| format!("extra_dnskeys[{at}] cannot be used: {cause}"))
    };
    texts.iter().enumerate().map(read).collect()
}

/// Refuses extra keys of another algorithm than the zone's, since each algorithm must sign everything (RFC 4035, 2.2).
fn check_algorithm(extra: &[Dnskey], algorithm: Algorithm) -> Result<(), String> {
    let Some(key) = extra.iter().find(|key| key.algorithm != algorithm.number()) else { return Ok(()) };
    Err(format!(
        "The extra key with tag {} has algorithm {}, but the zone would be signed with {} ({}); both signers must \
         use the same",
        key.tag(),
        key.algorithm,
        algorithm.number(),
        algorithm.as_str()
    ))
}
