//! The comparison of all zones that follows a restore or a fail-over.

mod postgres {
    use std::process::Command;

    use hickory_proto::rr::RecordType;
    use serde_json::{Value, json};

    use crate::nameservers::drivers::deployment::Deployment;
    use crate::support::client::Client as _;
    use crate::support::dns::answer;
    use crate::support::nameserver::{NameServer, Product, pool_of};
    use crate::support::part::Part;
    use crate::support::ports::free_port;
    use crate::support::postgres::Postgres;
    use crate::support::proxy::Wire;
    use crate::support::update::create_zone;
    use crate::support::wait::{until, until_async};

    async fn serves(server: &NameServer, name: &str, kind: RecordType) -> bool {
        answer(&server.dns(), name, kind, false).await.is_ok_and(|records| !records.is_empty())
    }

    #[tokio::test]
    async fn lossless_switch_over_leaves_zones_alone_while_a_server_is_down() {
        let primary = Postgres::start(&[]);
        let moving = Wire::to(([127, 0, 0, 1], primary.port()).into());
        let url = primary
            .database()
            .await
            .replace(&format!("127.0.0.1:{}", primary.port()), &moving.address().to_string());
        let mut cloud =
            Deployment::start_with(Some(&url), "[worker]\npropagation_timeout = \"10s\"\n", |mdns| {
                [(); 2].map(|()| NameServer::start(Product::Bind, mdns)).into()
            });
        let zones: Vec<_> = (0..20).map(|n| create_zone(&cloud.ordain, &format!("z{n}.example."))).collect();
        zones.iter().for_each(|zone| cloud.settle(zone, false));
        cloud.servers[1].kill();
        let others = || zones[1..].iter().map(|zone| cloud.ordain.read(zone)).collect::<Vec<Value>>();
        let before = others();
        // Its repair shows that the comparison has run.
        cloud.servers[0].shell("rndc -s 192.0.2.11 -p 953 -k /etc/bind/rndc.key delzone z0.example");

        let standby = primary.replica();
        primary.stop();
        standby.promote().await;
        moving.lead_to(([127, 0, 0, 1], standby.port()).into());
        until_async("the repair", async || serves(&cloud.servers[0], "z0.example.", RecordType::SOA).await)
            .await;
        cloud.ordain.until_status(&zones[0], "ERROR");
        assert_eq!(others(), before);
    }

    #[tokio::test]
    async fn audit_after_a_restore_survives_the_death_of_a_producer() {
        const CHANGED: usize = 60;
        // The last 1000 are compared at once, without the audit's round.
        const ZONES: usize = CHANGED + 1000;
        let (folder, url) = (tempfile::tempdir().unwrap(), Postgres::shared().database().await);
        let (api, dns) = (free_port(), free_port());
        let bind = [NameServer::start(Product::Bind, dns.port())];
        let pools = folder.path().join("pools.yaml");
        std::fs::write(&pools, pool_of(&bind)).unwrap();
        let peers = [(); 3].map(|()| free_port().to_string());
        let mut parts = [0, 1, 2].map(|at| {
            let settings = format!(
                "node.host = \"p{at}\"\ndatabase.url = \"{url}\"\ndatabase.pool_size = 4\npools.file = {pools:?}\n\
                 api.listen = [\"{api}\"]\nmdns.listen = [\"{dns}\"]\ncentral.quotas.zones = -1\n\
                 producer.audit.max_rate = 15\ncoordinator.kind = \"raft\"\ncoordinator.state_path = {:?}\n\
                 coordinator.raft.listen = {:?}\ncoordinator.raft.peers = {peers:?}\n\
                 coordinator.raft.secret = \"the secret of these tests\"\n",
                folder.path().join(format!("p{at}.coordinator")),
                peers[at],
            );
            let services = if at == 0 { "api,mdns,central,worker,producer" } else { "central,worker,producer" };
            Part::start(folder.path(), &format!("p{at}"), services, &settings)
        });
        parts.iter_mut().for_each(Part::until_ready);
        let count = |status: &str| {
            api.read(&format!("/v2/zones?limit=1&status={status}"))["metadata"]["total_count"].clone()
        };
        let mut ids = Vec::new();
        for n in 0..ZONES {
            ids.push(
                api.post("/v2/zones", json!({"name": format!("z{n}.example."), "email": "a@example.org"}))
                    .is(202)
                    .id(),
            );
            if ids.len() % CHANGED == 0 || ids.len() == ZONES {
                until("the zones to be ACTIVE", || count("ACTIVE") == ids.len());
            }
        }
        let dump = folder.path().join("dump").display().to_string();
        let run = |program, arguments: &[&str]| {
            assert!(Command::new(program).args(arguments).status().unwrap().success());
        };
        run("pg_dump", &["--format=custom", "--file", &dump, &url]);
        for (n, id) in ids.iter().enumerate().take(CHANGED) {
            let set = json!({"name": format!("lost.z{n}.example."), "type": "A", "records": ["192.0.2.1"]});
            api.post(&format!("/v2/zones/{id}/recordsets"), &set).is(202);
        }
        let lost = async || {
            let mut count = 0;
            for n in 0..CHANGED {
                count += usize::from(serves(&bind[0], &format!("lost.z{n}.example."), RecordType::A).await);
            }
            count
        };
        until_async("the changes", async || lost().await == CHANGED).await;

        parts.iter_mut().for_each(Part::stop);
        run("pg_restore", &["--clean", "--dbname", &url, &dump]);
        // As after `ordain db restore`. Otherwise the hosts would recover the changes, and leave the audit nothing.
        let on_purpose = "INSERT INTO database_mark (id, lowest, goes_back) VALUES (1, 0, TRUE) \
                          ON CONFLICT (id) DO UPDATE SET goes_back = TRUE";
        run("psql", &["--dbname", &url, "--command", on_purpose]);
        parts.iter_mut().for_each(Part::start_again);
        parts.iter_mut().for_each(Part::until_ready);
        until_async("the round to begin", async || lost().await < CHANGED).await;
        parts[2].kill();
        assert!(lost().await > 0, "the round was over before the producer died");
        until_async("the end of the round", async || lost().await == 0).await;
    }
}
