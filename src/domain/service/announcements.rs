//! Decides whether a worker may announce several zones to the mdns instances in one message.

use super::status::{Health, ServiceStatus};

/// The capability of an mdns that reads such a message.
pub(crate) const READS_LISTS: &str = "reads_lists";

/// True if some of these mdns instances run, and all that run have reported [`READS_LISTS`].
pub(crate) fn all_read_lists(instances: &[ServiceStatus]) -> bool {
    let mut running =
        instances.iter().filter(|one| matches!(one.health, Health::Up | Health::Warning)).peekable();
    running.peek().is_some() && running.all(|one| one.capabilities.contains_key(READS_LISTS))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::domain::ids::{InstanceId, ServiceStatusId};
    use crate::domain::time::Timestamp;

    fn mdns(health: Health, is_new: bool) -> ServiceStatus {
        ServiceStatus {
            id: ServiceStatusId::random(),
            service_name: "mdns".into(),
            hostname: "host".into(),
            instance: InstanceId::random(),
            health,
            stats: BTreeMap::new(),
            capabilities: is_new.then(|| (READS_LISTS.to_owned(), true.to_string())).into_iter().collect(),
            heartbeated_at: Timestamp::from_micros(1),
            created_at: Timestamp::from_micros(1),
            updated_at: None,
        }
    }

    #[test]
    fn one_running_mdns_of_an_earlier_release_rules_out_lists() {
        assert!(all_read_lists(&[mdns(Health::Up, true), mdns(Health::Down, false)]));
        assert!(!all_read_lists(&[mdns(Health::Up, true), mdns(Health::Warning, false)]));
        assert!(!all_read_lists(&[]));
    }
}
