//! Sends NOTIFY for a zone's new version to all recipients.
//!
//! Invariants:
//! - At most one NOTIFY is in flight per address and key; one for a newer version replaces it.
//! - An in-flight NOTIFY runs to completion after the sender is dropped.

use std::collections::HashSet;
use std::sync::Arc;

use hickory_proto::rr::{RData, Record, RecordType};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{TsigKeyId, ZoneId};
use ordain_domain::pool::Nameserver;
use ordain_domain::pool::outside::Notified;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use parking_lot::Mutex;
use tokio::task::AbortHandle;

use super::context::PropagationContext;
use crate::actors::worker::backends::ZoneSpec;
use crate::actors::worker::backends::pool_cache::{BoundPool, BoundTarget};
use crate::dns::client::{Notify, NotifyPolicy, PollAnswer};

/// Attempts per NOTIFY. The timeout doubles each time, for 15 times the first timeout in total.
const MAX_ATTEMPTS: u32 = 4;

/// What a NOTIFY is signed with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Signature {
    /// As the pool says.
    Given(Option<TsigKeyId>),
    /// With whichever key of the zone an outside secondary accepts.
    Unknown,
}

#[derive(Debug)]
pub(crate) struct NotifySender {
    ctx: Arc<PropagationContext>,
    zone: ZoneId,
    message: Notify,
    recipients: Vec<(HostPort, Signature, AbortHandle)>,
    /// The recipients that have accepted a NOTIFY of any version, and have missed none since.
    accepting: Arc<Mutex<HashSet<HostPort>>>,
    transfer_request: Option<AbortHandle>,
}

impl NotifySender {
    pub(crate) fn new(ctx: Arc<PropagationContext>, zone: ZoneId, name: Name) -> Self {
        Self {
            ctx,
            zone,
            message: Notify { zone: name, soa: None },
            recipients: Vec::new(),
            accepting: Arc::default(),
            transfer_request: None,
        }
    }

    /// Switches to a new version and notifies all previous recipients again.
    pub(crate) fn set_version(&mut self, soa: Option<Record>) {
        self.message.soa = soa;
        for (addr, key, handle) in std::mem::take(&mut self.recipients) {
            handle.abort();
            self.add(addr, key);
        }
    }

    /// Notifies `addr`, unless it was already notified of this version.
    pub(crate) fn notify_once(&mut self, addr: HostPort, key: Option<TsigKeyId>) {
        self.add(addr, Signature::Given(key));
    }

    fn add(&mut self, addr: HostPort, key: Signature) {
        // Views on one server are distinguished by their keys.
        if !self.recipients.iter().any(|(known, by, _)| (known, by) == (&addr, &key)) {
            let handle = self.spawn_notify(addr.clone(), key);
            self.recipients.push((addr, key, handle));
        }
    }

    /// Notifies the pool's targets that follow its catalog zone.
    pub(crate) fn notify_catalog_followers(&mut self, pool: &BoundPool) {
        for bound in pool.targets.iter().filter(|bound| bound.follows_catalog) {
            self.notify_once(bound.target.notify_at(), bound.target.tsigkey_id);
        }
    }

    /// Notifies the pool's name servers that are not targets, and its `also_notifies`. A target is notified when its push
    /// completes.
    pub(crate) fn notify_non_targets(&mut self, pool: &BoundPool) {
        if pool.targets.iter().any(|bound| bound.takes_notify()) {
            let targets: Vec<_> = pool.targets.iter().map(|bound| bound.target.notify_at()).collect();
            for server in pool.pool.nameservers.iter().filter(|server| !targets.contains(&server.at)) {
                self.notify_once(server.at.clone(), server.tsigkey_id);
            }
        }
        for extra in &pool.pool.also_notifies {
            // A server that the pool also lists without a key gets only one NOTIFY.
            let is_notified =
                self.recipients.iter().any(|(at, key, _)| *at == extra.at && *key == Signature::Given(None));
            if !is_notified {
                self.add(extra.at.clone(), Signature::Unknown);
            }
        }
    }

    /// Resends to every recipient that has no NOTIFY in flight, except to the name servers that are `current`.
    pub(crate) fn repeat(&mut self, current: &[&Nameserver]) {
        for at in 0..self.recipients.len() {
            let Some((addr, key, handle)) = self.recipients.get(at) else { return };
            let has_key =
                |server: &Nameserver| [Signature::Given(server.tsigkey_id), Signature::Unknown].contains(key);
            if handle.is_finished() && !current.iter().any(|server| server.at == *addr && has_key(server)) {
                let handle = self.spawn_notify(addr.clone(), *key);
                if let Some(entry) = self.recipients.get_mut(at) {
                    entry.2 = handle;
                }
            }
        }
    }

    pub(crate) fn was_accepted_by(&self, server: &HostPort) -> bool {
        self.accepting.lock().contains(server)
    }

    /// Asks these targets to transfer the zone, unless the previous request is still running. A server takes even a lower
    /// serial on such a request, so one that is ahead of `published` is not asked. Nor is one of `servers` that is
    /// silent. Another target may take no queries from here at all.
    pub(crate) fn request_transfers(
        &mut self,
        targets: Vec<Arc<BoundTarget>>,
        zone: &ZoneSpec,
        published: Option<Serial>,
        servers: Vec<HostPort>,
    ) {
        if targets.is_empty() || self.transfer_request.as_ref().is_some_and(|running| !running.is_finished())
        {
            return;
        }
        let (ctx, zone) = (Arc::clone(&self.ctx), zone.clone());
        let task = async move {
            for bound in targets {
                let at = bound.target.notify_at();
                match ctx.stop.run_until_cancelled(ctx.poll(&at, bound.target.tsigkey_id, &zone.name)).await {
                    None => continue,
                    Some(PollAnswer::NoAnswer(_)) if servers.contains(&at) => continue,
                    Some(PollAnswer::Serial(served))
                        if published.is_some_and(|own| !own.is_at_least(served)) =>
                    {
                        continue;
                    }
                    Some(_) => {}
                }
                let request = bound.retransfer(&zone, ctx.config.target_timeout);
                if let Some(Err(error)) = ctx.stop.run_until_cancelled(request).await {
                    tracing::debug!(zone = %zone.name, target_id = %bound.target.id, %error, "transfer request failed");
                }
            }
        };
        self.transfer_request = Some(self.ctx.tasks.spawn_boxed(task).abort_handle());
    }

    fn spawn_notify(&self, addr: HostPort, key: Signature) -> AbortHandle {
        let ctx = Arc::clone(&self.ctx);
        let accepting = Arc::clone(&self.accepting);
        let zone = self.zone;
        let message = self.message.clone();
        let policy = NotifyPolicy {
            attempts: MAX_ATTEMPTS,
            first_timeout: ctx.config.notify_timeout,
            tcp: ctx.config.all_tcp,
        };
        let task = async move {
            let sending = async {
                match key {
                    Signature::Given(key) => {
                        ctx.notify(&addr, key, &message, policy).await.map_err(|error| error.to_string())
                    }
                    Signature::Unknown => match ctx.notify_outside(&addr, zone, &message, policy).await {
                        Notified::Accepted => Ok(()),
                        Notified::Refused(response) => Err(response),
                        Notified::Silent => Err(String::from("no response")),
                    },
                }
            };
            let Some(outcome) = ctx.stop.run_until_cancelled(sending).await else { return };
            let Err(error) = outcome else {
                accepting.lock().insert(addr);
                return;
            };
            accepting.lock().remove(&addr);
            tracing::debug!(zone = %message.zone, server = %addr.host, port = addr.port, %error, "notify failed");
        };
        self.ctx.tasks.spawn_boxed(task).abort_handle()
    }
}

/// Parses the SOA record for the optional hint in a NOTIFY.
pub(crate) fn soa_record(zone: &Name, text: &str) -> Option<Record> {
    let name = hickory_proto::rr::Name::from_ascii(zone.as_str()).ok()?;
    let data = RData::try_from_str(RecordType::SOA, text).ok()?;
    Some(Record::from_rdata(name, 0, data))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn soa_hint_is_parsed_from_record_text() {
        let zone = Name::parse("example.org.").unwrap();
        let text = "ns1.example.net. host\\.master.example.org. 7 3501 600 86400 3600";
        let record = soa_record(&zone, text).unwrap();
        assert!(matches!(&record.data, RData::SOA(soa) if soa.serial == 7 && soa.rname.num_labels() == 3));
        assert!(soa_record(&zone, "rubbish").is_none());
    }
}
