//! Concurrent PATCHes never fail or lose a record, and a read never sees half of one.

use std::thread;

use serde_json::json;

use crate::support::client::Client as _;
use crate::support::dnssec::ORIGIN;
use crate::support::powerdns::{ZONES, contents, delete, replace, rrset, serve, with};

const QUOTAS: &str = "central.quotas.zone_recordsets = 1000\ncentral.quotas.zone_records = 1000\n";

fn race(database: Option<&str>) {
    let folder = tempfile::tempdir().unwrap();
    let (_server, api) = serve(folder.path(), database, QUOTAS);
    let (first, last, shared) = ("a.example.org.", "z.example.org.", "shared.example.org.");
    // More than central reads with one statement lies between the first name and the last.
    let fillers: Vec<_> =
        (0..600).map(|number| replace(&format!("m{number}.{ORIGIN}"), "A", &["192.0.2.1"])).collect();
    let zone = json!({"name": ORIGIN, "kind": "Master", "account": "team", "rrsets": fillers});
    let created = api.post(ZONES, &zone).is(201).body;
    assert_eq!((created["rrsets"].as_array().unwrap().len(), &created["kind"]), (602, &json!("Master")));
    thread::scope(|scope| {
        let write = |writer: usize| {
            for round in 0..5 {
                let address = format!("192.0.{writer}.{round}");
                let extend = with(replace(shared, "A", &[&address]), "changetype", "EXTEND");
                api.patch_rrsets(
                    ORIGIN,
                    &[replace(first, "A", &[&address]), extend, replace(last, "A", &[&address])],
                )
                .is(204);
                api.patch_rrsets(ORIGIN, &[delete(first, "A"), delete(last, "A")]).is(204);
            }
        };
        let writers = [0, 1, 2, 3].map(|writer| scope.spawn(move || write(writer)));
        while !writers.iter().all(thread::ScopedJoinHandle::is_finished) {
            let zone = api.read(&format!("{ZONES}/{ORIGIN}"));
            assert_eq!(rrset(&zone, first, "A")["records"], rrset(&zone, last, "A")["records"]);
        }
    });
    assert_eq!(contents(&api.rrset(ORIGIN, shared, "A")["records"]).len(), 20);
    assert_eq!(api.read(ZONES)[0]["account"], "team");
}

#[test]
fn patches_are_atomic() {
    race(None);
}

mod postgres {
    use crate::support::postgres::Postgres;

    #[tokio::test]
    async fn patches_are_atomic() {
        let postgres = Postgres::shared();
        super::race(Some(&postgres.database().await));
    }
}
