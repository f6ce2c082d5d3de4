//! Tests of the local copy: what a name server answers from it, and how it gives way to the database.

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use ordain_domain::dns::tsig_key::TsigScope;
use ordain_domain::service::guards::fitness::{Permissions, Reason};
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::local_copy::damage_finding;
use ordain_store::Vault;
use ordain_store::repo::admin::deployment;
use ordain_store::repo::{recovery, refreshes};
use tempfile::TempDir;
use tokio::sync::watch;

use super::transfers::{SECRET, signed_query};
use super::*;
use crate::actors::mdns::local_copy::{CopyError, FILE_NAME, Writer};
use crate::actors::reconcile::Next;
use crate::actors::unconfirmed::Unconfirmed;

mod export;
mod unrecovered;

const DEPLOYMENT: &str = "one";

/// A database, and the state folder of one host.
struct Site {
    fx: Fixture,
    folder: TempDir,
    settings: Settings,
}

struct Process {
    mdns: MdnsService,
    copy: Arc<LocalCopy>,
    writer: Writer,
    permissions: watch::Sender<Permissions>,
}

impl Site {
    async fn new() -> Self {
        let mut fx = Fixture::new().await;
        fx.store = fx.store.with_vault(Vault::new([(String::from("key"), [7; 32])]));
        fx.store.transact(|tx| Box::pin(deployment::set_id(tx, DEPLOYMENT))).await.unwrap();
        Self { fx, folder: tempfile::tempdir().unwrap(), settings: Settings::default() }
    }

    fn file(&self) -> PathBuf {
        self.folder.path().join(FILE_NAME)
    }

    async fn run(&self, sql: &'static str) {
        self.fx.store.transact(|tx| Box::pin(tx.run(sql, Vec::new()))).await.unwrap();
    }

    fn process(&self, served: &str) -> Process {
        let permissions = watch::Sender::default();
        let store = self.fx.store.clone().with_permissions(permissions.subscribe()).for_dns();
        let place = Place { folder: self.folder.path().to_owned(), served: Some(served.to_owned()) };
        let mdns = MdnsService::with_copy(
            &self.settings,
            store,
            self.fx.clock,
            (None, None),
            Some(place),
            Unconfirmed::default(),
        );
        let copy = mdns.copy.clone().unwrap();
        Process { writer: Writer::new(Arc::clone(&copy), Duration::ZERO), mdns, copy, permissions }
    }

    async fn start(&self) -> Process {
        let mut process = self.process(DEPLOYMENT);
        process.follow().await;
        process
    }

    async fn start_without_database(&self) -> Process {
        let process = self.process(DEPLOYMENT);
        process.lose_database();
        assert_eq!(process.copy.begin().await, Ok(true));
        process
    }
}

impl Process {
    fn lose_database(&self) {
        self.permissions.send_replace(Permissions::decide([Reason::NoDatabase], false));
    }

    /// Brings memory and the copy up to date with the database.
    async fn follow(&mut self) {
        self.permissions.send_replace(Permissions::default());
        self.mdns.load().await.unwrap();
        while self.writer.pass().await == Next::AtOnce {}
    }

    async fn addresses(&self, name: &str) -> String {
        addresses(&self.mdns, name).await
    }

    async fn transfer(&self, zone: &str) -> Vec<String> {
        let messages = send_query(&self.mdns, zone, HickoryType::AXFR, TransportProtocol::Tcp).await;
        let mut records =
            Vec::from_iter(messages.iter().flat_map(|one| &one.answers).map(ToString::to_string));
        records.sort();
        records
    }

    fn problems(&self) -> Vec<Check> {
        self.writer.findings().iter().map(|finding| finding.check).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn start_without_the_database_answers_as_before() {
    for answer_queries in [true, false] {
        let mut site = Site::new().await;
        site.settings.mdns.answer_queries = answer_queries;
        site.fx.create("example.org.", 1500).await;
        site.fx.create("Kid.example.org.", 2).await;
        let first = site.start().await;
        let before = [first.transfer("example.org.").await, first.transfer("kid.example.org.").await];
        assert_eq!(before.each_ref().map(Vec::len), [1502, 4]);
        assert_eq!(site.file().metadata().unwrap().permissions().mode() & 0o777, 0o600);

        for is_listed in [false, true] {
            let second = site.start_without_database().await;
            if is_listed {
                second.copy.list_all().await.unwrap();
            }
            assert_eq!(
                [second.transfer("example.org.").await, second.transfer("kid.example.org.").await],
                before
            );
            assert_eq!(second.addresses("example.com.").await, "Refused");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn last_changes_reach_the_copy_after_the_database_has_gone() {
    let site = Site::new().await;
    let changed = site.fx.create("example.org.", 1).await;
    let deleted = site.fx.create("example.com.", 1).await;
    let mut first = site.start().await;
    let created = site.fx.create("example.net.", 1).await;
    site.fx.change(changed, "w0.example.org.", Some("192.0.2.9")).await;
    site.fx.publish(changed).await;
    site.run("UPDATE zones SET action = 'DELETE' WHERE name = 'example.com.'").await;
    for zone in [changed, deleted, created] {
        nudge(&first.mdns, zone).await;
    }
    first.lose_database();
    first.writer.pass().await;

    let second = site.start_without_database().await;
    assert_eq!(second.addresses("w0.example.org.").await, "192.0.2.9");
    assert_eq!(second.addresses("w0.example.com.").await, "Refused");
    assert_eq!(second.addresses("w0.example.net.").await, "192.0.2.1");
}

#[tokio::test(start_paused = true)]
async fn database_wins_when_it_returns() {
    let site = Site::new().await;
    let changed = site.fx.create("example.org.", 1).await;
    let deleted = site.fx.create("example.com.", 1).await;
    drop(site.start().await);
    site.fx.change(changed, "w0.example.org.", Some("192.0.2.9")).await;
    site.fx.publish(changed).await;
    site.fx.mark_gone(deleted).await;
    site.fx.create("kid.example.org.", 1).await;
    let names = ["w0.example.org.", "w0.example.com.", "w0.kid.example.org."];
    let answers = async |process: &Process| join_all(names.map(|name| process.addresses(name))).await;

    let mut process = site.start_without_database().await;
    process.copy.list_all().await.unwrap();
    assert_eq!(answers(&process).await, ["192.0.2.1", "192.0.2.1", "NXDomain"]);
    process.permissions.send_replace(Permissions::default());
    process.mdns.begin().await.unwrap();
    assert_eq!(answers(&process).await, ["192.0.2.9", "Refused", "192.0.2.1"]);
    process.follow().await;
    assert_eq!(process.problems(), []);
    assert_eq!(answers(&site.start_without_database().await).await, ["192.0.2.9", "Refused", "192.0.2.1"]);
}

#[tokio::test(start_paused = true)]
async fn zones_beyond_the_cache_are_answered_without_a_wait() {
    let mut site = Site::new().await;
    site.settings.mdns.max_memory = 1 << 16;
    for n in 0..30 {
        site.fx.create(&format!("z{n}.example."), 100).await;
    }
    let process = site.start().await;
    assert!(process.mdns.loader.zone_table().len() < 10);
    process.lose_database();
    let started = Instant::now();
    for n in 0..30 {
        assert_eq!(process.addresses(&format!("w7.z{n}.example.")).await, "192.0.2.1");
        assert_eq!(serial(&process.mdns, &format!("z{n}.example.")).await, Some(1));
    }
    assert_eq!(started.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn private_pool_needs_its_key_which_is_sealed() {
    let site = Site::new().await;
    let private = site.fx.pool(PoolId::random(), "corp", "bind9").await;
    let public = site.fx.pool(PoolId::random(), "public", "native").await;
    site.fx.create_in(private, "example.org.", 1).await;
    site.fx.create_in(public, "example.com.", 1).await;
    let (_, by) = site.fx.key("corp", TsigScope::Pool, private.uuid()).await;
    drop(site.start().await);
    assert!(!String::from_utf8_lossy(&std::fs::read(site.file()).unwrap()).contains(SECRET));

    let process = site.start_without_database().await;
    assert_eq!(process.addresses("w0.example.org.").await, "Refused");
    assert_eq!(process.addresses("w0.example.com.").await, "192.0.2.1");
    let signed = signed_query(&process.mdns, &by, HickoryType::AXFR, peer(TransportProtocol::Tcp)).await;
    assert_eq!(signed.unwrap()[0].answers.len(), 3);
}

#[tokio::test(start_paused = true)]
async fn secondary_zone_expires_and_its_parent_denies_nothing() {
    let site = Site::new().await;
    site.fx.create("example.org.", 1).await;
    let id = site.fx.create("kid.example.org.", 1).await;
    site.fx.create("new.example.org.", 1).await;
    site.run("UPDATE zones SET kind = 'SECONDARY' WHERE name <> 'example.org.'").await;
    site.run("UPDATE zones SET transferred_at = created_at, expire = 600 WHERE name = 'kid.example.org.'")
        .await;
    let now = site.fx.clock.now();
    site.fx.store.transact(|tx| Box::pin(refreshes::ask(tx, id, false, now))).await.unwrap();
    drop(site.start().await);

    let mut process = site.start_without_database().await;
    assert_eq!(process.addresses("w0.new.example.org.").await, "ServFail");
    assert_eq!(process.addresses("w0.kid.example.org.").await, "192.0.2.1");
    tokio::time::sleep(Duration::from_secs(601)).await;
    process.writer.pass().await;
    for process in [&process, &site.start_without_database().await] {
        assert_eq!(process.addresses("w0.kid.example.org.").await, "ServFail");
        assert_eq!(process.addresses("w0.example.org.").await, "192.0.2.1");
    }
    process.follow().await;
    assert_eq!(process.addresses("w0.kid.example.org.").await, "192.0.2.1", "the database decides again");
}

type Damage<'a> = &'a dyn Fn(&mut Vec<u8>);

#[tokio::test(start_paused = true)]
async fn damaged_file_gives_no_wrong_answer_and_is_rebuilt() {
    let find =
        |bytes: &[u8], part: &[u8]| bytes.windows(part.len()).position(|window| window == part).unwrap();
    let damages: [(&str, Damage<'_>); 5] = [
        ("truncated", &|bytes| bytes.truncate(bytes.len() / 2)),
        ("no database", &|bytes| bytes.fill(b'x')),
        ("another format", &|bytes| bytes[63] = 99),
        ("another address", &|bytes| {
            let at = find(bytes, &[0, 4, 192, 0, 2, 1]);
            bytes[at + 5] = 2;
        }),
        ("another state", &|bytes| {
            let at = find(bytes, b"\"pools\"");
            bytes[at + 1] = b'P';
        }),
    ];
    for (case, damage) in damages {
        let site = Site::new().await;
        site.fx.create("example.org.", 1).await;
        drop(site.start().await);
        let mut bytes = std::fs::read(site.file()).unwrap();
        damage(&mut bytes);
        std::fs::write(site.file(), bytes).unwrap();

        let mut process = site.process(DEPLOYMENT);
        process.lose_database();
        drop(process.copy.begin().await);
        assert_eq!(process.addresses("w0.example.org.").await, "ServFail", "{case}");
        process.follow().await;
        process.follow().await;
        assert_eq!(process.problems(), [Check::LocalCopy], "{case}");
        assert_eq!(
            site.start_without_database().await.addresses("w0.example.org.").await,
            "192.0.2.1",
            "{case}"
        );
        tokio::time::sleep(Duration::from_secs(600)).await;
        assert_eq!(process.problems(), [], "{case}");
    }
}

#[tokio::test(start_paused = true)]
async fn damaged_zone_is_reported_without_the_database_and_rebuilt_with_it() {
    let site = Site::new().await;
    site.fx.create("example.org.", 1).await;
    site.fx.create("example.com.", 1).await;
    drop(site.start().await);
    let sql = "UPDATE zones SET sets = x'00' WHERE name_key = ?1";
    let damaged = Name::parse("example.org.").unwrap();
    assert_eq!(rusqlite::Connection::open(site.file()).unwrap().execute(sql, [damaged.key()]).unwrap(), 1);

    let mut process = site.start_without_database().await;
    assert_eq!(process.problems(), []);
    assert_eq!(process.addresses("w0.example.org.").await, "ServFail");
    process.writer.pass().await;
    assert_eq!(process.writer.findings(), [damage_finding()]);
    assert!(process.copy.state().unwrap().is_damaged);
    assert_eq!(process.addresses("w0.example.com.").await, "192.0.2.1");

    process.follow().await;
    assert!(!process.copy.state().unwrap().is_damaged);
    assert!(site.file().with_extension("db.former").exists());
    assert_eq!(site.start_without_database().await.addresses("w0.example.org.").await, "192.0.2.1");
}

#[tokio::test(start_paused = true)]
async fn file_of_another_deployment_is_not_served() {
    let site = Site::new().await;
    site.fx.create("example.org.", 1).await;
    assert_eq!(site.process(DEPLOYMENT).copy.begin().await, Ok(false), "there is no file yet");
    drop(site.start().await);
    assert!(matches!(site.process("other").copy.begin().await, Err(CopyError::Invalid(_))));

    let old = std::fs::read(site.file()).unwrap();
    site.fx.store.transact(|tx| Box::pin(deployment::set_id(tx, "other"))).await.unwrap();
    site.process("other").follow().await;
    assert!(std::fs::read(site.file().with_extension("db.former")).unwrap() == old);
}

#[tokio::test(start_paused = true)]
async fn move_to_another_deployment_keeps_the_old_file() {
    let site = Site::new().await;
    site.fx.create("example.org.", 1).await;
    let mut process = site.start().await;
    let old = std::fs::read(site.file()).unwrap();
    site.run("DELETE FROM zones").await;
    site.fx.create("example.net.", 1).await;
    site.fx.store.transact(|tx| Box::pin(deployment::set_id(tx, "other"))).await.unwrap();
    process.follow().await;
    assert!(std::fs::read(site.file().with_extension("db.former")).unwrap() == old);
    assert!(process.copy.state().is_some());
}

#[tokio::test(start_paused = true)]
async fn transfer_is_never_older_than_the_announced_serial() {
    let mut site = Site::new().await;
    site.settings.mdns.answer_queries = false;
    let id = site.fx.create("example.org.", 1).await;
    let process = site.start().await;
    site.fx.change(id, "w0.example.org.", Some("192.0.2.9")).await;
    site.fx.publish(id).await;
    nudge(&process.mdns, id).await;
    process.lose_database();
    assert_eq!(serial(&process.mdns, "example.org.").await, Some(2));
    assert_eq!(process.transfer("example.org.").await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn unwritable_folder_costs_only_the_copy() {
    let site = Site::new().await;
    site.fx.create("example.org.", 1).await;
    std::fs::create_dir(site.file()).unwrap();
    let mut process = site.start().await;
    assert_eq!(process.addresses("w0.example.org.").await, "192.0.2.1");
    assert_eq!((process.problems(), process.copy.state()), (vec![Check::LocalCopy], None));
    std::fs::remove_dir(site.file()).unwrap();
    process.follow().await;
    assert_eq!(process.problems(), []);
    assert!(process.copy.state().is_some());
}

#[tokio::test(start_paused = true)]
async fn zone_that_a_usable_database_lacks_leaves_the_copy() {
    let site = Site::new().await;
    site.fx.create("example.org.", 1).await;
    drop(site.start().await);
    site.run("DELETE FROM zones").await;
    assert_eq!(site.start().await.problems(), []);
    assert_eq!(site.start_without_database().await.addresses("w0.example.org.").await, "Refused");
}

#[tokio::test(start_paused = true)]
async fn zone_that_has_become_primary_does_not_expire() {
    let site = Site::new().await;
    let id = site.fx.create("example.org.", 1).await;
    site.run("UPDATE zones SET kind = 'SECONDARY', transferred_at = created_at, expire = 600").await;
    let now = site.fx.clock.now();
    site.fx.store.transact(|tx| Box::pin(refreshes::ask(tx, id, false, now))).await.unwrap();
    let mut process = site.start().await;
    site.run("UPDATE zones SET kind = 'PRIMARY'").await;
    tokio::time::sleep(Duration::from_secs(601)).await;
    process.follow().await;
    drop(process);
    assert_eq!(site.start_without_database().await.addresses("w0.example.org.").await, "192.0.2.1");
}

#[tokio::test(start_paused = true)]
async fn emptied_database_takes_no_zone_from_the_copy() {
    let site = Site::new().await;
    site.fx.create("example.org.", 1).await;
    let mut process = site.start().await;
    site.run("DELETE FROM zones").await;
    site.run("DELETE FROM deployment").await;
    tokio::time::sleep(Duration::from_secs(7200)).await;
    process.writer.pass().await;
    assert_eq!(site.start_without_database().await.addresses("w0.example.org.").await, "192.0.2.1");
}

#[tokio::test(start_paused = true)]
async fn database_without_the_mark_takes_no_zone_back() {
    for loss in ["DELETE FROM zones", "UPDATE zones SET serial = 1, published_generation = 1"] {
        let site = Site::new().await;
        let id = site.fx.create("example.org.", 1).await;
        site.fx.change(id, "w0.example.org.", Some("192.0.2.9")).await;
        site.fx.publish(id).await;
        let mut process = site.start().await;
        let (mark, _) = site.fx.store.read(|tx| Box::pin(recovery::compare(tx, 0))).await.unwrap().unwrap();
        site.run(loss).await;
        nudge(&process.mdns, id).await;
        for (expected, is_kept) in [(i64::MAX, true), (mark, false)] {
            process.copy.expect_mark(DEPLOYMENT, expected);
            process.follow().await;
            let found = site.start_without_database().await.addresses("w0.example.org.").await;
            assert_eq!(found == "192.0.2.9", is_kept, "{loss}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn sweep_finds_every_difference_across_its_pages() {
    let site = Site::new().await;
    for n in 0..1100 {
        site.fx.create(&format!("z{n}.example."), 0).await;
    }
    drop(site.start().await);
    site.run("UPDATE zones SET action = 'DELETE' WHERE name LIKE '%1.example.'").await;
    site.run("UPDATE zones SET serial = 5 WHERE name LIKE '%2.example.'").await;
    for n in 1100..1200 {
        site.fx.create(&format!("z{n}.example."), 0).await;
    }
    assert_eq!(site.start().await.problems(), []);
    let process = site.start_without_database().await;
    for n in 0..1200 {
        let expected = match n % 10 {
            1 if n < 1100 => None,
            2 if n < 1100 => Some(5),
            _ => Some(1),
        };
        assert_eq!(serial(&process.mdns, &format!("z{n}.example.")).await, expected, "{n}");
    }
}
