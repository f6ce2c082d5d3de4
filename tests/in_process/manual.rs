//! The Rust blocks of `docs/testing-your-code.md` that are not in `user_crate`, one module each.
//! `tests/start_pages` checks that they equal the page's.

mod in_real_time {
    use ordain::testing::{RecordType, SharedWorld, Spec, Status};

    #[tokio::test]
    async fn publishes() -> anyhow::Result<()> {
        let world = SharedWorld::start(Spec::all_in_one()).await?;
        let zone = world.api().create_zone("example.org.").await?;
        my_program::publish(&world.api_url(), "www.example.org.", "192.0.2.1").await?;
        world.await_zone(&zone.id, Status::Active).await?;
        assert_eq!(world.lookup("www.example.org.", RecordType::A).await?, ["192.0.2.1"]);
        Ok(())
    }

    #[tokio::test]
    async fn publishes_to_a_plain_world() -> Result<(), ordain::testing::Failure> {
        use ordain::testing::World;

        let world = World::start(Spec::all_in_one().real_time()).await?;
        let zone = world.api().create_zone("example.org.").await?;
        my_program::publish(&world.api_url(), "www.example.org.", "192.0.2.1").await?;
        world.await_zone(&zone.id, Status::Active).await?;
        assert_eq!(world.lookup("www.example.org.", RecordType::A).await?, ["192.0.2.1"]);
        Ok(())
    }

    /// Stands in for the reader's code.
    mod my_program {
        use std::net::SocketAddr;

        use serde_json::json;

        use crate::support::client::Client as _;

        pub(super) async fn publish(url: &str, name: &str, address: &str) -> anyhow::Result<()> {
            let api: SocketAddr = url.trim_start_matches("http://").parse()?;
            let zones = api.read("/v2/zones");
            let id = zones["zones"][0]["id"].as_str().unwrap();
            let recordset = json!({"name": name, "type": "A", "records": [address]});
            api.post(&format!("/v2/zones/{id}/recordsets"), recordset).is(202);
            Ok(())
        }
    }
}

mod on_a_paused_clock {
    use std::time::Duration;

    use ordain::testing::{ServerBehaviour, Spec, Status, World, run};

    #[test]
    fn silent_server_is_an_error() {
        run(async {
            let world = World::start(Spec::all_in_one().nameservers(2)).await?;
            world.nameserver(1).behave(ServerBehaviour::Silent);
            let zone = world.api().create_zone("example.org.").await?;
            world.advance(Duration::from_secs(600)).await;
            assert!(world.api().zone(&zone.id).await?.is(Status::Error));
            Ok(())
        });
    }
}

mod configuration {
    use std::net::SocketAddr;

    use ordain::testing::{SharedWorld, Spec, WorldError};

    use crate::support::client::Client as _;

    #[tokio::test]
    async fn toml_sets_the_quota_and_the_console() -> anyhow::Result<()> {
        let keys = "central.quotas.zones = 1\napi.console = true";
        let spec = Spec::all_in_one().with_toml(keys).map_err(WorldError::from)?;
        let world = SharedWorld::start(spec).await?;
        world.api().create_zone("example.org.").await?;
        let refusal = world.api().create_zone("example.net.").await.unwrap_err();
        assert_eq!(refusal.api_error().unwrap().kind, "over_quota");
        let api: SocketAddr = world.api_url().trim_start_matches("http://").parse()?;
        api.get("/console/").is(200);
        Ok(())
    }
}
