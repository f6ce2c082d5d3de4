//! Abandoned zones, imports and exports.

use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::tasks::{CreateImport, RunTasks};
use ordain::testing::{Spec, Wire, World};
use ordain::transport::Cx;
use ordain_domain::auth::identity::Identity;
use ordain_domain::ids::{ProjectId, TaskId};
use ordain_domain::page::Scope;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::task::{Task, TaskKind, TaskStatus};
use ordain_store::StoreError;
use ordain_store::repo::tasks;
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::reply::Reply;
use crate::support::zones::{IMPORTS, finished};
use crate::support::{Caller, Rig, on_every_wire};

on_every_wire!(
    abandon_removes_zone_immediately,
    import_creates_zone_from_file,
    json_import_sets_attributes,
    import_task_reports_zone_file_errors,
    invalid_import_request_creates_no_task,
    export_returns_zone_file,
    exported_zone_can_be_imported,
    export_over_quota_is_rejected,
    tasks_are_scoped_to_project,
    orphaned_import_resumes_after_lease_expires,
    producer_runs_orphaned_tasks,
    tasks_emit_notifications,
    invalid_task_routes_are_rejected,
);

pub(crate) const EXPORTS: &str = "/v2/zones/tasks/exports";
const UNKNOWN: &str = "11111111-2222-4333-8444-555555555555";

const FILE: &str = "$ORIGIN example.org.\n$TTL 300\n\
    @ 600 IN SOA ns.elsewhere.net. host\\.master.example.org. 2026081401 7200 900 604800 60\n\
    @ IN NS ns.elsewhere.net.\n\
    @ IN MX 10 mail\n\
    www IN A 192.0.2.1\nwww IN A 192.0.2.2\n\
    mail 0 IN A 192.0.2.3\n\
    txt IN TXT \"a b\" c\n\
    sub IN NS ns.sub\n";

async fn import(caller: &Caller<'_>, file: &str) -> Reply {
    caller.upload("POST", IMPORTS, "text/dns", file.as_bytes()).await
}

pub(crate) async fn imported(rig: &Rig, caller: &Caller<'_>, file: &str) -> Value {
    let got = import(caller, file).await.is(202);
    finished(&rig.world, caller, &format!("{IMPORTS}/{}", got.id())).await.unwrap()
}

fn abandon_removes_zone_immediately(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (admin, member) = (rig.admin(), rig.member());
        let (zone, below) = (member.zone("example.org.").await, member.zone("sub.example.org.").await);
        let path = format!("/v2/zones/{zone}/tasks/abandon");
        member.post_empty(&path).await.refused(403, "forbidden");
        let unknown = format!("/v2/zones/{UNKNOWN}/tasks/abandon");
        member.post_empty(&unknown).await.refused(403, "forbidden");
        admin.post_empty(&unknown).await.refused(404, "zone_not_found");
        rig.of("p2", "admin").post_empty(&path).await.refused(404, "zone_not_found");
        admin.post_empty(&path).await.refused(400, "zone_has_sub_zone");
        admin.post_empty(&format!("/v2/zones/{below}/tasks/abandon")).await.is(204);
        member.post(&format!("/v2/zones/{zone}/shares"), json!({"target_project_id": "p2"})).await.is(201);
        admin.post_empty(&path).await.refused(400, "zone_is_shared");
        assert_eq!(admin.with("X-Designate-Delete-Shares", "true").post_empty(&path).await.is(204).text, "");
        member.get(&format!("/v2/zones/{zone}")).await.refused(404, "zone_not_found");
        // The name can be reused.
        member.zone("example.org.").await;
        admin.get(&path).await.refused(405, "method_not_allowed");
    });
}

fn import_creates_zone_from_file(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let got = import(&member, FILE).await;
        let id = got.id();
        let url = format!("http://dns.example{IMPORTS}/{id}");
        assert_eq!((got.status, got.header("Location")), (202, Some(url.as_str())));
        assert_eq!(
            got.body,
            json!({
                "id": id, "status": "PENDING", "message": null, "zone_id": null, "project_id": "p1",
                "created_at": "2026-11-23T00:43:10.000000", "updated_at": null, "version": 1,
                "links": {"self": url},
            })
        );
        let done = finished(&rig.world, &member, &format!("{IMPORTS}/{id}")).await.unwrap();
        let zone = done["zone_id"].as_str().unwrap();
        // The pool's servers replace those of the file.
        let message = "line 3: the SOA record names the pool's server ns1.example.net. instead of ns.elsewhere.net. \
                       (and 4 more warnings); example.org. imported";
        assert_eq!((&done["status"], &done["message"]), (&json!("COMPLETE"), &json!(message)));
        assert_eq!(
            done["links"],
            json!({"self": url, "zone": format!("http://dns.example/v2/zones/{zone}")})
        );
        let shown = member.get(&format!("/v2/zones/{zone}")).await.body;
        assert_eq!(
            (&shown["name"], &shown["email"], &shown["ttl"], &shown["serial"], &shown["status"]),
            (
                &json!("example.org."),
                &json!("host.master@example.org"),
                &json!(600),
                &json!(2_026_081_401),
                &json!("PENDING")
            )
        );
        let sets = member.get(&format!("/v2/zones/{zone}/recordsets?sort_key=name")).await;
        let shown: Vec<_> = sets.body["recordsets"]
            .as_array()
            .unwrap()
            .iter()
            .map(|set| {
                (set["name"].as_str().unwrap(), set["type"].as_str().unwrap(), &set["ttl"], &set["records"])
            })
            .collect();
        let (soa, ttl, null) = (&shown.iter().find(|set| set.1 == "SOA").unwrap().3, json!(300), Value::Null);
        assert!(soa[0].as_str().unwrap().ends_with(" 7200 900 604800 60"), "{soa}");
        for expected in [
            ("example.org.", "NS", &null, &json!(["ns1.example.net.", "ns2.example.net."])),
            ("example.org.", "MX", &ttl, &json!(["10 mail.example.org."])),
            ("www.example.org.", "A", &ttl, &json!(["192.0.2.1", "192.0.2.2"])),
            ("mail.example.org.", "A", &json!(0), &json!(["192.0.2.3"])),
            ("txt.example.org.", "TXT", &ttl, &json!(["\"a b\" \"c\""])),
            ("sub.example.org.", "NS", &ttl, &json!(["ns.sub.example.org."])),
        ] {
            assert!(shown.contains(&expected), "{expected:?} is not in {shown:?}");
        }
        assert_eq!(shown.len(), 7);
        let list = member.get(&format!("{IMPORTS}?status=COMPLETE&zone_id={zone}&message=*imported")).await;
        assert_eq!(list.column("imports", "id"), [id.as_str()]);
        assert_eq!(list.body["metadata"], json!({"total_count": 1}));
        assert_eq!(member.get(&format!("{IMPORTS}?zone_id=x")).await.body["imports"], json!([]));
        assert_eq!(member.delete(&format!("{IMPORTS}/{id}")).await.is(204).text, "");
        let message = "Could not find ZoneImport";
        member.get(&format!("{IMPORTS}/{id}")).await.refused_saying(404, "zone_import_not_found", message);
        assert_eq!(
            member.get(&format!("/v2/zones/{zone}")).await.status,
            200,
            "deleting the import must keep the zone"
        );
    });
}

fn json_import_sets_attributes(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let body = json!({"zonefile": FILE, "attributes": {"tier": 1}, "colour": "red"});
        let got = member.post(IMPORTS, body).await.is(202);
        let done = finished(&rig.world, &member, &format!("{IMPORTS}/{}", got.id())).await.unwrap();
        let zone = member.get(&format!("/v2/zones/{}", done["zone_id"].as_str().unwrap())).await;
        zone.has("attributes", json!({"tier": "1"}));
    });
}

fn import_task_reports_zone_file_errors(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, |config| config.central.min_ttl = 60).await;
        let member = rig.member();
        let soa = "@ IN SOA a.b. c.d. 1 2 3 4 5\n";
        for (file, message) in [
            ("www IN A 192.0.2.1\n".to_owned(), "line 1: the file does not name its zone"),
            ("$ORIGIN example.org.\nwww IN A x\n".to_owned(), "line 2: 'x' is not valid A data"),
            ("$ORIGIN example.org.\nwww 300 IN A 192.0.2.1\n".to_owned(), "An SOA record is required"),
            (format!("$ORIGIN example.org.\n$TTL 30\n{soa}"), "line 3: TTL is below the minimum: 60"),
            (
                format!("$ORIGIN example.org.\n$TTL 300\n{soa}www 30 IN A 192.0.2.1\n"),
                "line 4: TTL is below the minimum: 60",
            ),
            (
                format!("$ORIGIN example.org.\n$TTL 300\n{soa}www IN A 192.0.2.1\nwww IN CNAME a.b.\n"),
                "line 5: a CNAME cannot share its name",
            ),
            (
                format!("$ORIGIN org.\n$TTL 300\n{soa}"),
                "line 3: the zone's name org. is not allowed: More than one label is required",
            ),
        ] {
            let done = imported(&rig, &member, &file).await;
            assert!(
                done["status"] == "ERROR" && done["message"].as_str().unwrap().starts_with(message),
                "{done}"
            );
            assert_eq!((&done["zone_id"], done["links"].get("zone")), (&Value::Null, None));
        }
        rig.admin().patch("/v2/quotas/p1", json!({"zone_records": 1})).await;
        let file = &FILE.replace("mail 0", "mail");
        let message =
            "line 6: Quota exceeded for zone_records. The zone has at least 2 records; the limit is 1. An administrator \
             can raise a project's quota with `ordain quota set`, or the default in [central.quotas].";
        assert_eq!(imported(&rig, &member, file).await["message"], json!(message));
        rig.admin().delete("/v2/quotas/p1").await;
        assert_eq!(
            member.get("/v2/zones").await.body["zones"],
            json!([]),
            "a failed import must create no zone"
        );
        assert_eq!(imported(&rig, &member, file).await["status"], json!("COMPLETE"));
        assert_eq!(imported(&rig, &member, file).await["message"], json!("Duplicate zone."));
        // Out-of-zone records are skipped, as name servers do.
        let file = format!("$ORIGIN a.example.\n$TTL 300\n{soa}www.example.com. IN A 192.0.2.1\n");
        let done = imported(&rig, &member, &file).await;
        assert_eq!(done["status"], json!("COMPLETE"), "{}", done["message"]);
        let sets = format!("/v2/zones/{}/recordsets?type=A", done["zone_id"].as_str().unwrap());
        assert_eq!(member.get(&sets).await.body["recordsets"], json!([]));
    });
}

fn invalid_import_request_creates_no_task(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let got = member.upload("POST", IMPORTS, "text/plain", FILE.as_bytes()).await;
        got.refused(415, "unsupported_content_type");
        member.upload("POST", IMPORTS, "application/json", b"{").await.refused(400, "bad_request");
        member.post(IMPORTS, json!({})).await.refused(400, "bad_request");
        member.post(IMPORTS, json!({"zonefile": 1})).await.refused(400, "bad_request");
        member.post(IMPORTS, json!({"zonefile": "", "attributes": 1})).await.refused(400, "invalid_object");
        member.upload("POST", IMPORTS, "text/dns", b"a\0b").await.refused(400, "bad_request");
        import(&rig.of("p1", "reader"), FILE).await.refused(403, "forbidden");
        import(&rig.of("", "admin"), FILE).await.refused(401, "missing_project_id");
        assert_eq!(member.get(IMPORTS).await.body["imports"], json!([]));
    });
}

fn export_returns_zone_file(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let zone = member.zone("example.org.").await;
        member.recordset(&zone, "www.example.org.", "A", &["192.0.2.1", "192.0.2.2"]).await;
        let body = json!({"name": "t.example.org.", "type": "TXT", "ttl": 60, "records": ["\"a b\""]});
        member.post(&format!("/v2/zones/{zone}/recordsets"), body).await;
        let made = member.post_empty(&format!("/v2/zones/{zone}/tasks/export")).await;
        let id = made.id();
        let url = format!("http://dns.example{EXPORTS}/{id}");
        assert_eq!((made.status, made.header("Location")), (202, Some(url.as_str())), "{}", made.text);
        assert_eq!(
            made.body,
            json!({
                "id": id, "status": "PENDING", "message": null, "location": null, "zone_id": zone, "project_id": "p1",
                "created_at": "2026-11-23T00:43:10.000000", "updated_at": null, "version": 1, "links": {"self": url},
            })
        );
        let path = format!("{EXPORTS}/{id}");
        let done = finished(&rig.world, &member, &path).await.unwrap();
        assert_eq!((&done["status"], &done["message"]), (&json!("COMPLETE"), &Value::Null));
        assert_eq!(done["location"], json!(format!("designate://v2/zones/tasks/exports/{id}/export")));
        assert_eq!(done["links"], json!({"self": url, "export": format!("{url}/export")}));
        let file = member.with("Accept", "text/dns").get(&format!("{path}/export")).await.is(200);
        let soa = file.text.lines().nth(3).unwrap();
        assert!(soa.starts_with("example.org.  IN SOA ns1.example.net. a.example.org. 1795394590 "), "{soa}");
        let rest: Vec<_> = file.text.lines().filter(|line| !line.contains(" SOA ")).collect();
        assert_eq!(
            rest,
            ["$ORIGIN example.org.", "$TTL 3600", "", "example.org.  IN NS ns1.example.net.",
                "example.org.  IN NS ns2.example.net.", "t.example.org. 60 IN TXT \"a b\"",
                "www.example.org.  IN A 192.0.2.1", "www.example.org.  IN A 192.0.2.2"]
        );
        assert!(file.text.ends_with('\n'));
        assert_eq!(member.get(&format!("{path}/export")).await.status, 200, "no Accept header");
        let json = member.with("Accept", "application/json").get(&format!("{path}/export")).await;
        assert_eq!(json.body.get("description"), Some(&Value::Null));
        json.refused(406, "not_acceptable").has("title", "Not Acceptable").says("text/dns");
        let list = member.get(&format!("{EXPORTS}?status=COMPLETE&zone_id={zone}")).await;
        assert_eq!(list.column("exports", "id"), [id.as_str()]);
        assert_eq!(list.body["metadata"], json!({"total_count": 1}));
        rig.of("p1", "reader").get(&format!("{path}/export")).await.refused(403, "forbidden");
        rig.admin().post_empty(&format!("/v2/zones/{zone}/tasks/abandon")).await;
        member.get(&format!("{path}/export")).await.refused(404, "zone_not_found");
        member.delete(&path).await.is(204);
        member.get(&path).await.refused_saying(404, "zone_export_not_found", "Could not find ZoneExport");
    });
}

fn exported_zone_can_be_imported(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (member, admin) = (rig.member(), rig.admin());
        let zone = imported(&rig, &member, FILE).await["zone_id"].as_str().unwrap().to_owned();
        let made = member.post_empty(&format!("/v2/zones/{zone}/tasks/export")).await;
        let path = format!("{EXPORTS}/{}", made.id());
        finished(&rig.world, &member, &path).await.unwrap();
        let file = member.get(&format!("{path}/export")).await.text;
        admin.post_empty(&format!("/v2/zones/{zone}/tasks/abandon")).await;
        let again = imported(&rig, &member, &file).await;
        assert_eq!(again["status"], json!("COMPLETE"), "{again} {file}");
        let sets = member.get(&format!("/v2/zones/{}/recordsets", again["zone_id"].as_str().unwrap())).await;
        sets.has("metadata", json!({"total_count": 7}));
    });
}

fn export_over_quota_is_rejected(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let zone = member.zone("example.org.").await;
        rig.admin().patch("/v2/quotas/p1", json!({"api_export_size": 1})).await;
        let path = format!("/v2/zones/{zone}/tasks/export");
        member.post_empty(&path).await.over_quota("api_export_size");
        rig.admin().patch("/v2/quotas/p1", json!({"api_export_size": 2})).await;
        member.post_empty(&path).await.is(202);
    });
}

fn tasks_are_scoped_to_project(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (one, two) = (rig.member(), rig.of("p2", "member,reader"));
        let done = imported(&rig, &one, FILE).await;
        let (zone, import) = (done["zone_id"].as_str().unwrap(), done["id"].as_str().unwrap());
        let export = one.post_empty(&format!("/v2/zones/{zone}/tasks/export")).await.id();
        finished(&rig.world, &one, &format!("{EXPORTS}/{export}")).await.unwrap();
        two.get(&format!("{IMPORTS}/{import}")).await.refused(404, "zone_import_not_found");
        two.delete(&format!("{IMPORTS}/{import}")).await.refused(404, "zone_import_not_found");
        two.get(&format!("{EXPORTS}/{export}")).await.refused(404, "zone_export_not_found");
        two.get(&format!("{EXPORTS}/{export}/export")).await.refused(404, "zone_export_not_found");
        two.delete(&format!("{EXPORTS}/{export}")).await.refused(404, "zone_export_not_found");
        two.post_empty(&format!("/v2/zones/{zone}/tasks/export")).await.refused(404, "zone_not_found");
        assert_eq!(two.get(IMPORTS).await.body["imports"], json!([]));
        assert_eq!(two.get(EXPORTS).await.body["exports"], json!([]));
        one.get(&format!("{IMPORTS}/{export}")).await.refused(404, "zone_import_not_found");
        rig.of("p1", "").get(IMPORTS).await.refused(403, "forbidden");
        rig.of("p1", "reader").delete(&format!("{IMPORTS}/{import}")).await.refused(403, "forbidden");
        let all = rig.of("p9", "admin").with("X-Auth-All-Projects", "true");
        assert_eq!(all.get(IMPORTS).await.column("imports", "id"), [import]);
    });
}

/// A pending import task and its serialized request.
fn accepted(now: Timestamp) -> (Task, String) {
    let project = Some(ProjectId::new("p1"));
    let task = Task {
        id: TaskId::random(),
        kind: TaskKind::Import,
        project_id: project.clone(),
        zone_id: None,
        status: TaskStatus::Pending,
        message: None,
        location: None,
        version: 1,
        created_at: now,
        updated_at: None,
    };
    let caller = Identity { project, roles: vec!["member".into()], ..Identity::default() };
    let request = CreateImport { zonefile: FILE.into(), attributes: [].into() };
    let privileges = json!({"blacklisted_names": false, "low_ttl": false});
    (task, json!({"request": request, "caller": caller, "privileges": privileges}).to_string())
}

/// The central that accepted the import crashed before starting it, and a second one crashed while running it. Only the
/// row is left.
fn orphaned_import_resumes_after_lease_expires(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (task, order) = &accepted(rig.now());
        let put: Result<(), StoreError> =
            rig.store.transact(|tx| Box::pin(tasks::insert(tx, task, order))).await;
        put.unwrap();
        let (now, until) = (rig.now(), rig.now().plus(Duration::from_secs(60)));
        let held: Result<_, StoreError> =
            rig.store.transact(|tx| Box::pin(tasks::hold(tx, task.id, now, until))).await;
        assert_eq!(held.unwrap().unwrap().hold, 1);
        let run = async || {
            let cx = Cx::system(Duration::from_secs(30));
            rig.world.service::<Central>().call(&cx, RunTasks { token: 1, limit: 10 }).await.unwrap()
        };
        assert_eq!(run().await, 0, "the task is still leased");
        rig.wait(60).await;
        assert_eq!(run().await, 1);
        rig.member().get(&format!("{IMPORTS}/{}", task.id)).await.has("status", "COMPLETE");
        assert_eq!(run().await, 0, "the task runs only once");
    });
}

fn producer_runs_orphaned_tasks(wire: &Wire) {
    wire.run(async {
        let every = Duration::from_secs(1);
        let spec =
            Spec::all_in_one().over(wire).configured(|config| config.producer.zone_tasks.interval = every);
        let world = World::start(spec).await.unwrap();
        let (task, order) = &accepted(world.clock().now());
        let put: Result<(), StoreError> =
            world.store().transact(|tx| Box::pin(tasks::insert(tx, task, order))).await;
        put.unwrap();
        let is_done = async || {
            let scope = &Scope::AllProjects;
            let found: Result<Option<Task>, StoreError> =
                world.store().read(|tx| Box::pin(tasks::get(tx, TaskKind::Import, task.id, scope))).await;
            Ok(found.unwrap().unwrap().status == TaskStatus::Complete)
        };
        world.until("an import to be done", is_done).await.unwrap();
    });
}

fn tasks_emit_notifications(wire: &Wire) {
    wire.run(async {
        let rig = Rig::notifying(wire).await;
        let member = rig.member();
        let done = imported(&rig, &member, FILE).await;
        let zone = done["zone_id"].as_str().unwrap();
        let export = member.post_empty(&format!("/v2/zones/{zone}/tasks/export")).await.id();
        finished(&rig.world, &member, &format!("{EXPORTS}/{export}")).await.unwrap();
        member.delete(&format!("{EXPORTS}/{export}")).await;
        member.delete(&format!("{IMPORTS}/{}", done["id"].as_str().unwrap())).await;
        let told = rig.told().await;
        let events: Vec<_> = told.iter().map(|(event, _)| event.as_str()).collect();
        assert_eq!(
            events,
            [
                "dns.zone_import.create",
                "dns.zone.create",
                "dns.domain.create",
                "dns.zone_import.update",
                "dns.zone_export.create",
                "dns.zone_export.update",
                "dns.zone_export.delete",
                "dns.zone_import.delete"
            ]
        );
        assert_eq!((&told[3].1["status"], &told[3].1["zone_id"]), (&json!("COMPLETE"), &json!(zone)));
    });
}

fn invalid_task_routes_are_rejected(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let admin = rig.admin();
        for (path, status) in [
            (format!("/v2/zones/{UNKNOWN}/tasks/imports"), 404),
            (format!("/v2/zones/{UNKNOWN}/tasks/exports"), 404),
            (format!("/v2/zones/{UNKNOWN}/tasks/export"), 405),
            (format!("/v2/zones/{UNKNOWN}/tasks/abandon"), 405),
            (format!("/v2/zones/{UNKNOWN}/tasks/pool_move"), 405),
            (format!("/v2/zones/{UNKNOWN}/tasks/xfr"), 405),
            (format!("/v2/zones/{UNKNOWN}/tasks"), 404),
            ("/v2/zones/tasks".to_owned(), 404),
            ("/v2/zones/tasks/export".to_owned(), 405),
        ] {
            admin.get(&path).await.is(status);
        }
        for task in ["export", "xfr", "abandon"] {
            let got = admin.post(&format!("/v2/zones/tasks/{task}"), json!({})).await;
            got.refused(404, "not_found").says("lacks an id");
        }
        admin.post(EXPORTS, json!({})).await.refused(405, "method_not_allowed");
        for list in [IMPORTS, EXPORTS] {
            for method in ["PUT", "PATCH"] {
                let got = admin.request(method, &format!("{list}/{UNKNOWN}"), Some(&json!({}))).await;
                got.refused(405, "method_not_allowed");
            }
        }
        for (list, read, delete) in
            [(IMPORTS, "import_id", "zone_import_id"), (EXPORTS, "export_id", "zone_export_id")]
        {
            let path = format!("{list}/x");
            let message = format!("Invalid UUID {read}: x");
            admin.get(&path).await.refused_saying(400, "invalid_uuid", &message);
            let message = format!("Invalid UUID {delete}: x");
            admin.delete(&path).await.refused_saying(400, "invalid_uuid", &message);
        }
    });
}
