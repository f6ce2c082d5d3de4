//! Scheduled backups, archives, and the loss of a server.

use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::process::Command;

use hickory_proto::rr::RecordType;

use super::{Host, ask};
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::server::Server;
use crate::support::wait::until_async;

fn first_server() -> (Host, Server) {
    let host = Host::new();
    host.init(0, "--ns ns1.example.org=127.0.0.1");
    let server = host.start();
    host.as_admin("zone create example.org --wait");
    host.as_admin("zone dnssec enable example.org");
    (host, server)
}

fn names(host: &Host, folder: &str) -> Vec<String> {
    let entries = std::fs::read_dir(host.path(folder)).unwrap();
    let mut found: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    found.sort();
    found
}

fn mode(host: &Host, name: &str) -> u32 {
    host.path(name).metadata().unwrap().permissions().mode() & 0o777
}

fn write(host: &Host, name: &str, text: &str) {
    std::fs::write(host.path(name), text).unwrap();
}

#[test]
fn rotation_deletes_only_its_own_backups_and_only_after_a_success() {
    let (host, mut server) = first_server();
    host.run(0, "db backup kept --keep 2", "");
    let oldest = names(&host, "kept").remove(0);
    assert_eq!((mode(&host, "kept"), mode(&host, &format!("kept/{oldest}"))), (0o700, 0o600));
    let prefix = oldest.rsplit_once('-').unwrap().0;
    let link = format!("{prefix}-20000101T000000.000Z.db");
    std::os::unix::fs::symlink("notes", host.path("kept").join(&link)).unwrap();
    let foreign =
        ["notes", "ordain-other-20000101T000000.000Z.db", &format!("{oldest}.gpg")].map(String::from);
    foreign.iter().for_each(|name| write(&host, &format!("kept/{name}"), "mine"));
    let own = || {
        let all = names(&host, "kept");
        assert!(foreign.iter().chain([&link]).all(|name| all.contains(name)), "{all:?}");
        Vec::from_iter(all.into_iter().filter(|name| !foreign.contains(name) && *name != link))
    };
    host.run(0, "db backup kept", "");
    host.run(0, "db backup kept", "");
    assert_eq!(own().len(), 3);
    host.run(0, "db backup kept --keep 2", "");
    assert!(own().len() == 2 && !own().contains(&oldest));

    // As after the clock went back.
    let future = format!("{prefix}-29990101T000000.000Z.db");
    write(&host, &format!("kept/{future}"), "");
    host.run(0, "db backup kept --keep 1", "");
    let good = own();
    assert!(good.len() == 1 && !good.contains(&future), "{good:?}");

    host.run(2, "db backup kept --keep 0", "");
    write(&host, "etc/pools.yaml", "[");
    assert!(host.run(1, "db backup kept --keep 1 --archive", "").contains("lacks files"));
    let after = own();
    assert!(after.len() == 2 && after.contains(&good[0]), "{after:?}");
    server.kill();
    std::fs::remove_dir_all(host.path("data")).unwrap();
    host.run(1, "db backup kept --keep 1", "");
    assert_eq!(own(), after);
}

#[test]
fn backup_by_root_in_the_data_directory_belongs_to_the_service() {
    const SERVICE: u32 = 65534;
    let host = Host::new();
    if host.path("").metadata().unwrap().uid() != 0 {
        return;
    }
    std::fs::set_permissions(host.path(""), std::fs::Permissions::from_mode(0o755)).unwrap();
    std::fs::create_dir(host.path("data")).unwrap();
    std::os::unix::fs::chown(host.path("data"), Some(SERVICE), Some(SERVICE)).unwrap();
    host.init(0, "--ns ns1.example.org=127.0.0.1");
    for (folder, owner) in [("data/backups", SERVICE), ("outside", 0)] {
        host.run(0, &format!("db backup {folder} --keep 2 --archive"), "");
        for name in [folder.to_owned(), format!("{folder}/{}", names(&host, folder)[0])] {
            assert_eq!(host.path(&name).metadata().unwrap().uid(), owner, "{name}");
        }
    }
    std::os::unix::fs::symlink(host.path("outside"), host.path("data/planted")).unwrap();
    std::os::unix::fs::lchown(host.path("data/planted"), Some(SERVICE), Some(SERVICE)).unwrap();
    host.run(1, "db backup data/planted --keep 2", "");
    assert_eq!(names(&host, "outside").len(), 1);
}

#[test]
fn new_folders_have_their_modes_whatever_the_umask() {
    let host = Host::new();
    let line = format!("umask 077; \"$PROGRAM\" {} --ns ns1.example.org=127.0.0.1", host.init_arguments());
    host.execute(0, Command::new("sh").args(["-c", &line]).env("PROGRAM", program()), "");
    assert_eq!((mode(&host, "etc"), mode(&host, "data")), (0o755, 0o700));
}

#[test]
fn standard_output_gets_only_the_backup() {
    let (host, _server) = first_server();
    let shell = |code, line: &str| {
        host.execute(code, Command::new("sh").args(["-c", line]).env("PROGRAM", program()), "")
    };
    shell(0, "\"$PROGRAM\" db backup - --archive >piped.db");
    assert!(!host.path("-").exists());
    // The drill refuses a file whose size is not a number of pages.
    assert!(host.run(0, "db drill piped.db", "").contains("the backup is usable"));
    assert!(shell(1, "\"$PROGRAM\" db backup - >/dev/full").contains("failed to back up"));
    assert!(host.run(1, "db backup - --keep 3", "").contains("--keep needs a folder"));
}

#[tokio::test]
async fn first_server_is_rebuilt_from_an_archive_and_its_key() {
    let (host, mut server) = first_server();
    until_async("the keys", async || !ask(&server, "example.org.", RecordType::DNSKEY).await.is_empty())
        .await;
    let dnskeys = ask(&server, "example.org.", RecordType::DNSKEY).await;
    write(&host, "policy.yaml", "{}\n");
    let config =
        format!("{}\n[policy]\nfile = {:?}\n", host.read("etc/ordain.toml"), host.path("policy.yaml"));
    write(&host, "etc/ordain.toml", &config);
    write(&host, "etc/ordain.toml~", &config);
    let (pools, old_token) = (host.read("etc/pools.yaml"), host.read("etc/admin.token"));
    write(&host, "old.token", &old_token);
    host.run(0, "db backup archive.db --archive", "");
    host.run(0, "db backup plain.db", "");
    let key = format!("{}\n", config.lines().find(|line| line.starts_with("keys")).unwrap());
    let (start, secret) = key.split_once(':').unwrap();
    let bytes = std::fs::read(host.path("archive.db")).unwrap();
    assert!(!String::from_utf8_lossy(&bytes).contains(&secret[..40]));
    std::fs::write(host.path("cut.db"), &bytes[..bytes.len() - 100]).unwrap();

    server.kill();
    let rebuild = |code, more: &str, key: &str| {
        host.run(code, &format!("init --data-dir data --from-backup {more}"), key)
    };
    host.refuses("replaces no file", || rebuild(1, "archive.db", &key));
    ["etc", "data"].into_iter().for_each(|folder| std::fs::remove_dir_all(host.path(folder)).unwrap());
    let wrong = format!("{start}:{}=\"]\n", "A".repeat(43));
    for (arguments, key, expected) in [
        ("missing.db", key.as_str(), "cannot use the backup"),
        ("plain.db", &key, "without --archive"),
        ("cut.db", &key, "cannot use the backup"),
        ("archive.db --config other/ordain.toml", &key, "pass that as --config"),
        ("archive.db", &wrong, "does not fit the backup"),
        ("archive.db", "\n", "does not fit the backup"),
    ] {
        host.refuses(expected, || rebuild(1, arguments, key));
    }
    std::fs::remove_file(host.path("policy.yaml")).unwrap();
    host.refuses("--outside-files", || rebuild(1, "archive.db", &key));
    let printed = rebuild(0, "archive.db --outside-files", &key);
    assert!(
        printed.contains("name servers: ns1.example.org.\n") && printed.contains("while the old one runs"),
        "{printed}"
    );
    assert!(printed.contains("no ledger has survived") && printed.contains("static token"), "{printed}");
    assert_eq!(names(&host, "etc"), ["admin.token", "ordain.toml", "pools.yaml"]);
    assert_eq!((host.read("etc/ordain.toml"), host.read("etc/pools.yaml")), (config, pools));
    assert_eq!(host.read("policy.yaml"), "{}\n");
    let database = std::fs::read(host.path("data/ordain.db")).unwrap();
    assert!(!String::from_utf8_lossy(&database).contains("CREATE TABLE sqlar"));

    let server = host.start();
    host.as_admin("record set example.org www A 192.0.2.1 --wait");
    assert!(host.run(0, "zone list --token-file old.token", "").contains("example.org."));
    assert_eq!(ask(&server, "example.org.", RecordType::DNSKEY).await, dnskeys);
}

/// Makes an archive, loses the server, and sets it up again.
fn lose_and_rebuild(host: &Host, mut server: Server) {
    host.run(0, "db backup archive.db --archive", "");
    let config = host.read("etc/ordain.toml");
    let key = format!("{}\n", config.lines().find(|line| line.starts_with("keys")).unwrap());
    server.kill();
    drop(server);
    ["etc", "data"].into_iter().for_each(|folder| std::fs::remove_dir_all(host.path(folder)).unwrap());
    host.run(0, "init --data-dir data --from-backup archive.db", &key);
}

#[tokio::test]
async fn server_rebuilt_under_another_host_name_goes_back_to_an_earlier_address() {
    let serves = async |server: &Server, address: &str| {
        until_async(address, async || ask(server, "ns1.example.org.", RecordType::A).await == [address])
            .await;
    };
    let host = Host::new();
    host.init(0, "--ns ns1.example.org=192.0.2.5");
    let mut server = host.start();
    host.as_admin("zone create example.org --wait");
    host.run(0, "pool change-address 192.0.2.5 192.0.2.9", "");
    server.kill();
    server.set("ORDAIN__NODE__HOST", String::from("lost"));
    server.start_again();
    serves(&server, "192.0.2.9").await;

    lose_and_rebuild(&host, server);
    host.run(0, "pool change-address 192.0.2.9 192.0.2.5", "");
    let mut server = host.start();
    serves(&server, "192.0.2.5").await;

    // The archive has the other address, and services of the lost host.
    server.kill();
    assert!(host.run(0, "db restore archive.db", "").contains("keeps its newest definition"));
    let sql = "SELECT COUNT(*) FROM service_statuses WHERE status <> 'STOPPED'";
    let database = rusqlite::Connection::open(host.path("data/ordain.db")).unwrap();
    assert_eq!(database.query_row(sql, [], |row| row.get::<_, i64>(0)).unwrap(), 0);
    let sql = "SELECT records FROM recordsets r, zones z WHERE r.kind = 'A' AND z.published_generation = z.generation";
    let addresses: String = database.query_row(sql, [], |row| row.get(0)).unwrap();
    assert!(addresses.contains("192.0.2.5"), "the older address must never be served: {addresses}");
    drop(database);
    server.start_again();
    serves(&server, "192.0.2.5").await;
}

#[tokio::test]
async fn rebuild_keeps_the_heartbeats_of_the_lost_services_and_marks_them_stopped() {
    let (host, server) = first_server();
    let count = |condition: &str| -> i64 {
        let database = rusqlite::Connection::open(host.path("data/ordain.db")).unwrap();
        let sql = format!("SELECT COUNT(*) FROM service_statuses WHERE {condition}");
        database.query_row(&sql, [], |row| row.get(0)).unwrap()
    };
    until_async("a heartbeat", async || count("status = 'UP'") > 0).await;
    lose_and_rebuild(&host, server);
    assert_eq!(count("status <> 'STOPPED'"), 0);
    assert!(count("status = 'STOPPED'") > 0);
    let status = host.run(2, "status", "");
    assert!(
        status.lines().any(|line| line.starts_with("Last backup: ") && line.ends_with("/archive.db")),
        "{status}"
    );
}

#[test]
fn restore_names_the_remedy_for_an_admin_token_that_the_backup_lacks() {
    let (host, server) = first_server();
    lose_and_rebuild(&host, server);
    host.run(0, "db backup later.db", "");
    assert!(!host.run(0, "db restore later.db", "").contains("admin.token"));
    let text = host.run(0, "db restore archive.db", "");
    let warning = text.lines().find(|line| line.starts_with("warning: the backup lacks the token")).unwrap();
    let remedy = warning.split('`').find(|part| part.starts_with("ordain token create")).unwrap();
    let line = remedy.replacen("ordain", "\"$PROGRAM\"", 1);
    host.execute(0, Command::new("sh").args(["-c", &line]).env("PROGRAM", program()), "");
    let _server = host.start();
    assert!(host.as_admin("zone list").contains("example.org."));
}

#[tokio::test]
async fn rebuilt_second_server_replaces_the_lost_one() {
    let ((first, mut ns1), second, moved) = (first_server(), Host::new(), Host::new());
    let arguments = format!("--ns ns2.example.org=127.0.0.1 --secondary-of {}", first.dns);
    // The first join, a new host at the same address, and one at another.
    for (host, refusal) in
        [(&second, None), (&second, Some("another token")), (&moved, Some("another certificate"))]
    {
        host.init(0, &arguments);
        let (mut ns2, code) = (host.start(), host.read("etc/join-code"));
        if let Some(refusal) = refusal {
            assert!(first.run(1, "pool add-server", &code).contains(refusal));
        }
        first.run(0, "pool add-server --replace", &code);
        let pools = first.read("etc/pools.yaml");
        first.run(0, "pool add-server --replace", &code);
        assert_eq!(first.read("etc/pools.yaml"), pools);
        for (part, count) in
            [("type: designate", 1), ("ns_addresses_", 2), ("    - { host:", 2), ("hostname:", 2)]
        {
            assert_eq!(pools.matches(part).count(), count, "{part}: {pools}");
        }
        ns1.kill();
        ns1.start_again();
        until_async("the zone", async || !ask(&ns2, "example.org.", RecordType::DNSKEY).await.is_empty())
            .await;
        for host in [&first, host] {
            assert!(host.run(1, "pool change-address 127.0.0.1 127.0.0.2", "").contains("--replace"));
            let files = || (host.read("etc/ordain.toml"), host.read("etc/pools.yaml"));
            let (before, text) = (files(), host.run(1, "pool change-address 127.0.0.2 127.0.0.1", ""));
            assert!(text.contains("the first server's new address") && files() == before, "{text}");
        }
        ns2.kill();
        ["etc", "data"].into_iter().for_each(|folder| std::fs::remove_dir_all(host.path(folder)).unwrap());
    }
}

#[tokio::test]
async fn lost_zone_of_a_former_master_is_removed_from_the_second_server() {
    let (first, second) = (Host::new(), Host::new());
    first.init(0, "--ns ns1.example.org=127.0.0.1");
    second.init(0, &format!("--ns ns2.example.org=127.0.0.1 --secondary-of {}", first.dns));
    let ns2 = second.start();
    first.run(0, "pool add-server", &second.read("etc/join-code"));
    let mut ns1 = first.start();
    first.as_admin("zone create example.org --wait");
    ns1.kill();
    rusqlite::Connection::open(first.path("data/ordain.db"))
        .unwrap()
        .execute_batch("PRAGMA foreign_keys = ON; DELETE FROM zones WHERE name = 'example.org.'")
        .unwrap();

    let (old, new) = (format!("port: {} ", first.dns.port()), format!("port: {} ", free_port().port()));
    write(&first, "etc/pools.yaml", &first.read("etc/pools.yaml").replace(&old, &new));
    first.run(0, "pool update", "");
    let text = first.run(0, "pool verify --remove-unknown", "");
    assert!(text.contains("has example.org., which the database lacks; removed"), "{text}");
    until_async("the removal", async || ask(&ns2, "example.org.", RecordType::SOA).await.is_empty()).await;
}

#[test]
fn address_changes_in_both_files_or_in_none() {
    let host = Host::new();
    host.init(0, "--ns ns1.example.org=192.0.2.5,192.0.2.53");
    let change = |code, addresses: &str| host.run(code, &format!("pool change-address {addresses}"), "");
    host.refuses("one IP version", || change(1, "192.0.2.5 2001:db8::5"));
    host.refuses("neither", || change(1, "192.0.2.6 192.0.2.7"));
    host.refuses("does not have 192.0.2.7", || change(1, "127.0.0.1 192.0.2.7"));
    for _ in 0..2 {
        assert!(change(0, "192.0.2.5 192.0.2.9").contains("Make a new backup"));
        assert!(host.read("etc/pools.yaml").contains("\"ns1.example.org. 192.0.2.9 192.0.2.53\""));
        assert_eq!(host.read("etc/ordain.toml").matches("\"192.0.2.9/32\", \"192.0.2.53/32\"").count(), 2);
    }
}

#[test]
fn invalid_configuration_is_located_but_not_quoted() {
    let host = Host::new();
    std::fs::create_dir(host.path("etc")).unwrap();
    write(&host, "etc/ordain.toml", "[secrets]\nkeys = hush\n");
    for command in ["pool change-address 127.0.0.1 127.0.0.2", "pool add-server"] {
        let text = host.run(1, command, "");
        assert!(text.contains("ordain.toml") && text.contains("line 2") && !text.contains("hush"), "{text}");
    }
}

#[test]
fn transfer_key_belongs_to_one_zone() {
    let (host, mut server) = first_server();
    server.kill();
    server.set("ORDAIN__WORKER__XFR__ALLOW_MASTERS", "127.0.0.1".into());
    server.start_again();
    let fails = |arguments: &str| {
        host.run(1, &format!("zone transfer-key {arguments} --token-file etc/admin.token"), "")
    };
    let key = host.as_admin("zone transfer-key create example.org xfr");
    assert!(key.starts_with("key \"xfr\" {\n\talgorithm hmac-sha256;\n\tsecret \""), "{key}");
    assert!(fails("create example.org a..b").contains("must be a DNS name"));
    host.as_admin(&format!("zone create example.net --master {}", host.dns));
    assert!(fails("create example.net other").contains("only a primary zone"));
    assert!(fails("delete example.net xfr").contains("has no transfer key"));
    host.as_admin("zone transfer-key delete example.org xfr");
    assert!(fails("delete example.org xfr").contains("has no transfer key"));
}

#[test]
fn transfer_key_reaches_the_zone_of_another_project() {
    let (host, _server) = first_server();
    let token = host.run(0, "token create tenant --project other --config etc/ordain.toml", "");
    let token = token.lines().next().unwrap();
    host.run(0, &format!("zone create example.net --token {token}"), "");
    let refusal = host.run(1, "zone transfer-key create example.net xfr --token-file etc/admin.token", "");
    assert!(refusal.contains("there is no zone"), "{refusal}");
    host.as_admin("zone transfer-key create example.net xfr --all-projects");
    let refusal = host.run(1, "zone transfer-key delete example.org xfr --token-file etc/admin.token", "");
    assert!(refusal.contains("has no transfer key"), "{refusal}");
    host.as_admin("zone transfer-key delete example.net xfr --all-projects");
}

#[test]
fn transfer_key_of_a_deleted_zone_can_be_deleted() {
    let (host, _server) = first_server();
    host.as_admin("zone create example.net");
    for option in ["", " --all-projects"] {
        host.as_admin("zone transfer-key create example.net xfr");
        host.as_admin("zone delete example.net --wait");
        host.as_admin("zone create example.net");
        host.as_admin(&format!("zone transfer-key delete example.net xfr{option}"));
    }
}

#[tokio::test]
async fn imported_address_of_a_moved_server_is_reported_until_it_is_corrected() {
    let (first, second) = (Host::new(), Host::new());
    first.init(0, "--ns ns1.example.org=192.0.2.5");
    let mut server = first.start();
    let file = "$ORIGIN example.org.\n@ 300 SOA ns1 admin 1 3600 600 86400 300\nns1 300 A 192.0.2.5\nns2 300 A 192.0.2.60\n";
    write(&first, "example.org.zone", file);
    first.as_admin("zone import example.org.zone --wait");
    let command_in = |text: &str| {
        let (_, rest) = text.split_once("run `ordain ").unwrap_or_else(|| panic!("{text}"));
        rest.split_once('`').unwrap().0.to_owned()
    };

    let command = command_in(&first.run(1, "pool change-address 192.0.2.5 192.0.2.9", ""));
    server.kill();
    server.start_again();
    let status = || {
        let mut command = Command::new(program());
        let output =
            command.current_dir(&first.folder).args(["status", "--config", "etc/ordain.toml"]).output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    };
    until_async("the finding", async || status().contains(&command)).await;
    first.as_admin(&format!("{command} --wait"));
    assert_eq!(ask(&server, "ns1.example.org.", RecordType::A).await, ["192.0.2.9"]);
    assert!(!status().contains("NS names"));
    first.run(0, "pool change-address 192.0.2.5 192.0.2.9", "");

    second.init(0, &format!("--ns ns2.example.org=127.0.0.1 --secondary-of {}", first.dns));
    let _second = second.start();
    let command = command_in(&first.run(1, "pool add-server --replace", &second.read("etc/join-code")));
    assert_eq!(command, "record set example.org. ns2.example.org. A 127.0.0.1");
}

#[test]
fn second_server_cannot_take_the_first_servers_name() {
    let (first, second) = (Host::new(), Host::new());
    first.init(0, "--ns ns1.example.org=192.0.2.5");
    second.init(0, &format!("--ns ns1.example.org=127.0.0.1 --secondary-of {}", first.dns));
    let (_second, code) = (second.start(), second.read("etc/join-code"));
    for command in ["pool add-server", "pool add-server --replace"] {
        first.refuses("the first server's name", || first.run(1, command, &code));
    }
}
