//! Steps that tests take with the zones of a [`World`]. A zone is given by its id.

use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::updates::ApplyUpdate;
use ordain::internal::actors::central::pools::apply::{Options, apply};
use ordain::testing::{ApiClient, Failure, World};
use ordain::transport::Cx;
use ordain_config::files::pool_file;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::read_stored;
use ordain_domain::zone::update::{Operation, Update};
use serde_json::{Value, json};

use super::client::{Client, Pending, Scope as _};
use super::reply::Reply;

pub(crate) const IMPORTS: &str = "/v2/zones/tasks/imports";

/// A member of project `p1`, and an administrator in the same project.
pub(crate) fn callers(world: &World) -> (ApiClient, ApiClient) {
    (world.member_of("p1"), world.api().clone().caller("p1", "admin,member,reader"))
}

/// Waits until the zone is ACTIVE, whoever owns it, and returns its serial.
pub(crate) async fn settled(world: &World, zone: &str) -> Result<u32, Failure> {
    let admin = world.api().clone().with("X-Auth-All-Projects", "true");
    world.until(zone, async || Ok(admin.zone(zone).await?.status == "ACTIVE")).await?;
    Ok(admin.zone(zone).await?.serial)
}

/// Creates a zone, waits until it is ACTIVE and returns its id.
pub(crate) async fn create(world: &World, api: &ApiClient, name: &str) -> Result<String, Failure> {
    let zone = api.create_zone(name).await?.id;
    settled(world, &zone).await?;
    Ok(zone)
}

/// Creates a recordset with one record, and returns its id.
pub(crate) async fn add(api: &ApiClient, zone: &str, name: &str, kind: &str, data: &str) -> String {
    let set = json!({"name": name, "type": kind, "records": [data]});
    api.in_zone(zone).post("/recordsets", set).await.is(202).id()
}

/// Deletes a zone and waits until it is gone.
pub(crate) async fn remove(world: &World, api: &ApiClient, zone: &str) -> Result<(), Failure> {
    let zone = api.in_zone(zone);
    zone.delete("").await.is(202);
    world.until("a deletion", async || Ok(zone.get("").await.status == 404)).await
}

pub(crate) async fn try_undelete(api: &ApiClient, zone: &str) -> Reply {
    api.in_zone(zone).post_empty("/tasks/undelete").await
}

/// Undeletes a zone and waits for its name servers.
pub(crate) async fn undelete(world: &World, zone: &str) -> Result<(), Failure> {
    try_undelete(world.api(), zone).await.is(202).has("id", zone).has("status", "PENDING");
    world.zone_becomes(zone, "ACTIVE").await
}

/// Waits for the import or export at `path`, and returns it.
pub(crate) async fn finished(
    world: &World,
    api: &impl Client<Sent<Value> = Pending<Value>>,
    path: &str,
) -> Result<Value, Failure> {
    world.until(path, async || Ok(api.read(path).await["status"] != "PENDING")).await?;
    Ok(api.read(path).await)
}

/// Imports a file and returns the finished task.
pub(crate) async fn import(world: &World, api: &ApiClient, file: &str) -> Result<Value, Failure> {
    let task = api.post(IMPORTS, json!({"zonefile": file})).await.is(202).id();
    finished(world, api, &format!("{IMPORTS}/{task}")).await
}

pub(crate) async fn export(world: &World, api: &ApiClient, zone: &str) -> Result<String, Failure> {
    let task = api.in_zone(zone).post_empty("/tasks/export").await.is(202).id();
    let task = format!("/v2/zones/tasks/exports/{task}");
    assert_eq!(finished(world, api, &task).await?["status"], "COMPLETE");
    Ok(api.with_headers(&[("Accept", "text/dns")]).get(&format!("{task}/export")).await.is(200).text)
}

/// Offers a zone, and returns the response to its acceptance.
pub(crate) async fn transfer(owner: &ApiClient, receiver: &ApiClient, zone: &str) -> Reply {
    let offer = owner.in_zone(zone).post("/tasks/transfer_requests", json!({})).await.is(201);
    accept(receiver, &offer.body).await
}

pub(crate) async fn accept(receiver: &ApiClient, offer: &Value) -> Reply {
    let body = json!({"key": offer["key"], "zone_transfer_request_id": offer["id"]});
    receiver.post("/v2/zones/tasks/transfer_accepts", body).await
}

/// Applies a pool file, in YAML or JSON. Other pools stay.
pub(crate) async fn apply_pools(world: &World, file: &str) -> Result<(), Failure> {
    apply(world.store(), world.clock(), &pool_file::parse(file)?, Options::default()).await?;
    Ok(())
}

/// The operation of a dynamic update that adds a record.
pub(crate) fn addition(kind: &str, data: &str) -> Operation {
    Operation::Add(Ttl::from_wire(60), read_stored(kind.parse().unwrap(), data).unwrap())
}

/// Sends central what mdns sends it for an UPDATE message with the key of this id. Returns true if it is accepted.
pub(crate) async fn dynamic_update(
    world: &World,
    zone: &str,
    key: &str,
    operations: Vec<(Name, Operation)>,
) -> bool {
    let update = Update { prerequisites: Vec::new(), operations };
    let message = ApplyUpdate { zone_id: zone.parse().unwrap(), key: key.parse().unwrap(), update };
    world.service::<Central>().call(&Cx::system(Duration::from_secs(60)), message).await.unwrap().is_none()
}
