//! Shows central the DNSSEC keys of servers that are ahead of a zone, before it replaces their version.

use std::time::Duration;

use futures::future::join_all;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dnssec::newer_copy::{NewerCopy, ServedKeys};
use ordain_domain::ids::{TsigKeyId, ZoneId};
use ordain_domain::pool::Pool;
use ordain_domain::pool::threshold::Answer;
use ordain_domain::zone::serial_check::{ahead_of, has_own_serials};

use super::context::{MAX_CHECK_TIMEOUT, PropagationContext};
use crate::actors::central::api::audit::ReportNewerCopies;
use crate::dns::client::served_keys;
use crate::transport::Fault;

/// The time for a server that is down, or drops all queries, to delay a change.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(1);

impl PropagationContext {
    /// Describes the copies that are ahead of `serial`. `answers` are those of the pool's name servers, followed by
    /// those of its `also_notifies` if they were asked.
    pub(crate) async fn newer_copies(
        &self,
        pool: &Pool,
        zone: &Name,
        serial: Serial,
        answers: &[Answer],
    ) -> Vec<NewerCopy> {
        let inside = pool.nameservers.iter().map(|server| (&server.at, server.tsigkey_id, false));
        let outside = pool.also_notifies.iter().map(|server| (&server.at, None, true));
        let mut copies = Vec::new();
        for ((server, key, is_outside), answer) in inside.chain(outside).zip(answers) {
            let Some(serial) = ahead_of(serial, *answer).filter(|_| !has_own_serials(pool)) else { continue };
            copies.push(async move {
                NewerCopy {
                    server: server.clone(),
                    is_outside,
                    serial,
                    keys: self.keys_of(server, key, zone).await,
                }
            });
        }
        join_all(copies).await
    }

    /// Like [`Self::newer_copies`], but first asks the `also_notifies`, and the name servers whose answer is unknown. A
    /// secondary outside the pool is also described if it is not ahead, which ends a hold that it has caused.
    pub(crate) async fn survey_copies(
        &self,
        pool: &Pool,
        zone: &Name,
        serial: Serial,
        known: &[Answer],
    ) -> Vec<NewerCopy> {
        let inside =
            pool.nameservers.iter().zip(known).map(|(server, known)| (&server.at, server.tsigkey_id, *known));
        let outside = pool.also_notifies.iter().map(|server| (&server.at, None, Answer::Unknown));
        let mut polls = Vec::new();
        for (at, key, known) in inside.chain(outside) {
            polls.push(async move {
                match known {
                    Answer::Unknown => self.poll_within(at, key, zone, SURVEY_TIMEOUT).await.counts_as(),
                    known => known,
                }
            });
        }
        let answers = join_all(polls).await;
        let mut copies = self.newer_copies(pool, zone, serial, &answers).await;
        for (server, answer) in pool.also_notifies.iter().zip(answers.iter().skip(pool.nameservers.len())) {
            if *answer != Answer::Unknown && ahead_of(serial, *answer).is_none() {
                copies.push(NewerCopy { server: server.at.clone(), is_outside: true, serial, keys: None });
            }
        }
        copies
    }

    async fn keys_of(&self, server: &HostPort, key: Option<TsigKeyId>, zone: &Name) -> Option<ServedKeys> {
        let by = self.signers.get(key).await.ok()?;
        let timeout = self.config.poll_timeout.min(MAX_CHECK_TIMEOUT);
        // A second attempt uses TCP, because central holds the zone back if the keys are unknown, and one lost datagram
        // should not cause that.
        for tcp in [self.config.all_tcp, true] {
            if let Some(keys) =
                served_keys(self.exchange.as_ref(), (server, by.clone()), zone, tcp, timeout).await
            {
                return Some(keys);
            }
        }
        None
    }

    /// Sends the newer copies to central. If this fails, the caller must not report the servers' answers, because
    /// central would then replace copies whose keys it has not seen.
    pub(crate) async fn report_newer_copies(
        &self,
        mut zones: Vec<(ZoneId, Vec<NewerCopy>)>,
    ) -> Result<(), Fault> {
        zones.retain(|(_, copies)| !copies.is_empty());
        if zones.is_empty() {
            return Ok(());
        }
        self.central.call(ReportNewerCopies(zones)).await
    }
}
