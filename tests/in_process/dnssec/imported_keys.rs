//! The lifetimes of imported keys.

use ordain::testing::{World, run};
use serde_json::json;

use super::move_in::{files, public, sign};
use super::{HOUR, SETTLE, later, status};
use crate::support::client::{Client as _, Scope as _};
use crate::support::idle::with_fewer_ticks;

#[test]
fn imported_keys_stay_until_their_owner_replaces_them() {
    run(async {
        let spec = with_fewer_ticks().with_settings(|all| all.dnssec.ksk_lifetime = 35 * 24 * HOUR);
        let world = World::start(spec).await?;
        let zone = world.api().create_zone("example.org.").await?.id;
        let keys = json!({"keys": [files(1, 257), files(2, 256)], "key_scheme": "split"});
        sign(&world, &zone, keys).await.is(200);
        let world = later(world, 2 * HOUR).await?;
        world.api().in_zone(&zone).post_empty("/dnssec/confirm").await.is(200);
        let imported = status(&world, &zone).await["keys"].take();

        let mut world = later(world, 40 * 24 * HOUR).await?;
        let shown = status(&world, &zone).await;
        assert_eq!((&shown["keys"], &shown["next_step"]["waits_for"]), (&imported, &json!("owner")));
        assert!(shown["next_step"]["action"].to_string().contains("until you start a rollover"), "{shown}");

        world.api().in_zone(&zone).post("/dnssec/rollover", json!({"role": "zsk"})).await.is(200);
        for _step in 0..2 {
            world.advance(SETTLE).await;
            world = later(world, 25 * HOUR).await?;
        }
        let shown = status(&world, &zone).await;
        assert_eq!(shown["keys"][0]["dnskey"], public(1, 257));
        assert_ne!(shown["keys"][1]["dnskey"], public(2, 256));
        assert_eq!(shown["next_step"]["action"], "The ZSK is rolled over", "its successor has a lifetime");
        Ok(())
    });
}
