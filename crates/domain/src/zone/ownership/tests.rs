//! The table of caller, zone, recordset and operation.

use super::*;
use crate::auth::identity::CallerFlags;
use crate::time::Timestamp;
use crate::zone::{alias, edit};

const OPERATIONS: [Operation; 7] = [
    Operation::Create { has_records: true },
    Operation::Create { has_records: false },
    Operation::Update { has_records: true },
    Operation::Update { has_records: false },
    Operation::Delete,
    Operation::Omit,
    Operation::Push,
];

fn zone(which: &str) -> Zone {
    Zone {
        project_id: (which != "ownerless").then(|| ProjectId::new("owner")),
        kind: if which == "secondary" { ZoneKind::Secondary } else { ZoneKind::Primary },
        shared: which == "shared",
        ..edit::tests::zone()
    }
}

fn editor(caller: &str, zone: &Zone) -> Editor {
    let flags = CallerFlags {
        all_projects: matches!(caller, "admin" | "privileged"),
        edit_managed_records: caller == "privileged",
        ..CallerFlags::default()
    };
    Editor::of(&Identity { project: Some(ProjectId::new(caller)), flags, ..Identity::system() }, zone)
}

fn recordset(which: &str, zone: &Zone) -> Recordset {
    let managed = |name: &str, kind| {
        let set = Recordset::managed(zone, Name::parse(name).unwrap(), kind, Timestamp::default());
        Recordset { records: vec!["data".into()], ..set }
    };
    let below = |kind| managed("x.example.org.", kind);
    match which {
        "soa" => managed("example.org.", RecordType::Soa),
        "apex ns" => managed("EXAMPLE.org.", RecordType::Ns),
        "delegation" => below(RecordType::Ns),
        "ds" => below(RecordType::DS),
        "nsec" => below(RecordType::Other(47)),
        "sink" => below(RecordType::A),
        "alias" => give_to_alias(below(RecordType::A)),
        "placeholder" => {
            give_to_alias(Recordset { records: vec![alias::PLACEHOLDER.into()], ..below(RecordType::Ptr) })
        }
        "address" => give_to_pool(below(RecordType::A)),
        "former address" => release_from_pool(give_to_pool(below(RecordType::A))),
        project => {
            Recordset { managed: false, project_id: Some(ProjectId::new(project)), ..below(RecordType::Ns) }
        }
    }
}

#[test]
fn verdict_depends_on_caller_zone_recordset_and_operation() {
    // One letter for each of OPERATIONS: Write, Foreign, Take over, Ignore, or a dash for a refusal.
    for (caller, zone_kind, existing, expected) in [
        ("owner", "plain", "owner", "--WWWWW"),
        ("admin", "plain", "owner", "--WWWWW"),
        ("owner", "plain", "admin", "--WWWWW"),
        ("owner", "shared", "guest", "--FFFFF"),
        ("admin", "shared", "guest", "--FFFFF"),
        ("guest", "shared", "guest", "--WWWWW"),
        ("guest", "shared", "owner", "--FFFFF"),
        ("guest", "ownerless", "owner", "--FFFFF"),
        ("owner", "plain", "address", "T-T--IT"),
        ("admin", "plain", "address", "T-T--IT"),
        ("guest", "shared", "address", "-----I-"),
        ("privileged", "plain", "address", "T-WWWWW"),
        ("owner", "plain", "delegation", "T-T--IT"),
        ("guest", "shared", "delegation", "-----I-"),
        ("privileged", "plain", "delegation", "T-WWWWW"),
        ("owner", "secondary", "delegation", "-------"),
        ("owner", "plain", "ds", "-----II"),
        ("owner", "plain", "alias", "-----II"),
        ("privileged", "plain", "alias", "--WWWWW"),
        ("owner", "plain", "placeholder", "-----II"),
        ("owner", "plain", "former address", "--WWWWW"),
        ("guest", "shared", "former address", "--FFFFF"),
        ("owner", "plain", "nsec", "-------"),
        ("owner", "plain", "sink", "-------"),
        ("privileged", "plain", "sink", "--WWWWW"),
        ("owner", "plain", "apex ns", "-------"),
        ("privileged", "plain", "apex ns", "----WW-"),
        ("owner", "plain", "soa", "-------"),
        ("privileged", "plain", "soa", "-------"),
    ] {
        let zone = zone(zone_kind);
        let set = recordset(existing, &zone);
        let letter = |operation| match editor(caller, &zone).decide(&set, operation) {
            Verdict::Write => 'W',
            Verdict::Foreign(_) => 'F',
            Verdict::TakeOver => 'T',
            Verdict::Ignore => 'I',
            Verdict::Refuse(refusal) => {
                let subject = format!(": {} {} (id {}) ", set.name, set.kind, set.id);
                assert!(refusal.to_string().contains(&subject), "{refusal}");
                '-'
            }
        };
        assert_eq!(String::from_iter(OPERATIONS.map(letter)), expected, "{caller}, {zone_kind}, {existing}");
    }
}

#[test]
fn description_decides_nothing() {
    let zone = zone("plain");
    let owner = editor("owner", &zone);
    let judged = |set: &Recordset| {
        (Manager::of(set), is_open_to_pool(set), OPERATIONS.map(|operation| owner.decide(set, operation)))
    };
    let sets = ["owner", "sink", "alias", "placeholder", "address"].map(|which| recordset(which, &zone));
    for set in &sets {
        for other in &sets {
            let described = Recordset { description: other.description.clone(), ..set.clone() };
            assert_eq!(judged(&described), judged(set), "{described:?}");
        }
    }
}

#[test]
fn source_after_a_write() {
    let zone = zone("plain");
    for (existing, change, source, keeps_description) in [
        ("alias", "description", "alias", true),
        ("address", "description", "name_server", true),
        ("address", "records", "name_server", true),
        ("address", "holder", "other", true),
        ("sink", "description", "other", false),
    ] {
        let old = recordset(existing, &zone);
        let mut new = old.clone();
        match change {
            "description" => new.description = Some("edited".into()),
            "records" => new.records.push("more".into()),
            "holder" => new.managed = false,
            _ => {}
        }
        let new = edit::written(&zone, Some(&old), new);
        assert_eq!(
            (new.source.as_str(), new.description == old.description),
            (source, keeps_description),
            "{existing}, {change}"
        );
    }
}

#[test]
fn pool_takes_back_a_former_address_that_is_as_it_was_released() {
    let zone = zone("plain");
    let addresses = |records: &[&str], set: &Recordset| Recordset {
        records: records.iter().map(ToString::to_string).collect(),
        ..set.clone()
    };
    let released = release_from_pool(addresses(&["192.0.2.1", "192.0.2.2"], &recordset("address", &zone)));
    for (history, edits, expected) in [
        ("reordered", &[["192.0.2.2", "192.0.2.1"]][..], true),
        ("edited", &[["192.0.2.1", "192.0.2.3"]][..], false),
        ("edited and undone", &[["192.0.2.1", "192.0.2.3"], ["192.0.2.1", "192.0.2.2"]][..], true),
    ] {
        let write =
            |old: Recordset, records: &[&str; 2]| edit::written(&zone, Some(&old), addresses(records, &old));
        assert_eq!(is_open_to_pool(&edits.iter().fold(released.clone(), write)), expected, "{history}");
    }
    assert!(is_open_to_pool(&edit::written(&zone, None, released)), "deleted and undone");
}

#[test]
fn manager_is_the_same_after_encoding() {
    for which in ["owner", "sink", "alias", "placeholder", "address", "former address"] {
        let set = recordset(which, &zone("plain"));
        let text = serde_json::to_string(&set).unwrap();
        let decoded: Recordset = serde_json::from_str(&text).unwrap();
        assert!(!text.contains("source"), "{text}");
        assert_eq!(Manager::of(&decoded), Manager::of(&set), "{which}");
    }
}

#[test]
fn guest_may_not_redirect_a_name_server_of_the_pool() {
    let zone = zone("shared");
    let servers = [Name::parse("ns1.dns.example.org.").unwrap()];
    for (caller, labels, kind, expected) in [
        ("guest", "ns1.dns", RecordType::Aaaa, false),
        ("guest", "NS1.dns", RecordType::A, false),
        ("guest", "ns1.dns", RecordType::ALIAS, false),
        ("guest", "ns1.dns", RecordType::Cname, false),
        ("guest", "ns1.dns", RecordType::Ns, false),
        ("guest", "dns", RecordType::Ns, false),
        ("guest", "dns", RecordType::DNAME, false),
        ("guest", "dns", RecordType::A, true),
        ("guest", "ns1.dns", RecordType::Txt, true),
        ("guest", "ns2.dns", RecordType::Aaaa, true),
        ("owner", "ns1.dns", RecordType::Aaaa, true),
        ("admin", "ns1.dns", RecordType::Aaaa, true),
    ] {
        let name = Name::parse(&format!("{labels}.example.org.")).unwrap();
        let set = Recordset { name, kind, ..recordset(caller, &zone) };
        assert_eq!(editor(caller, &zone).may_create(&set, &servers), expected, "{caller}, {labels} {kind}");
    }
}

#[test]
fn refusals_begin_as_designates() {
    let update = Operation::Update { has_records: true };
    for (caller, existing, operation, start) in [
        ("owner", "soa", update, "Managed records may not be updated: "),
        ("owner", "apex ns", update, "Managed records may not be updated: "),
        ("privileged", "soa", update, "SOA recordsets are managed by the service: "),
        ("privileged", "apex ns", update, "The NS recordset at the apex may not be updated: "),
        ("owner", "soa", Operation::Delete, "Deleting a SOA recordset is not allowed: "),
        ("owner", "sink", Operation::Delete, "Managed records may not be changed: "),
        ("owner", "owner", Operation::Create { has_records: true }, "Duplicate RecordSet: "),
    ] {
        let zone = zone("plain");
        let verdict = editor(caller, &zone).decide(&recordset(existing, &zone), operation);
        assert!(
            matches!(&verdict, Verdict::Refuse(why) if why.to_string().starts_with(start)),
            "{verdict:?}"
        );
    }
}

#[test]
fn new_recordset_belongs_to_the_project_for_which_the_caller_writes() {
    for (caller, zone_kind, expected) in [
        ("owner", "plain", "owner"),
        ("guest", "shared", "guest"),
        ("admin", "plain", "owner"),
        ("admin", "shared", "owner"),
        ("admin", "ownerless", "admin"),
    ] {
        let zone = zone(zone_kind);
        let set = editor(caller, &zone).own(recordset("nobody", &zone));
        assert_eq!(set.project_id, Some(ProjectId::new(expected)), "{caller}, {zone_kind}");
    }
}

#[test]
fn refusal_of_a_floating_ip_names_no_other_project() {
    for (existing, holder) in [
        ("sink", "another project's floating IP"),
        ("owner", "another project"),
        ("guest", "the project guest"),
    ] {
        let set = recordset(existing, &zone("shared"));
        let text = Refusal::of_floating_ip(&set, &ProjectId::new("guest")).to_string();
        let start =
            format!("Duplicate RecordSet: {} {} (id {}) belongs to {holder}; ", set.name, set.kind, set.id);
        assert!(text.starts_with(&start) && !text.contains("owner"), "{text}");
    }
}
