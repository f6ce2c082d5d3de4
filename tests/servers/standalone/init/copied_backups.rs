//! The second server keeps the first server's newest backup, and a rebuild fetches it.

use hickory_proto::rr::RecordType;

use super::accidents::status;
use super::{Host, ask};
use crate::support::wait::until_async;

const BACKUP: &str = "db backup data/backups --keep 3 --archive";
const REBUILD: &str = "init --data-dir data --from-second-server";

fn on_second<T: rusqlite::types::FromSql>(second: &Host, query: &str) -> T {
    let database = rusqlite::Connection::open(second.path("data/ordain.db")).unwrap();
    database.query_row(query, [], |row| row.get(0)).unwrap()
}

#[tokio::test]
async fn lost_first_server_is_rebuilt_from_the_second_servers_copy() {
    let [first, second, new] = [(); 3].map(|()| Host::new());
    first.init(0, "--ns ns1.example.org=127.0.0.1");
    second.init(0, &format!("--ns ns2.example.org=127.0.0.1 --secondary-of {}", first.dns));
    let mut ns1 = first.start();
    let mut ns2 = second.start();
    let code = second.read("etc/join-code");
    first.run(0, "pool add-server", &code);
    ns1.terminate();
    ns1.start_again();
    let config = first.read("etc/ordain.toml");
    let answers = format!("{code}{}\n", config.lines().find(|line| line.starts_with("keys")).unwrap());
    assert!(new.run(1, REBUILD, &answers).contains("it has none"));

    first.as_admin("zone create example.org");
    // Random bytes do not shrink, so this backup needs many writes, and two pages.
    let ballast = "CREATE TABLE ballast AS SELECT randomblob(3500000) AS data";
    let database = rusqlite::Connection::open(first.path("data/ordain.db")).unwrap();
    database.execute_batch(ballast).unwrap();
    drop(database);
    let printed = first.run(0, BACKUP, "");
    assert!(printed.contains("sent to the second server"), "{printed}");
    first.as_admin("record set example.org www A 192.0.2.1 --wait");

    ns2.terminate();
    assert!(first.run(0, BACKUP, "").contains("has not reached the second server"));
    ns2.start_again();
    // This backup is not sent, so it must not end the alarm.
    first.run(0, "db backup plain.db", "");
    let abandoned = "INSERT INTO deposit_entries SELECT id, '00000000000000000002 0000009999', 'abandoned', 2 \
                     FROM deposits WHERE id LIKE 'backup-%' RETURNING 1";
    on_second::<i64>(&second, abandoned);
    assert!(first.run(1, "status", "").contains("has not reached the second server"));
    first.run(0, BACKUP, "");
    assert!(!status(&first).contains("has not reached"));
    let pieces = "SELECT COUNT(DISTINCT expires_at) FROM deposit_entries WHERE deposit_id LIKE 'backup-%'";
    assert_eq!(on_second::<i64>(&second, pieces), 1, "the earlier backup remains");
    let plain = "SELECT COUNT(*) FROM deposit_entries WHERE deposit_id LIKE 'backup-%' AND sealed NOT LIKE 'sealed:%'";
    assert_eq!(on_second::<i64>(&second, plain), 0);
    assert_eq!(on_second::<i64>(&second, "SELECT COUNT(*) FROM deposits"), 3);

    first.as_admin("record set example.org late A 192.0.2.2 --wait");
    ns1.kill();
    for (folder, lost) in [("data", "old"), ("etc", "old-etc")] {
        std::fs::rename(first.path(folder), first.path(lost)).unwrap();
    }
    let wrong_key = format!("{code}keys = [\"first:{}=\"]\n", "A".repeat(43));
    assert!(first.run(1, REBUILD, &wrong_key).contains("that secrets key does not open it"));
    assert!(first.run(0, REBUILD, &answers).contains("Fetched the second server's backup of "));
    ns1.start_again();
    for (name, address) in [("www.example.org.", "192.0.2.1"), ("late.example.org.", "192.0.2.2")] {
        until_async(name, async || ask(&ns1, name, RecordType::A).await == [address]).await;
    }

    // The old server's timer must not replace what its successor has sent.
    let head = "SELECT head FROM deposits WHERE id NOT LIKE 'backup%'";
    until_async("the new ledger", async || !on_second::<String>(&second, head).contains("\"incarnation\":0"))
        .await;
    first.run(0, BACKUP, "");
    ns1.kill();
    std::fs::rename(first.path("data"), first.path("new")).unwrap();
    std::fs::rename(first.path("old"), first.path("data")).unwrap();
    assert!(first.run(0, BACKUP, "").contains("it knows a later state"));
}
