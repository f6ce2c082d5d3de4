//! A check of `/v2/changes` that runs on each database.

use ordain_store::Store;
use serde_json::json;

use super::client::{Client as _, Scope as _};
use super::server::Server;

/// Pages through changes of one instant: first among the journal's newest entries, and then behind another project's.
pub(crate) async fn pages_are_complete_in_a_full_journal(server: &Server, database: &str) {
    let store = Store::open(database).await.unwrap();
    let run = async |sql: &'static str| store.transact(|tx| tx.query(sql.into(), Vec::new())).await.unwrap();
    let [small, busy] = ["p1", "p2"].map(|project| server.api().acting_as(project, "member,reader"));
    let mut ids = Vec::new();
    for (owner, name) in [
        (&small, "a.example."),
        (&small, "gone.example."),
        (&busy, "shared.example."),
        (&busy, "busy.example."),
    ] {
        let id = owner.post("/v2/zones", json!({"name": name, "email": "a@example.org"})).id();
        let set = json!({"name": format!("www.{name}"), "type": "A", "records": ["192.0.2.1"]});
        owner.with_headers(&[("X-Auth-User-ID", "ada")]).in_zone(&id).post("/recordsets", set).is(202);
        ids.push(id);
    }
    small.in_zone(&ids[1]).delete("").is(202);
    super::wait::until("the deletion", || small.in_zone(&ids[1]).get("").status == 404);
    busy.in_zone(&ids[2]).post("/shares", json!({"target_project_id": "p1"})).succeeds();
    run("UPDATE zone_journal SET at = (SELECT MIN(at) FROM zone_journal)").await;
    let listed = |filter: &str| {
        let (mut seen, mut marker) = (Vec::new(), String::new());
        loop {
            let page = small.get(&format!("/v2/changes?limit=2{filter}{marker}")).is(200);
            let events = page.column("changes", "zone_name").into_iter().zip(page.column("changes", "event"));
            seen.extend(events.map(|(zone, event)| zone.replace(".example.", " ") + &event));
            let Some(next) = page["marker"].as_str() else { break };
            marker = format!("&marker={next}");
        }
        seen.sort();
        seen.join(", ")
    };
    let check = || {
        assert_eq!(
            listed(""),
            "a created, a records, gone created, gone deleted, gone records, shared records"
        );
        assert_eq!(listed("&user=ada&since=2020-01-01"), "a records, gone records, shared records");
        assert_eq!(listed("&name=WWW.a.*"), "a records");
        assert_eq!(listed("&since=2999-01-01"), "");
        let all = server.api().acting_as("p3", "admin").get("/v2/changes?all_projects=true");
        assert_eq!(all.column("changes", "event").len(), 9);
        small
            .in_zone(&ids[0])
            .post("/plans", json!({"undo": {"generation": 2}}))
            .is(200)
            .has("total_errors", 0);
    };
    check();
    run("WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 6000) \
         INSERT INTO zone_journal (zone_id, generation, seq, name, kind, at) SELECT j.zone_id, 1, s.n, j.name, j.kind, \
         j.at + s.n FROM zone_journal j, s WHERE j.name = 'busy.example.' AND j.generation = 1")
    .await;
    check();
}
