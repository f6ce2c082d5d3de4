//! Decides whether a worker may announce several zones to the mdns instances in one message.

use super::status::{Health, ServiceStatus};

/// True if some of these mdns instances run, and all that run read such a message.
pub(crate) fn all_read_lists(instances: &[ServiceStatus]) -> bool {
    let mut running =
        instances.iter().filter(|one| matches!(one.health, Health::Up | Health::Warning)).peekable();
    running.peek().is_some() && running.all(|one| one.reported().reads_lists)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mdns(health: Health, is_new: bool) -> ServiceStatus {
        let old = ServiceStatus::example("mdns", "host", health, (1, 1));
        if is_new { old.with("reads_lists", "true") } else { old }
    }

    #[test]
    fn one_running_mdns_of_an_earlier_release_rules_out_lists() {
        assert!(all_read_lists(&[mdns(Health::Up, true), mdns(Health::Down, false)]));
        assert!(!all_read_lists(&[mdns(Health::Up, true), mdns(Health::Warning, false)]));
        assert!(!all_read_lists(&[]));
    }
}
