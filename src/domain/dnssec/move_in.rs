//! Checks an owner's choices, with the keys of a zone that moves in: imported pairs, and another signer's public keys.
//!
//! Invariants: all keys of a zone that moves have one algorithm. Imported keys can sign the whole zone.

use serde::{Deserialize, Serialize};

use super::canonical::fits_nsec3;
use super::key::{Dnskey, Secret, ZONE_KEY_FLAG};
use super::key_file::{is_too_small, read_private, read_public};
use super::lifecycle::Lifecycle;
use super::start::{ImportedKeys, Start};
use super::{Algorithm, Denial, Options, Role, Scheme};
use crate::domain::dns::name::Name;

/// The limit of imported keys, and that of extra keys.
const MAX_KEYS: usize = 8;
const NO_RSA_KEYS: &str = "RSA keys cannot be generated; import them, or choose another algorithm";

/// How the owner asks for a zone to be signed. What is `None` stays as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Choices {
    pub(crate) denial: Option<Denial>,
    pub(crate) algorithm: Option<Algorithm>,
    pub(crate) scheme: Option<Scheme>,
    pub(crate) keys: Vec<KeyFiles>,
    /// DNSKEY records of another signer.
    pub(crate) extra: Option<Vec<String>>,
}

impl Choices {
    /// For a zone without keys. Without its name, what depends on that is not checked.
    pub(crate) fn start(&self, old: Options, apex: Option<&Name>) -> Result<Start, String> {
        let imported = ImportedKeys::read(&self.keys, apex)?;
        let extra = read_extra(self.extra.as_deref().unwrap_or_default(), apex)?;
        let mut options = self.options(old, apex)?;
        if let Some(ImportedKeys { algorithm, scheme, .. }) = imported {
            if self.algorithm.is_some_and(|own| own != algorithm)
                || self.scheme.is_some_and(|own| own != scheme)
            {
                let (algorithm, scheme) = (algorithm.as_str(), scheme.as_str());
                return Err(format!("The keys have the algorithm {algorithm} and the key scheme {scheme}"));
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
    pub(crate) fn change(&self, old: &Lifecycle, apex: &Name) -> Result<(Options, Vec<Dnskey>), String> {
        // A request that is repeated has the keys that the zone was started with.
        let imported = ImportedKeys::read(&self.keys, Some(apex))?;
        let (pairs, too_small) = imported.map(|keys| (keys.pairs, keys.too_small)).unwrap_or_default();
        if !pairs.iter().all(|(given, ..)| old.keys.iter().any(|(own, _)| own.record() == *given)) {
            return Err(
                "The zone has other keys already; keys can be imported only while it is unsigned".to_owned()
            );
        }
        let options = self.options(old.options, Some(apex))?;
        let extra = match &self.extra {
            Some(texts) => old.foreign([too_small, read_extra(texts, Some(apex))?].concat()),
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

/// The contents of a key's two files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KeyFiles {
    pub(crate) dnskey: String,
    pub(crate) private: Secret,
}

fn read_record(text: &str, apex: Option<&Name>) -> Result<Dnskey, String> {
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

impl ImportedKeys {
    /// Returns `None` without files. Their owners are checked if `apex` is known.
    fn read(files: &[KeyFiles], apex: Option<&Name>) -> Result<Option<Self>, String> {
        if files.len() > MAX_KEYS {
            return Err(format!("keys has more than {MAX_KEYS} keys"));
        }
        let (mut common, mut pairs, mut too_small) = (None, Vec::<(Dnskey, Secret)>::new(), Vec::new());
        for (at, file) in files.iter().enumerate() {
            let refused = |cause: String| format!("keys[{at}] cannot be used: {cause}");
            let key = read_record(&file.dnskey, apex).map_err(refused)?;
            let algorithm = Algorithm::from_number(key.algorithm).ok_or_else(|| {
                refused(format!("its algorithm is {}, not 8, 10, 13, 14 or 15", key.algorithm))
            })?;
            if *common.get_or_insert(algorithm) != algorithm {
                return Err(refused(
                    "it has another algorithm than keys[0]; finish that rollover first".into(),
                ));
            } else if pairs.iter().any(|(other, _)| other.tag() == key.tag()) {
                return Err(refused(format!("an earlier key has its tag {}", key.tag())));
            } else if !is_too_small(&key, algorithm) {
                let secret = read_private(&file.private.0, &key, algorithm).map_err(refused)?;
                pairs.push((key, secret));
            } else if key.flags == ZONE_KEY_FLAG {
                too_small.push(key);
            } else {
                return Err(refused(
                    "it has fewer than 2048 bits; replace it at the old signer first".into(),
                ));
            }
        }
        let Some(algorithm) = common else { return Ok(None) };
        let is_entry_point = |key: &Dnskey| key.flags != ZONE_KEY_FLAG;
        let entry_points = pairs.iter().filter(|(key, _)| is_entry_point(key)).count();
        if pairs.is_empty() {
            return Err("keys has no key of at least 2048 bits".to_owned());
        }
        let scheme = if (1..pairs.len()).contains(&entry_points) { Scheme::Split } else { Scheme::Single };
        let with_role = |(key, secret): (Dnskey, Secret)| {
            let role = match scheme {
                Scheme::Single => Role::Csk,
                Scheme::Split if is_entry_point(&key) => Role::Ksk,
                Scheme::Split => Role::Zsk,
            };
            (key, role, secret)
        };
        Ok(Some(Self { algorithm, scheme, pairs: pairs.into_iter().map(with_role).collect(), too_small }))
    }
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
