//! Verifies signed requests, against the operator's TSIG keys and the update keys of zones, and answers updates.
//!
//! mdns reads update keys on demand, and caches them for a second. Central evaluates an update under the zone's lock.
//!
//! Invariants:
//! - Only an update key may update, and only its own zone. In queries and transfers it opens that zone and no other.
//! - If nested zones have the same key, a request is for the closest one, except that a DS query is for the parent.
//! - Nothing but the framing of an update is parsed before its signature is verified.

use std::sync::Arc;

use async_trait::async_trait;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::{ProjectId, UpdateKeyId, ZoneId};
use ordain_domain::zone::update::Update;
use ordain_runtime::sync::fair_limit::Permit;

use super::backing::BackingError;
use super::responder::{Reply, Responder};
use super::shares::Claim;
use crate::dns::authority::{Peer, causes};
use crate::dns::tsig::{Keyring, Rejection, Scope, Signature, Verified, error, verify};
use crate::dns::update::{self, Failure};
use crate::dns::wire::options::ExtendedError;
use crate::dns::wire::{Opcode, QName, Rcode, Request, Unreadable, kind};

/// An update key, ready for verification.
#[derive(Debug)]
pub(crate) struct ZoneKey {
    pub(crate) id: UpdateKeyId,
    pub(crate) zone_id: ZoneId,
    pub(crate) zone: Name,
    pub(crate) project: ProjectId,
    /// Holds only this key, with its zone as the scope.
    pub(crate) ring: Keyring,
}

/// The source of update keys and the destination of updates.
#[async_trait]
pub(crate) trait Updates: Send + Sync + 'static {
    /// The recent result of [`Self::load_keys`], if there is one.
    fn cached_keys(&self, key_name: &[u8], name: &QName) -> Vec<Arc<ZoneKey>>;

    /// The keys with this name that were read for the zones that enclose `name`, however long ago. They tell a key's
    /// holder from a forger, and authorize nothing.
    fn known_keys(&self, key_name: &[u8], name: &QName) -> Vec<Arc<ZoneKey>>;

    /// Reads the keys with this name, in wire form, of the zones that enclose `name`, the closest first.
    async fn load_keys(&self, key_name: &[u8], name: &QName) -> Result<Vec<Arc<ZoneKey>>, BackingError>;

    /// Returns once the update is durable and, unless that takes too long, served.
    async fn apply(&self, key: &ZoneKey, update: Update) -> Result<(), Failure>;

    /// Waits until one more large update of the key's project may be parsed and applied.
    async fn large_permit(&self, key: &ZoneKey) -> Result<Permit, Failure>;
}

/// A verified signature, with its key if that is an update key.
type Signer = (Verified, Option<Arc<ZoneKey>>);

impl Responder {
    /// The scope of the request's key, if memory alone shows that its sender has or had that key.
    pub(super) fn known_scope(&self, message: &[u8], request: &Request<'_>) -> Option<Scope> {
        let signature = Signature::find(message).ok()??;
        let known =
            self.updates.as_ref().map(|updates| updates.known_keys(&signature.key, &request.question.name));
        let (verified, _) = self.verify_with(message, request, &known.unwrap_or_default()).ok()?;
        Some(verified.scope)
    }

    /// Verifies a request's TSIG. If that fails, it appends the error response, which starts at the end of `out`.
    pub(super) async fn authenticate(
        &self,
        message: &[u8],
        request: &Request<'_>,
        peer: &Peer,
        claim: Claim,
        out: &mut Vec<u8>,
    ) -> Option<Signer> {
        let (rejection, start) = match self.verify(message, request, claim).await {
            Ok(Ok(signer)) => return Some(signer),
            Ok(Err(rejection)) => (rejection, out.len()),
            Err(error) => {
                if let Some(suppressed) = self.admit_signature_line(claim.lane) {
                    tracing::warn!(%error, suppressed, "failed to load update keys");
                }
                self.fail(request, peer, Rcode::ServFail.number(), Some(*causes::NOT_READY), out);
                return None;
            }
        };
        if let Some(suppressed) = self.admit_signature_line(claim.lane) {
            log_rejection(&rejection, message, request, peer, suppressed);
        }
        self.transfer_refused(request, peer, "its TSIG is invalid");
        let rcode = match &rejection {
            Rejection::Malformed => Rcode::FormErr,
            _ => Rcode::NotAuth,
        };
        self.authority().fail(request, rcode, out);
        rejection.seal(out, start);
        None
    }

    /// Tries the keys in memory, then the update keys in the database, then the reloaded TSIG keys.
    async fn verify(
        &self,
        message: &[u8],
        request: &Request<'_>,
        claim: Claim,
    ) -> Result<Result<Signer, Rejection>, BackingError> {
        let Ok(Some(signature)) = Signature::find(message) else { return Ok(Err(Rejection::Malformed)) };
        let (key_name, name) = (&*signature.key, &request.question.name);
        let updates = self.updates.as_ref().filter(|_| request.opcode != Opcode::Notify);
        let is_final = |outcome: &Result<Signer, Rejection>| match outcome {
            // The zone may have an equal update key that is not loaded yet.
            Ok(signer) => !self.needs_update_key(signer, message, name),
            Err(rejection) => !rejection.concerns_key(),
        };
        // The zone that an update or a transfer names may have got the same key since the cache was filled.
        let names_zone =
            Request::is_update(message) || matches!(request.question.kind, kind::AXFR | kind::IXFR);
        let from_memory = || {
            let cached = updates.map(|updates| updates.cached_keys(key_name, name)).unwrap_or_default();
            let outcome = self.verify_with(message, request, &cached);
            let is_above = matches!(&outcome, Ok((_, Some(key))) if key.zone.label_count() < name.labels());
            (is_final(&outcome) && !(names_zone && is_above)).then_some(outcome)
        };
        if let Some(outcome) = from_memory() {
            return Ok(outcome);
        }
        let loaded = match updates {
            Some(updates) => match self.read_turn(claim).await {
                Some(_turn) => {
                    // An earlier request of the same burst may have read the key while this one waited.
                    if let Some(outcome) = from_memory() {
                        return Ok(outcome);
                    }
                    updates.load_keys(key_name, name).await
                }
                None => Err(BackingError { reason: "too many keys are being looked up".to_owned() }),
            },
            None => Ok(Vec::new()),
        };
        let zone_keys = loaded.as_deref().unwrap_or_default();
        let mut outcome = self.verify_with(message, request, zone_keys);
        if outcome.as_ref().is_err_and(Rejection::concerns_key) {
            self.backing.refresh_keys().await;
            outcome = self.verify_with(message, request, zone_keys);
        }
        match loaded {
            Err(error) if !is_final(&outcome) => Err(error),
            _ => Ok(outcome),
        }
    }

    /// Whether the signer is an operator's key that cannot serve the request, because that is an update or is for a
    /// name outside the key's zone.
    fn needs_update_key(&self, (verified, key): &Signer, message: &[u8], name: &QName) -> bool {
        let is_outside = || {
            matches!(verified.scope, Scope::Zone(_))
                && matches!(
                    self.authority().zone_table().deepest(name, name.labels(), Some(verified.scope)),
                    Ok(None)
                )
        };
        key.is_none() && (Request::is_update(message) || is_outside())
    }

    /// Key names are unique only within a zone, so the MAC decides between keys of one name. An operator's key takes
    /// precedence over an equal update key if it can serve the request.
    fn verify_with(
        &self,
        message: &[u8],
        request: &Request<'_>,
        zone_keys: &[Arc<ZoneKey>],
    ) -> Result<Signer, Rejection> {
        let check = |ring: &Keyring| verify(message, ring, self.clock)?.ok_or(Rejection::Malformed);
        let mut outcome = check(&self.backing.keys()).map(|verified| (verified, None));
        let question = &request.question;
        let is_child = |key: &&Arc<ZoneKey>| {
            question.kind == kind::DS && key.zone.label_count() == question.name.labels()
        };
        for key in zone_keys.iter().filter(|key| !is_child(key)).chain(zone_keys.iter().filter(is_child)) {
            if outcome.as_ref().is_err_and(Rejection::concerns_key) {
                outcome = check(&key.ring).map(|verified| (verified, Some(Arc::clone(key))));
            } else if outcome
                .as_ref()
                .is_ok_and(|signer| self.needs_update_key(signer, message, &question.name))
            {
                outcome = check(&key.ring).map(|verified| (verified, Some(Arc::clone(key)))).or(outcome);
            }
        }
        outcome
    }

    /// Answers an UPDATE message. The response starts after `prefix` unused octets.
    pub(super) async fn update(
        &self,
        updates: &dyn Updates,
        message: &[u8],
        peer: &Peer,
        claim: Claim,
        prefix: usize,
    ) -> Reply {
        let mut out = vec![0; prefix];
        let mut request = match Request::read_update(message) {
            Ok(request) => request,
            Err(Unreadable::Silent) => return Reply::Silent,
            Err(Unreadable::Refuse(refusal)) => {
                refusal.write_for(message, self.authority().payload(), &mut out);
                return Reply::Message(out);
            }
        };
        if self.is_suspended() {
            self.fail(&request, peer, Rcode::ServFail.number(), Some(*causes::NOT_READY), &mut out);
            return Reply::Message(out);
        }
        let (verified, key) = match request.signed {
            true => match self.authenticate(message, &request, peer, claim, &mut out).await {
                Some((verified, key)) => (Some(verified), key),
                None => return Reply::Message(out),
            },
            false => (None, None),
        };
        if let Some(verified) = &verified {
            (request.scope, request.reserve) = (Some(verified.scope), verified.signer.room());
        }
        if request.edns.is_some_and(|edns| edns.version > 0) {
            self.authority().fail(&request, Rcode::BadVers, &mut out);
        } else {
            let applied = async {
                let key = key.as_ref().ok_or(Failure::NoUpdateKey)?;
                let _permit = match update::is_large(message) {
                    true => Some(updates.large_permit(key).await?),
                    false => None,
                };
                updates.apply(key, update::parse(message, &key.zone)?).await
            };
            let failure = applied.await.err();
            let rcode = failure.as_ref().map_or(0, |failure| log(failure, &request, peer));
            let reason = failure.as_ref().and_then(Failure::reason);
            let error = reason.as_ref().map(|(code, text)| ExtendedError { code: *code, text });
            self.fail(&request, peer, rcode, error, &mut out);
        }
        if let Some(mut verified) = verified {
            verified.signer.sign(&mut out, prefix);
        }
        Reply::Message(out)
    }
}

/// Logs the key and the queried name too, because the key of another zone gets the same BADKEY as an unknown one.
fn log_rejection(rejection: &Rejection, message: &[u8], request: &Request<'_>, peer: &Peer, suppressed: u64) {
    let signature = Signature::find(message).ok().flatten();
    let text = |wire: &[u8]| QName::read(wire).map(|name| name.to_string());
    let key = signature.as_ref().and_then(|signature| text(&signature.key));
    let algorithm = signature.as_ref().and_then(|signature| text(&signature.algorithm));
    let reason = match rejection {
        Rejection::Malformed => String::from("FORMERR"),
        _ => error::name(rejection.error()),
    };
    tracing::info!(
        from = %peer.address, zone = %request.question.name, key, algorithm, error = rejection.error(), reason,
        suppressed, "TSIG verification failed"
    );
}

/// Logs a failure and returns its response code. Failed prerequisites are routine, and anyone can send unsigned updates.
fn log(failure: &Failure, request: &Request<'_>, peer: &Peer) -> u16 {
    let (zone, from, rcode) = (&request.question.name, peer.address, failure.rcode());
    match failure {
        Failure::Unavailable(_) => tracing::warn!(%zone, %from, %failure, "update failed"),
        _ if !request.signed || failure.is_prerequisite() => {
            tracing::debug!(%zone, %from, %failure, "update refused");
        }
        _ => tracing::info!(%zone, %from, %failure, "update refused"),
    }
    rcode
}
