//! Delegations of hosted children through rollbacks, exports, moves, transfers and deletions, as a validator sees them.

use std::time::Duration;

use hickory_proto::rr::RecordType;
use ordain::testing::{Failure, run};
use serde_json::json;

use super::family::{Family, PROJECTS, SERVERS, TOP, offered};
use super::validator::Verdict::{self, Insecure, Secure, Unlinked};
use crate::support::changes::{delete, upsert};
use crate::support::client::Client as _;

const CHILD: &str = "a.example.org.";
const GRANDCHILD: &str = "b.a.example.org.";
const DEAD_DS: &str = "12345 13 2 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

impl Family {
    async fn settled(&self, zone: &str) -> Result<Verdict, Failure> {
        self.settle().await?;
        Ok(self.validate(zone).await)
    }

    async fn warnings(&self, zone: &str) -> String {
        self.status(&self.zone(zone).await).await.unwrap()["warnings"].to_string()
    }

    /// Rolls a zone's key over, and returns what its next step then waits for.
    async fn rolled(&self, zone: &str) -> Result<String, Failure> {
        let zone = self.zone(zone).await;
        self.roll_over(&zone).await.unwrap();
        self.settle().await?;
        Ok(self.status(&zone).await.unwrap()["next_step"]["waits_for"]
            .as_str()
            .unwrap_or_default()
            .to_owned())
    }

    /// Replaces a child's DS records as the owner of its parent, and confirms that.
    async fn replace_ds(&self, parent: &str, child: &str) {
        let zone = self.zone(child).await;
        let ds = offered(&self.status(&zone).await.unwrap());
        let ds = upsert(child, "DS", &Vec::from_iter(ds.iter().map(String::as_str)));
        self.change(&self.zone(parent).await, &[ds]).await.unwrap();
        self.confirm(&zone).await.unwrap();
    }

    async fn sql(&self, statement: &'static str) -> Result<u64, Failure> {
        Ok(self.world().store().transact(|tx| tx.execute(statement.into(), Vec::new())).await?)
    }
}

#[test]
fn children_that_are_created_together_share_changes_of_their_parent() {
    run(async {
        let family = Family::start(&[]).await?;
        let names: Vec<String> = (0..8).map(|n| format!("c{n}.{TOP}")).collect();
        for created in
            futures::future::join_all(names.iter().map(|name| family.create(name, PROJECTS[0]))).await
        {
            created.unwrap();
        }
        for name in &names {
            assert_eq!(family.settled(name).await?, Insecure, "{name}");
        }
        let sql = "SELECT count(*) AS sets, count(DISTINCT generation) AS changes FROM recordsets \
                   WHERE kind = 'NS' AND zone_id = (SELECT id FROM zones WHERE name = 'example.org.') AND name LIKE 'c%'";
        let mut row = family.world().store().read(|tx| tx.query(sql.into(), Vec::new())).await?.remove(0);
        assert_eq!(row.int("sets")?, 8);
        assert!(row.int("changes")? <= 4);
        Ok(())
    });
}

#[test]
fn rollback_does_not_restore_a_managed_ds() {
    for is_journal_marked in [true, false] {
        run(async {
            let family = Family::start(&[CHILD]).await?;
            let before = family.zone(TOP).await;
            family.change(&before, &[upsert("www.example.org.", "A", &["192.0.2.1"])]).await.unwrap();
            family.switch(&family.zone(CHILD).await, false).await.unwrap();
            assert_eq!(family.settled(CHILD).await?, Insecure);
            if !is_journal_marked {
                family.sql("UPDATE zone_journal SET managed = NULL").await?;
            }
            family.roll_back(&before).await.unwrap();
            assert_eq!(family.settled(CHILD).await?, Insecure);
            assert!(family.world().resolve("www.example.org.", RecordType::A).await?.is_empty());
            family.switch(&family.zone(CHILD).await, true).await.unwrap();
            assert_eq!(family.settled(CHILD).await?, Secure);
            Ok(())
        });
    }
}

#[test]
fn rollback_by_an_admin_leaves_a_managed_ds() {
    run(async {
        let family = Family::start(&[CHILD]).await?;
        let before = family.zone(TOP).await;
        assert_eq!(family.rolled(CHILD).await?, "");
        let admin = family.admin().with("X-Designate-Edit-Managed-Records", "true");
        let path = format!("/v2/zones/{}/tasks/rollback", before.id);
        let done = admin.post(&path, json!({"serial": before.serial})).await.succeeds();
        assert_eq!(done["changes"], json!([]));
        assert_eq!(family.settled(CHILD).await?, Secure);
        Ok(())
    });
}

#[test]
fn rollback_removes_an_own_recordset_that_followed_a_managed_one() {
    run(async {
        let family = Family::start(&[CHILD]).await?;
        let before = family.zone(TOP).await;
        family.switch(&family.zone(CHILD).await, false).await.unwrap();
        family.settle().await?;
        family.change(&before, &[upsert(CHILD, "DS", &[DEAD_DS])]).await.unwrap();
        assert!(matches!(family.settled(CHILD).await?, Unlinked(..)));
        family.roll_back(&before).await.unwrap();
        assert_eq!(family.settled(CHILD).await?, Insecure);
        Ok(())
    });
}

#[test]
fn exported_family_validates_after_its_import() {
    run(async {
        let family = Family::start(&[CHILD, GRANDCHILD]).await?;
        let (child, grandchild) = (family.zone(CHILD).await, family.zone(GRANDCHILD).await);
        let own = [
            upsert("far.a.example.org.", "NS", &["ns.example.net."]),
            upsert("far.a.example.org.", "DS", &[DEAD_DS]),
        ];
        family.change(&child, &own).await.unwrap();
        let files = [family.export(&child).await?, family.export(&grandchild).await?];
        assert!(files[0].contains("\n; managed: b.a.example.org.  IN DS "), "{}", files[0]);
        for zone in [grandchild, child] {
            family.delete(&zone).await.unwrap();
            family.settle().await?;
        }
        for file in files {
            assert!(family.import(&file, PROJECTS[0]).await?);
        }
        for (zone, verdict) in [(CHILD, Insecure), (GRANDCHILD, Secure)] {
            family.switch(&family.zone(zone).await, true).await.unwrap();
            assert_eq!(family.settled(GRANDCHILD).await?, verdict);
        }
        assert_eq!(family.world().resolve("far.a.example.org.", RecordType::DS).await?.len(), 1);
        Ok(())
    });
}

#[test]
fn moved_parent_hands_its_delegations_to_the_owner() {
    run(async {
        let family = Family::start(&[CHILD]).await?;
        family.move_pool(&family.zone(TOP).await).await.unwrap();
        assert_eq!(family.rolled(CHILD).await?, "ds_added");
        family.replace_ds(TOP, CHILD).await;
        assert_eq!(family.settled(CHILD).await?, Secure);

        family.delete(&family.zone(CHILD).await).await.unwrap();
        family.settle().await?;
        family.create(CHILD, PROJECTS[0]).await.unwrap();
        assert!(matches!(family.settled(CHILD).await?, Unlinked(..)));
        assert!(family.warnings(CHILD).await.contains("match none of its keys"));
        family.change(&family.zone(TOP).await, &[delete(CHILD, "DS")]).await.unwrap();
        assert_eq!(family.settled(CHILD).await?, Insecure);
        assert_eq!(family.warnings(CHILD).await, "[]");
        Ok(())
    });
}

#[test]
fn parent_delegates_the_children_in_its_new_pool() {
    run(async {
        let family = Family::start(&[]).await?;
        family.move_pool(&family.zone(TOP).await).await.unwrap();
        family.create(CHILD, PROJECTS[0]).await.unwrap();
        family.switch(&family.zone(CHILD).await, true).await.unwrap();
        assert!(matches!(family.settled(CHILD).await?, Unlinked(..)));
        assert!(family.warnings(CHILD).await.contains("has no NS records for this zone"));
        family.move_pool(&family.zone(TOP).await).await.unwrap();
        assert_eq!(family.settled(CHILD).await?, Secure);
        Ok(())
    });
}

#[test]
fn rollover_ignores_ds_records_below_a_zone_cut() {
    run(async {
        let family = Family::start(&[CHILD, GRANDCHILD]).await?;
        family.move_pool(&family.zone(CHILD).await).await.unwrap();
        assert_eq!(family.rolled(GRANDCHILD).await?, "ds_added");
        assert_eq!(family.validate(GRANDCHILD).await, Secure);

        family.delete(&family.zone(CHILD).await).await.unwrap();
        assert!(matches!(family.settled(GRANDCHILD).await?, Unlinked(..)));
        assert!(family.warnings(GRANDCHILD).await.contains("delegates a.example.org. to a zone"));
        family.change(&family.zone(TOP).await, &[delete(CHILD, "NS")]).await.unwrap();
        assert!(matches!(family.settled(GRANDCHILD).await?, Unlinked(..)));
        assert!(family.warnings(GRANDCHILD).await.contains("has DS records at a.example.org."));
        family.change(&family.zone(TOP).await, &[delete(CHILD, "DS")]).await.unwrap();
        assert_eq!(family.settled(GRANDCHILD).await?, Secure);
        Ok(())
    });
}

#[test]
fn delegation_follows_a_child_through_projects() {
    run(async {
        let family = Family::start(&[CHILD]).await?;
        family.transfer(&family.zone(CHILD).await).await.unwrap();
        assert_eq!(family.rolled(CHILD).await?, "");
        family.move_pool(&family.zone(CHILD).await).await.unwrap();
        assert_eq!(family.settled(CHILD).await?, Secure);

        for moved in [CHILD, TOP] {
            family
                .change(&family.zone(TOP).await, &[delete(CHILD, "NS"), delete(CHILD, "DS")])
                .await
                .unwrap();
            family.move_pool(&family.zone(moved).await).await.unwrap();
            assert!(matches!(family.settled(CHILD).await?, Unlinked(..)), "the zones are in two projects");
            family.transfer(&family.zone(moved).await).await.unwrap();
            assert_eq!(family.settled(CHILD).await?, Secure);
            family.transfer(&family.zone(moved).await).await.unwrap();
            family.move_pool(&family.zone(moved).await).await.unwrap();
        }
        Ok(())
    });
}

#[test]
fn undone_replacement_restores_the_ds_records_of_another_projects_child() {
    for is_rollback in [false, true] {
        run(async {
            let family = Family::start(&[CHILD]).await?;
            family.transfer(&family.zone(CHILD).await).await.unwrap();
            assert_eq!(family.settled(CHILD).await?, Secure);
            let top = family.zone(TOP).await;
            family.change(&top, &[upsert(CHILD, "NS", &["ns.mistyped.example."])]).await.unwrap();
            family.settle().await?;
            assert_eq!(family.recordsets(&top).await?.len(), 1, "the DS recordset is gone");
            if is_rollback {
                family.roll_back(&top).await.unwrap();
            } else {
                let plan = family.owner(&top).post("/plans", json!({"undo": {}})).await;
                family.owner(&top).post("/changesets", &plan["changeset"]).await.is(202);
            }
            assert_eq!(family.settled(CHILD).await?, Secure);
            let restored = family.recordsets(&top).await?;
            assert!(restored.len() == 2 && restored.iter().all(|set| set.managed), "{restored:?}");
            Ok(())
        });
    }
}

#[test]
fn child_of_a_zone_that_is_being_deleted_passes_to_the_grandparent() {
    run(async {
        let family = Family::start(&[CHILD]).await?;
        // The deletion waits for a name server that does not exist.
        family.sql("UPDATE pool_nameservers SET host = 'absent.world'").await?;
        family.sql("UPDATE pools SET version = version + 1").await?;
        family.delete(&family.zone(CHILD).await).await.unwrap();
        family.create(GRANDCHILD, PROJECTS[0]).await.unwrap();
        family.world().advance(Duration::from_secs(1)).await;
        assert_eq!(family.zones().await.len(), 3);
        family.sql("UPDATE pool_nameservers SET host = 'mdns.world'").await?;
        family.sql("UPDATE pools SET version = version + 1").await?;
        assert_eq!(family.settled(GRANDCHILD).await?, Insecure);
        Ok(())
    });
}

#[test]
fn managed_records_replace_what_the_owner_deletes() {
    run(async {
        let family = Family::start(&[]).await?;
        let top = family.zone(TOP).await;
        for (kind, data, warning) in
            [("DS", DEAD_DS, "match none of its keys"), ("CNAME", "example.net.", "CNAME")]
        {
            let name = format!("{}.{TOP}", kind.to_lowercase());
            family.change(&top, &[upsert(&name, kind, &[data])]).await.unwrap();
            family.create(&name, PROJECTS[0]).await.unwrap();
            family.switch(&family.zone(&name).await, true).await.unwrap();
            assert!(matches!(family.settled(&name).await?, Unlinked(..)));
            assert!(family.warnings(&name).await.contains(warning));
            family.change(&top, &[delete(&name, kind)]).await.unwrap();
            assert_eq!(family.settled(&name).await?, Secure);
            assert_eq!(family.warnings(&name).await, "[]");
        }
        Ok(())
    });
}

#[test]
fn managed_ds_follows_changes_of_the_owners_ns_records() {
    run(async {
        let family = Family::start(&[]).await?;
        let top = family.zone(TOP).await;
        family.change(&top, &[upsert(CHILD, "NS", &[SERVERS[0]])]).await.unwrap();
        family.create(CHILD, PROJECTS[0]).await.unwrap();
        family.switch(&family.zone(CHILD).await, true).await.unwrap();
        assert_eq!(family.settled(CHILD).await?, Secure);
        for (server, verdict) in [("ns.example.net.", Insecure), (SERVERS[0], Secure)] {
            family.change(&top, &[upsert(CHILD, "NS", &[server])]).await.unwrap();
            assert_eq!(family.settled(CHILD).await?, verdict);
            assert_eq!(family.warnings(CHILD).await.contains("name other servers"), verdict == Insecure);
        }
        Ok(())
    });
}

/// Release 0.2.0 left such a delegation behind when it moved a parent.
#[test]
fn next_step_hands_over_a_delegation_that_nothing_maintains() {
    run(async {
        let mut family = Family::start(&[CHILD]).await?;
        family.move_pool(&family.zone(TOP).await).await.unwrap();
        family.settle().await?;
        assert_eq!(family.sql("UPDATE recordsets SET managed = 1 WHERE managed = 0").await?, 2);
        family.restart(async |world| world.crash_for(Duration::from_secs(8 * 86_400)).await).await?;
        assert_eq!(family.settled(CHILD).await?, Secure);
        family.change(&family.zone(TOP).await, &[delete(CHILD, "DS")]).await.unwrap();
        assert_eq!(family.settled(CHILD).await?, Insecure);
        Ok(())
    });
}

#[test]
fn rollover_waits_for_the_owner_of_a_closer_zone_in_another_pool() {
    run(async {
        let (middle, name) = ("a.example.org.", "b.a.example.org.");
        let family = Family::start(&[middle, name]).await?;
        family.move_pool(&family.zone(middle).await).await.unwrap();
        family.settle().await?;
        // Without this cut, the top zone's delegation of the child looks as if resolvers used it.
        let cut = [delete(middle, "DS"), delete(middle, "NS")];
        family.change(&family.zone(TOP).await, &cut).await.unwrap();
        let child = family.zone(name).await;
        family.roll_over(&child).await.unwrap();
        family.settle().await?;
        assert_eq!(family.status(&child).await.unwrap()["next_step"]["waits_for"], "ds_added");
        Ok(())
    });
}

#[test]
fn delegation_waits_until_a_dname_is_gone() {
    run(async {
        for (dname, child) in [(CHILD, CHILD), (CHILD, GRANDCHILD), (TOP, CHILD)] {
            let family = Family::start(&[]).await?;
            let top = family.zone(TOP).await;
            family.change(&top, &[upsert(dname, "DNAME", &["example.net."])]).await.unwrap();
            family.create(child, PROJECTS[0]).await.unwrap();
            family.switch(&family.zone(child).await, true).await.unwrap();
            family.settle().await?;
            assert!(family.recordsets(&top).await?.iter().all(|set| !set.managed), "{dname} {child}");
            assert!(family.warnings(child).await.contains("DNAME"), "{dname} {child}");
            family.change(&top, &[delete(dname, "DNAME")]).await.unwrap();
            assert_eq!(family.settled(child).await?, Secure, "{dname} {child}");
            let refused =
                family.change(&top, &[upsert(dname, "DNAME", &["example.net."])]).await.unwrap_err();
            assert!(refused.to_string().contains("invalid_recordset_location"), "{refused}");
        }
        Ok(())
    });
}

#[test]
fn owner_declares_a_delegation_that_was_added() {
    for is_changeset in [false, true] {
        run(async {
            let family = Family::start(&[CHILD]).await?;
            let top = family.zone(TOP).await;
            let delegation = async || {
                let sets = family.recordsets(&top).await.unwrap();
                sets.into_iter().find(|set| set.kind.to_string() == "NS").unwrap()
            };
            let [owner, guest] =
                [PROJECTS[0], PROJECTS[1]].map(|id| family.world().api().clone().member_of(id));
            let zone = format!("/v2/zones/{}", top.id);
            let mut body = json!({"name": CHILD, "type": "NS", "records": delegation().await.records});
            let mut path = format!("{zone}/recordsets");
            if is_changeset {
                body["op"] = json!("create");
                body = json!({"changes": [body]});
                path = format!("{zone}/changesets");
            }
            owner.post(&format!("{zone}/shares"), json!({"target_project_id": PROJECTS[1]})).await.succeeds();
            guest.post(&path, &body).await.is(409);
            owner.post(&path, &body).await.succeeds();
            owner.post(&path, &body).await.is(409);
            assert_eq!(family.settled(CHILD).await?, Secure);
            assert!(!delegation().await.managed);

            owner.delete(&format!("{zone}/recordsets/{}", delegation().await.id)).await.is(202);
            assert_eq!(family.settled(CHILD).await?, Secure);
            assert!(delegation().await.managed);
            Ok(())
        });
    }
}
