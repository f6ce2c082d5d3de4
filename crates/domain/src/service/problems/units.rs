//! Names a Designate site's own units in the remedies, which are written for the package's units.

use crate::service::problems::finding::Finding;

const SERVICES: [&str; 6] = ["api", "central", "mdns", "producer", "sink", "worker"];
/// The phrases that also name the package's unit for all services. Designate's units have no reload.
const PHRASES: [(&str, &str); 2] = [
    ("`systemctl reload ordain` (or `ordain@central`)", "`systemctl restart designate-central`"),
    ("`systemctl restart ordain`, or its own unit", "`systemctl restart` with its `designate-*` units"),
];

/// Rewrites the remedies for a site that runs from Designate's files.
pub fn name_designates(found: &mut [Finding]) {
    for Finding { fix, .. } in found {
        for (packaged, own) in PHRASES {
            *fix = fix.replace(packaged, own);
        }
        for service in SERVICES {
            *fix = fix.replace(&format!("ordain@{service}"), &format!("designate-{service}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::service::instances::verdict;
    use crate::service::problems::check::Check;
    use crate::service::problems::own_host::{self, ProcessState};
    use crate::service::problems::servers::RELOAD;

    #[test]
    fn no_remedy_names_a_unit_of_the_package() {
        for (finding, expected) in [
            (verdict::service_findings(&[], true).pop(), "`journalctl -u designate-central`"),
            (own_host::finding("a", &ProcessState::Stopped, None), "`designate-*` units"),
            (Some(Finding::new(Check::NameServer, "", RELOAD)), "`systemctl restart designate-central`"),
        ] {
            let mut found = [finding.unwrap()];
            name_designates(&mut found);
            let [Finding { fix, .. }] = found;
            assert!(fix.contains(expected) && !fix.contains("ordain@") && !fix.contains("ordain`"), "{fix}");
        }
    }
}
