//! What owners, administrators and operators do to the zones. A new operation needs a variant, a weight and an arm.

use std::path::{Path, PathBuf};
use std::time::Duration;

use ordain::testing::Failure;
use ordain_store::{Mode, backup_sqlite};
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use rusqlite::{Connection, MAIN_DB};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::aliases::TARGETS;
use super::{Model, NAMES};
use crate::dnssec::family::{Hosted, TOP, is_below, parent_of};
use crate::support::client::{Client as _, Scope as _};

const SECOND: Duration = Duration::from_secs(1);
const DAY: Duration = Duration::from_secs(86_400);

#[derive(Debug, Clone, Copy)]
pub(super) enum Operation {
    CreateZone,
    DeleteZone,
    AbandonZone,
    UndeleteZone,
    ChangeRecordset,
    WriteWithRules,
    ChangeSet,
    DynamicUpdate,
    ApplyFile,
    PowerdnsPatch,
    ChangeAlias,
    MoveTarget,
    Rollback,
    ExportAndImport,
    Share,
    Transfer,
    MovePool,
    Switch,
    RollOver,
    ExtraKeys,
    ExtraNs,
    SoaTimers,
    Backup,
    Restore,
    Outage,
    ClockJump,
    Check,
    FollowAdvice,
}

/// Each operation with its weight.
pub(super) const OPERATIONS: &[(Operation, u32)] = &[
    (Operation::CreateZone, 10),
    (Operation::DeleteZone, 6),
    (Operation::AbandonZone, 1),
    (Operation::UndeleteZone, 5),
    (Operation::ChangeRecordset, 7),
    (Operation::WriteWithRules, 7),
    (Operation::ChangeSet, 7),
    (Operation::DynamicUpdate, 5),
    (Operation::ApplyFile, 7),
    (Operation::PowerdnsPatch, 7),
    (Operation::ChangeAlias, 10),
    (Operation::MoveTarget, 4),
    (Operation::Rollback, 10),
    (Operation::ExportAndImport, 3),
    (Operation::Share, 2),
    (Operation::Transfer, 5),
    (Operation::MovePool, 7),
    (Operation::Switch, 12),
    (Operation::RollOver, 8),
    (Operation::ExtraKeys, 3),
    (Operation::ExtraNs, 7),
    (Operation::SoaTimers, 4),
    (Operation::Backup, 2),
    (Operation::Restore, 2),
    (Operation::Outage, 2),
    (Operation::ClockJump, 2),
    (Operation::Check, 5),
    (Operation::FollowAdvice, 2),
];

impl Model {
    /// Returns false if the operation was refused. The top zone is never deleted or switched off.
    pub(super) async fn apply(&mut self, operation: Operation, zone: &Hosted) -> Result<bool, Failure> {
        let family = &self.family;
        let response = match operation {
            Operation::DeleteZone | Operation::AbandonZone | Operation::ExportAndImport
                if zone.name == TOP =>
            {
                return Ok(false);
            }
            Operation::CreateZone => return Ok(self.create_zone().await),
            Operation::DeleteZone => family.delete(zone).await,
            Operation::AbandonZone => {
                let path = format!("/v2/zones/{}/tasks/abandon", zone.id);
                family.admin().post_empty(&path).await.outcome()
            }
            Operation::UndeleteZone => return Ok(self.undelete_zone().await),
            Operation::ChangeRecordset => return self.change_recordset(zone).await,
            Operation::WriteWithRules => return self.write_with_rules(zone).await,
            Operation::ChangeSet => return self.change_set(zone).await,
            Operation::DynamicUpdate => return self.dynamic_update(zone).await,
            Operation::ApplyFile => return Box::pin(self.apply_file(zone)).await,
            Operation::PowerdnsPatch => return Box::pin(self.powerdns_patch(zone)).await,
            Operation::ChangeAlias => return self.change_alias(zone).await,
            Operation::MoveTarget => {
                let target = *TARGETS.choose(&mut self.rng).unwrap();
                return self.move_target(target).map(|()| true);
            }
            Operation::Rollback => return self.roll_back(zone).await,
            Operation::ExportAndImport => return self.export_and_import(zone).await,
            Operation::Share => {
                let share = json!({"target_project_id": zone.other_project()});
                family.owner(zone).post("/shares", share).await.outcome()
            }
            Operation::Transfer => {
                let done = family.transfer(zone).await;
                if done.is_ok() {
                    self.apexes.entry(zone.id.clone()).or_default().extra.clear();
                }
                done
            }
            Operation::MovePool => family.move_pool(zone).await,
            Operation::Switch => self.switch(zone).await,
            Operation::RollOver => {
                let body = if self.rng.random_ratio(1, 4) { json!({"role": "zsk"}) } else { json!({}) };
                family.owner(zone).post("/dnssec/rollover", &body).await.outcome()
            }
            Operation::ExtraKeys => {
                let keys = Vec::from_iter(
                    self.rng.random::<bool>().then(|| format!("256 3 13 {}==", "A".repeat(86))),
                );
                self.log.push(format!("  {}", keys.len()));
                let options = json!({"enabled": true, "extra_dnskeys": keys});
                family.owner(zone).put("/dnssec", options).await.outcome()
            }
            Operation::ExtraNs => return Ok(self.set_extra_ns(zone).await),
            Operation::SoaTimers => return Ok(self.set_timers(zone).await),
            Operation::Backup => return self.back_up().await.map(|()| true),
            Operation::Restore => return self.restore().await.map(|()| true),
            Operation::Outage => {
                let outage = *[SECOND, DAY, 6 * DAY].choose(&mut self.rng).unwrap();
                self.log.push(format!("  {outage:?}"));
                return self.family.restart(async |world| world.crash_for(outage).await).await.map(|()| true);
            }
            Operation::ClockJump => return self.jump_clock(zone).await.map(|()| true),
            Operation::Check => return self.check().await.map(|()| true),
            Operation::FollowAdvice => return self.follow_advice().await.map(|()| true),
        };
        Ok(response.is_ok())
    }

    async fn create_zone(&mut self) -> bool {
        let zones = self.family.zones().await;
        let free: Vec<&str> =
            NAMES.into_iter().filter(|name| zones.iter().all(|zone| zone.name != *name)).collect();
        let Some(name) = free.choose(&mut self.rng) else { return false };
        self.log.push(format!("  {name}"));
        self.family.create(name, &parent_of(&zones, name).unwrap().project).await.is_ok()
    }

    /// Undeletes a zone that was listed before and whose name is free, or whose deletion is pending.
    async fn undelete_zone(&mut self) -> bool {
        let zones = self.family.zones().await;
        let is_free = |old: &&Hosted| zones.iter().all(|zone| zone.name != old.name);
        let gone: Vec<&Hosted> = self.history.iter().filter(is_free).collect();
        let Some(zone) = gone.choose(&mut self.rng).copied().or_else(|| zones.last()) else { return false };
        self.log.push(format!("  {}", zone.name));
        self.family.admin().in_zone(&zone.id).post_empty("/tasks/undelete").await.outcome().is_ok()
    }

    async fn switch(&mut self, zone: &Hosted) -> Result<Value, Value> {
        let mut body = json!({"enabled": zone.name == TOP || self.rng.random_ratio(2, 3)});
        for (option, values) in [
            ("denial", ["nsec", "nsec3"]),
            ("algorithm", ["ecdsap256sha256", "ed25519"]),
            ("key_scheme", ["single", "split"]),
        ] {
            if self.rng.random_ratio(1, 3) {
                body[option] = json!(values.choose(&mut self.rng));
            }
        }
        self.log.push(format!("  {body}"));
        self.family.owner(zone).put("/dnssec", &body).await.outcome()
    }

    async fn roll_back(&mut self, zone: &Hosted) -> Result<bool, Failure> {
        self.recordsets(zone).await?;
        let steps: Vec<usize> =
            (0..self.history.len()).filter(|at| self.history[*at].id == zone.id).collect();
        let serial = self.history[*steps.choose(&mut self.rng).unwrap()].serial;
        let mut target = zone.clone();
        target.serial = serial;
        let Ok(done) = self.family.roll_back(&target).await else { return Ok(false) };
        for change in done["changes"].as_array().unwrap() {
            let set = &change["recordset"];
            self.log
                .push(format!("  {} {} {} {}", change["result"], set["name"], set["type"], set["records"]));
        }
        self.check_own_ds(zone).await.map(|()| true)
    }

    /// Exports a zone and those below it, deletes them, and imports and signs them again.
    async fn export_and_import(&mut self, top: &Hosted) -> Result<bool, Failure> {
        self.family.settle().await?;
        let mut zones = self.family.zones().await;
        zones.retain(|zone| zone.id == top.id || is_below(&zone.name, &top.name));
        let mut files = Vec::new();
        for zone in &zones {
            self.recordsets(zone).await?;
            files.push(self.family.export(zone).await?);
        }
        for zone in zones.iter().rev() {
            self.family.delete(zone).await.map_err(|why| format!("{} is not deleted: {why}", zone.name))?;
            let is_gone = async || Ok(self.family.zones().await.iter().all(|other| other.id != zone.id));
            self.family.world().until("a deletion", is_gone).await?;
        }
        let project = parent_of(&self.family.zones().await, &top.name).unwrap().project.clone();
        for (zone, file) in zones.iter().zip(files) {
            if !self.family.import(&file, &project).await? {
                return Err(format!("an exported file is not imported:\n{file}").into());
            }
            let imported = self.family.zone(&zone.name).await;
            self.check_own_ds(&imported).await?;
            if self.rng.random_ratio(3, 4) {
                let is_signed = self.family.switch(&imported, true).await.is_ok();
                self.log.push(format!("  {} signed: {is_signed}", zone.name));
            }
        }
        Ok(!zones.is_empty())
    }

    async fn database(&self) -> Result<PathBuf, Failure> {
        let mut tx = self.family.world().store().begin(Mode::Read).await?;
        let sql = "SELECT file FROM pragma_database_list WHERE name = 'main'";
        let file = tx.query(sql.into(), Vec::new()).await?[0].text("file")?;
        tx.rollback().await;
        Ok(file.into())
    }

    async fn back_up(&mut self) -> Result<(), Failure> {
        let file = self.folder.path().join(self.backups.len().to_string());
        backup_sqlite(&self.database().await?, &file)?;
        self.backups.push(file);
        self.saved_apexes = self.apexes.clone();
        Ok(())
    }

    /// Restores the newest backup while the services are down, and then corrects the registrar as the manual says.
    async fn restore(&mut self) -> Result<(), Failure> {
        let (database, backup) = (self.database().await?, self.backups.last().unwrap());
        let restore = async |backup: &Path| {
            sleep(SECOND).await;
            Connection::open(&database)?.restore(MAIN_DB, backup, None::<fn(_)>)
        };
        self.family
            .restart(async |world| {
                let (world, restored) = tokio::join!(world.crash_for(2 * SECOND), restore(backup));
                restored?;
                world
            })
            .await?;
        self.apexes = self.saved_apexes.clone();
        self.family.register().await;
        Ok(())
    }

    /// Runs the services under a wrong clock for a while, with a change, and then under the right one.
    async fn jump_clock(&mut self, zone: &Hosted) -> Result<(), Failure> {
        let (now, days) = (self.family.now(), *[-20_i32, -2, 2, 400].choose(&mut self.rng).unwrap());
        let offset = DAY * days.unsigned_abs();
        let wrong = if days < 0 { now.minus(offset) } else { now.plus(offset) };
        self.log.push(format!("  {days} days"));
        self.family.restart(async |world| world.crash_and_set_clock(wrong).await).await?;
        self.change_set(zone).await?;
        sleep(30 * SECOND).await;
        let now = self.family.now();
        self.family.restart(async |world| world.crash_and_set_clock(now).await).await
    }
}
