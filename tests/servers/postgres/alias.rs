//! The statements for aliases on PostgreSQL.

use ordain::testing::{Failure, Method, RecordType, Spec, World};
use serde_json::json;

use crate::support::postgres::Postgres;

#[tokio::test]
async fn aliases_are_imported_resolved_swapped_and_found_in_loops() -> Result<(), Failure> {
    let settings = format!(
        "database.url = \"{}\"\nproducer.recovery.interval = \"100ms\"\nalias.min_interval = \"100ms\"\n\
         alias.max_interval = \"200ms\"\n",
        Postgres::shared().database().await
    );
    let world = World::start(Spec::all_in_one().with_toml(&settings)?.with_aliases().real_time()).await?;
    world.resolver().set("app.example.net.", 1, &["192.0.2.1"])?;
    let file = "$ORIGIN example.org.\n@ 60 SOA a.example. b.example. 1 1 1 1 1\n@ A 198.51.100.1\n\
                @ ALIAS app.example.net.\nwww ALIAS @\n*.w ALIAS x.w\n";
    world.api().raw(Method::POST, "/v2/zones/tasks/imports", &[("Content-Type", "text/dns")], file).await?;
    let serves = async |name: &str, addresses: &[&str]| {
        world.until(name, async || Ok(world.resolve(name, RecordType::A).await? == addresses)).await
    };
    serves("www.example.org.", &["192.0.2.1"]).await?;
    let aliases =
        async || world.api().json(Method::GET, "/v2/recordsets?type=ALIAS", None).await.map(|reply| reply.1);
    let zone = aliases().await?["recordsets"][0]["zone_id"].as_str().unwrap().to_owned();

    world.resolver().set("app.example.net.", 1, &["www.example.org."])?;
    serves("example.org.", &[]).await?;
    let all_loop = async || Ok(aliases().await?.to_string().matches("leads back").count() == 3);
    world.until("the loops to be shown", all_loop).await?;

    let changes = json!({"changes": [
        {"op": "create", "name": "example.org.", "type": "A", "records": ["198.51.100.2"]},
        {"op": "delete", "name": "example.org.", "type": "ALIAS"},
    ]});
    let (status, reply) =
        world.api().json(Method::POST, &format!("/v2/zones/{zone}/changesets"), Some(&changes)).await?;
    assert_eq!(status, 202, "{reply}");
    serves("www.example.org.", &["198.51.100.2"]).await
}
