//! `ordain init --cluster`, `--join`, and the commands that change the list of hosts.

use std::os::unix::fs::PermissionsExt as _;

use hickory_proto::rr::RecordType;

use crate::support::hosts::{Host, cluster_of, empty_hosts, start_cluster};
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::wait::{until, until_async};

#[track_caller]
fn assert_refused(outcome: Result<String, String>, cause: &str) {
    let text = outcome.unwrap_err();
    assert!(text.contains(cause) && !text.contains("hunter2"), "expected {cause:?}: {text}");
}

#[tokio::test]
async fn mistakes_name_their_cause_and_change_nothing() {
    let hosts = empty_hosts::<4>();
    let [first, second, _, unlisted] = &hosts;
    let cluster = cluster_of(&hosts[..3]);
    let postgres = Postgres::shared();
    let url = postgres.database().await;
    let foreign = postgres.database().await;
    let foreign_name = foreign.split(['/', '?']).nth(3).unwrap();
    postgres.client(foreign_name).await.batch_execute("CREATE TABLE orders (id INT)").await.unwrap();
    let closed = free_port();
    for (options, input, cause) in [
        (cluster_of(&hosts[..2]), url.clone(), "needs 3 hosts"),
        (format!("{cluster} --ns ns4.example.org=127.0.0.1"), url.clone(), "have the same address"),
        (format!("{cluster} --peer ns9.example.org=127.0.0.9"), url.clone(), "--peer names ns9.example.org."),
        (cluster.clone(), String::new(), "expected the database's URL"),
        (cluster.clone(), "mysql://ordain:hunter2@127.0.0.1/dns".into(), "invalid database URL"),
        (cluster.clone(), format!("postgresql://ordain:hunter2@{closed}/dns"), "refused"),
        (cluster.clone(), postgres.url("missing"), "does not exist"),
        (cluster.clone(), foreign.clone(), "another program's tables"),
        (format!("{cluster} --broker"), url.clone(), "expected the broker's URLs"),
        (
            format!("{cluster} --broker"),
            format!("{url}\namqp://u:hunter2@{closed}/v"),
            "cannot use the broker",
        ),
    ] {
        assert_refused(first.init(&options, &input), cause);
        assert!(!first.has_files(), "{cause}");
    }

    first.init(&cluster, &url).unwrap();
    let files = || ["ordain.toml", "admin.token", "cluster.join"].map(|name| first.read(name));
    let before = files();
    assert!(first.init(&cluster, "").unwrap().contains("already set up"));
    assert_refused(first.init(&cluster_of(&hosts), &url), "a cluster with other hosts");
    assert_eq!(files(), before);
    let [config, token, join_file] = before;
    assert!(!join_file.contains(token.trim()));
    assert_eq!(first.path("cluster.join").metadata().unwrap().permissions().mode() & 0o777, 0o600);

    let mut process = first.start();
    process.until_health(|report| !report.contains("central") && !report.contains("pools"));
    assert_refused(second.init(&cluster, &url), "in use by a deployment");
    assert_refused(unlisted.init("--join -", &join_file), "ns4.example.org. is not listed");
    assert_refused(second.init_unnamed("--join -", &join_file), "name it with --as");
    assert_refused(second.init_unnamed("--join - --as ns1.example.org", &join_file), "already answers");
    // Only the list of hosts changes. The configured peers, to which a join connects, stay on loopback.
    let renumbered = join_file.replace("\"raft\": \"127.0.0.", "\"raft\": \"203.0.113.");
    let config: toml::Table = config.parse().unwrap();
    let replaced = |value: &toml::Value, other: &str| join_file.replace(value.as_str().unwrap(), other);
    for (text, cause) in [
        (join_file[..join_file.len() / 2].to_owned(), "not a whole join file"),
        (renumbered.replace(".org=127.0.0.", ".org=203.0.113."), "this host is not listed"),
    ] {
        assert_refused(second.init_unnamed("--join -", &text), cause);
    }
    for (text, cause) in [
        (join_file.replace("\"ordain_join_file\": ", "\"ordain_join_file\": 9"), "is from release"),
        (join_file.replace("\"deployment\": \"", "\"deployment\": \"0"), "another cluster's"),
        (join_file.replace("\"deployment\": \"", "\"deployment\": \"\\u001b"), r"the id \u{1b}"),
        (
            replaced(&config["secrets"]["keys"][0], &format!("old:{}=", "A".repeat(43))),
            "stale: [secrets] keys",
        ),
        (
            replaced(&config["coordinator"]["raft"]["secret"], "hunter2 hunter2 hunter2"),
            "stale: Raft refuses",
        ),
    ] {
        assert_refused(second.init("--join -", &text), cause);
    }
    assert_refused(second.init("--join -", &renumbered), "lacks 203.0.113.2, the private address");
    assert!(!second.has_files() && !unlisted.has_files());
}

#[tokio::test]
async fn each_form_of_the_databases_url_reaches_a_joining_host() {
    let postgres = Postgres::shared();
    for (user, parameters, needs_ca_file) in [
        ("ordain", "sslmode=verify-full&sslrootcert=FOLDER%2Fmy%20ca.pem", true),
        ("ordain", "sslrootcert=my%20ca.pem&sslmode=verify-full", true),
        ("ordain", "sslmode=verify-full&sslrootcert=inner/../my%20ca.pem", true),
        ("ordain", "sslmode=disable&sslrootcert=unused.pem", false),
        ("ordain:x?sslrootcert=y", "sslmode=require", false),
    ] {
        let hosts = empty_hosts::<3>();
        let [first, second, _] = &hosts;
        std::fs::create_dir(first.path("inner")).unwrap();
        std::fs::copy(postgres.authority(), first.path("my ca.pem")).unwrap();
        let folder = first.path("").to_str().unwrap().trim_end_matches('/').replace('/', "%2F");
        let parameters = parameters.replace("FOLDER", &folder);
        let url = postgres.database().await.replace("ordain@127.0.0.1", &format!("{user}@localhost"));
        let url = url.replace("sslmode=disable", &format!("hostaddr=127.0.0.1&{parameters}"));

        first.init(&cluster_of(&hosts), &url).unwrap();
        let join_file = first.read("cluster.join");
        // The second host must use its own copy of the certificate.
        first.lose_disk();
        second.init("--join -", &join_file).unwrap();
        assert_eq!(second.path("my ca.pem").exists(), needs_ca_file, "{url}");
        second.run("cluster join-file -").unwrap();
    }
}

#[tokio::test]
async fn server_on_sqlite_becomes_a_cluster_whose_hosts_can_change() {
    let hosts = empty_hosts::<4>();
    let [first, second, third, fourth] = &hosts;
    first.init_unnamed("--ns ns1.example.org=127.0.0.1", "").unwrap();
    let mut single = first.start();
    single.until_ready();
    first.as_admin("zone create example.org --wait").unwrap();
    let url = Postgres::shared().database().await;
    let convert = format!("{} --convert", cluster_of(&hosts[..3]));
    single.stop();
    assert_refused(first.init(&cluster_of(&hosts[..3]), &url), "--convert turns");
    assert_refused(first.init(&convert, &url), "run `ordain db copy` first");
    first.run(&format!("db copy --to {url}")).unwrap();
    first.init(&convert, &url).unwrap();
    let add = |one: &Host, other: &Host| format!("cluster add-host {} {}", one.entry(), other.entry());
    assert_refused(first.run(&add(second, third)), "ns2.example.org does not answer");
    second.init_unnamed("--ns ns2.example.org=127.0.0.2", "").unwrap();
    assert_refused(second.init("--join -", &first.read("cluster.join")), "stop it, and move everything out");
    second.lose_disk();
    for host in [second, third] {
        let printed = host.init("--join -", &first.read("cluster.join")).unwrap();
        assert!(printed.contains(&format!("ordain cluster add-host {}", host.entry())), "{printed}");
    }
    let mut processes = [first, second, third].map(Host::start);
    processes.iter_mut().for_each(Part::until_ready);
    assert_eq!(third.ask("example.org.", RecordType::NS).await.unwrap(), ["ns1.example.org."]);

    let single_pool = first.read("pools.yaml");
    let stale = first.run(&format!("cluster join-file - --add {}", fourth.entry())).unwrap();
    first.run(&add(second, third)).unwrap();
    for _repeat in 0..2 {
        second.run(&add(third, second)).unwrap();
        assert_eq!(first.read("pools.yaml"), second.read("pools.yaml"));
    }
    processes[0].stop();
    processes[0].start_again();
    processes[0].until_ready();
    until_async("three NS records", async || {
        third.ask("example.org.", RecordType::NS).await.unwrap().len() == 3
    })
    .await;
    first.as_admin("record set example.org www A 192.0.2.1 --wait").unwrap();
    assert_refused(fourth.init("--join -", &stale), "stale: the pool default has changed");
    assert_refused(third.run("cluster join-file -"), "this host's files are stale");

    first.as_admin("zone update-key create example.org of-first").unwrap();
    second.as_admin("zone update-key create example.org of-second").unwrap();
    second.as_admin("zone transfer-key create example.org of-second").unwrap();
    let printed = first.run("cluster remove-host ns2.example.org ns3.example.org").unwrap();
    let keys = first.as_admin("zone update-key list").unwrap();
    assert!(keys.contains("of-first") && !keys.contains("of-second"), "{keys}");
    assert_refused(first.as_admin("zone transfer-key delete example.org of-second"), "has no transfer key");
    assert_eq!(printed.matches("Revoked the admin token").count(), 2, "{printed}");
    assert!(printed.contains("Fewer than 3 hosts are left"), "{printed}");
    until("the removed host's token to end", || second.as_admin("zone list").is_err());
    first.as_admin("zone list").unwrap();
    assert_eq!(first.read("pools.yaml"), single_pool);
    assert!(!first.read("ordain.toml").contains("127.0.0.3"));
}

#[tokio::test]
async fn host_is_rebuilt_at_a_new_address_from_one_whose_url_is_in_its_environment() {
    let mut hosts = empty_hosts::<3>();
    let url = Postgres::shared().database().await;
    let mut processes = start_cluster(&hosts, &url);
    hosts[0].as_admin("zone create example.org --wait").unwrap();
    hosts[2].as_admin("zone update-key create example.org robot").unwrap();
    processes[2].kill();
    std::fs::write(hosts[0].path("lost.token"), hosts[2].read("admin.token")).unwrap();
    hosts[0].run("zone list --token-file lost.token").unwrap();
    hosts[2].lose_disk();
    hosts[2].move_to("127.0.0.9");
    assert_refused(hosts[0].run("pool change-address 127.0.0.3 127.0.0.2"), "already belongs to a host");
    for (host, process) in hosts.iter().zip(&mut processes).take(2) {
        host.run("pool change-address 127.0.0.3 127.0.0.9").unwrap();
        process.stop();
        process.start_again();
        process.until_ready();
    }

    let without_url = hosts[0].read("ordain.toml").replace(&format!("url = \"{url}\""), "");
    std::fs::write(hosts[0].path("ordain.toml"), without_url).unwrap();
    assert_refused(hosts[0].run("cluster join-file -"), "nor its file `environment`");
    let environment = format!("ORDAIN__DATABASE__URL='{url}'\nORDAIN__DATABASE__POOL_SIZE=10\n");
    std::fs::write(hosts[0].path("environment"), environment).unwrap();
    let join_file = hosts[0].run("cluster join-file -").unwrap();
    hosts[2].init("--join -", &join_file).unwrap();
    processes[2] = hosts[2].start();
    processes[2].until_ready();
    assert!(hosts[2].init("--join -", &join_file).unwrap().contains("one of the cluster's 3 voters"));
    until_async("the new address", async || {
        hosts[2].ask("ns3.example.org.", RecordType::A).await.unwrap() == ["127.0.0.9"]
    })
    .await;
    until("all problems to end", || hosts[2].run("status").is_ok());
    hosts[2].as_admin("zone list").unwrap();
    until("the lost host's token to end", || hosts[0].run("zone list --token-file lost.token").is_err());
    // The rebuild has passed the key on to the new token.
    assert!(hosts[0].as_admin("zone update-key list").unwrap().contains("robot"));
    hosts[0].run("cluster remove-host ns3.example.org").unwrap();
    assert!(!hosts[0].as_admin("zone update-key list").unwrap().contains("robot"));
}

#[tokio::test]
async fn doctor_names_a_public_address_that_does_not_answer() {
    let hosts = empty_hosts::<3>();
    let first = &hosts[0];
    // The first host gets a second address that answers, and the second host one that does not.
    let options = cluster_of(&hosts)
        .replace("=127.0.0.1 ", "=127.0.0.1,127.0.0.11 ")
        .replace("=127.0.0.2 ", "=127.0.0.2,127.0.0.12 ");
    first
        .init(
            &format!("{options} --dns 127.0.0.11:{}", first.dns.port()),
            &Postgres::shared().database().await,
        )
        .unwrap();
    let mut process = first.start();
    process.until_health(|report| !report.contains("central") && !report.contains("mdns"));
    // The name servers' names are then looked up in this zone, and not by the system's resolver.
    until("the zone", || first.as_admin("zone create example.org").is_ok());
    let report = first.run("doctor").unwrap_err();
    assert!(report.contains("public address 127.0.0.11 answers"), "{report}");
    assert!(report.contains("public address 127.0.0.12 does not serve"), "{report}");
}

#[test]
fn join_file_that_others_can_read_gets_a_warning() {
    let [host] = empty_hosts::<1>();
    let file = host.path("cluster.join");
    std::fs::write(&file, "{").unwrap();
    for (mode, is_exposed) in [(0o600, false), (0o640, true), (0o644, true)] {
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(mode)).unwrap();
        let text = host.init("--join cluster.join", "").unwrap_err();
        assert!(text.contains("not a whole join file"), "{text}");
        assert_eq!(text.contains("other users can read cluster.join"), is_exposed, "{text}");
    }
}

#[tokio::test]
async fn init_and_doctor_refuse_an_old_postgresql() {
    let hosts = empty_hosts::<3>();
    let (first, url) = (&hosts[0], Postgres::shared().database().await);
    let name = url.split(['/', '?']).nth(3).unwrap();
    let client = Postgres::shared().client(name).await;
    // A function that comes first in the search path makes the server report another version.
    let pretend = async |version: u32| {
        let sql = format!(
            "ALTER DATABASE {name} SET search_path = public, pg_catalog; \
             CREATE OR REPLACE FUNCTION public.current_setting(text) RETURNS text LANGUAGE sql AS \
             $$SELECT CASE $1 WHEN 'server_version_num' THEN '{version}' ELSE pg_catalog.current_setting($1) END$$"
        );
        client.batch_execute(&sql).await.unwrap();
    };
    pretend(130_016).await;
    assert_refused(first.init(&cluster_of(&hosts), &url), "PostgreSQL 13 is too old");
    let tables = client.query("SELECT FROM pg_tables WHERE schemaname = 'public'", &[]).await.unwrap();
    assert!(tables.is_empty() && !first.has_files());

    pretend(140_000).await;
    first.init(&cluster_of(&hosts), &url).unwrap();
    let doctor = || first.run("doctor --services mdns");
    let report = doctor().unwrap_or_else(|report| report);
    assert!(report.contains("PostgreSQL 14 is not tested"), "{report}");
    pretend(130_016).await;
    assert_refused(doctor(), "PostgreSQL 13 is too old");
}
