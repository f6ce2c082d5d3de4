//! What a propagation knows of the targets and name servers that delay it.

use ordain_domain::zone::problem::Problem;

use super::Propagation;
use crate::actors::worker::propagate::problems;
use crate::dns::client::PollAnswer;

impl Propagation {
    /// Returns true if a target or name server was unreachable at some point, or a push waits for a rate limit.
    pub(crate) fn saw_unreachable(&self) -> bool {
        self.unreachable
            || self.target_errors.iter().any(|error| error.lock().is_some())
            || (0..self.targets.len()).any(|at| self.push_paused_until(at).is_some())
    }

    /// Returns the errors of targets and name servers. With `lagging`, also the name servers that only lag.
    pub(crate) fn problems(&self, lagging: bool) -> Vec<Problem> {
        let pool = &self.bound_pool.pool;
        let targets = pool.targets.iter().zip(&self.target_errors).enumerate();
        let targets = targets.filter_map(|(at, (target, error))| match error.lock().as_ref() {
            Some(error) => Some(problems::of_target(target.id, error)),
            None => self.push_paused_until(at).map(|_| problems::of_rate_limit(target.id)),
        });
        let servers = pool.nameservers.iter().zip(&self.servers).enumerate();
        let servers = servers.filter_map(|(at, (known, server))| {
            // Each new version restarts the polls, so in a busy zone those of a silent server never time out.
            if server.is_left_behind && server.unwanted.is_none() {
                return Some(problems::of_silence(known.id));
            }
            let answer = server.unwanted.as_ref().filter(|answer| {
                lagging || server.is_left_behind || matches!(answer, PollAnswer::NoAnswer(_))
            })?;
            let should_transfer = !self.removes() && self.should_have_zone(at);
            let advice = should_transfer.then(|| problems::transfer_advice(pool, known)).flatten();
            Some(problems::of_nameserver(known.id, answer, self.removes(), advice))
        });
        targets.chain(servers).collect()
    }

    /// Returns true if the last reported version has waited for a name server in vain.
    pub(crate) fn has_left_server_behind(&self) -> bool {
        self.servers.iter().any(|server| server.is_left_behind)
    }
}
