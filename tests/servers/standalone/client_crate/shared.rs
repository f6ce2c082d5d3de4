//! What the client does alike with Ordain and with Designate.

use futures::{StreamExt as _, TryStreamExt as _};
use ordain_client::{
    Client, Error, NewZone, Recordset, RecordsetUpdate, Status, Timestamp, ZoneKind, ZoneUpdate,
};

use super::{create_zone, host};

pub(crate) async fn run(client: Client) {
    let zone_id = zones(&client).await;
    recordsets(&client, &zone_id).await;
    pages(&client, &zone_id).await;
    files(&client, &zone_id).await;
}

async fn zones(client: &Client) -> String {
    let zone = create_zone(client).await;
    assert_eq!((&zone.kind, &zone.status), (&ZoneKind::Primary, &Status::Pending));
    assert!(Timestamp::now().duration_since(zone.created_at).abs().as_secs() < 600, "{}", zone.created_at);
    assert_eq!(client.wait_for_zone(&zone.id).await.unwrap().status, Status::Active);

    let again = client.create_zone(&NewZone::primary("example.org.", "admin@example.org")).await.unwrap_err();
    assert_eq!((again.kind(), again.may_have_happened()), (Some("duplicate_zone"), false));
    assert!(again.api().unwrap().request_id().starts_with("req-"), "{again:?}");
    let invalid = client.create_zone(&NewZone::primary("no dot", "admin@example.org")).await.unwrap_err();
    assert!(invalid.to_string().starts_with("400 Bad Request: invalid_object: "), "{invalid}");
    assert!(client.zone("0c9c3a51-5d3e-4b0e-9a57-0b8f6f7d2f10").await.unwrap_err().is_not_found());

    let changed =
        client.update_zone(&zone.id, &ZoneUpdate::new().ttl(600).description(Some("ours"))).await.unwrap();
    assert_eq!((changed.ttl, changed.description.as_deref(), changed.email), (600, Some("ours"), zone.email));
    assert_eq!(client.find_zone("example.org").await.unwrap().unwrap().id, zone.id);
    assert_eq!(client.find_zone("*.org.").await.unwrap(), None);
    zone.id
}

async fn recordsets(client: &Client, zone_id: &str) {
    let www =
        client.create_recordset(zone_id, &host("www", "192.0.2.1").ttl(60).description("web")).await.unwrap();
    assert_eq!(client.find_recordset(zone_id, "*.example.org.", "A").await.unwrap(), None);
    let update = RecordsetUpdate::new().records(["192.0.2.2"]).ttl(None);
    client.update_recordset(zone_id, &www.id, &update).await.unwrap();
    client.wait_for_zone(zone_id).await.unwrap();
    let found = client.find_recordset(zone_id, "www.example.org", "a").await.unwrap().unwrap();
    assert_eq!(found, client.recordset(zone_id, &www.id).await.unwrap());
    assert_eq!((found.records, found.ttl), (vec![String::from("192.0.2.2")], None));
    assert_eq!((found.description.as_deref(), found.status), (Some("web"), Status::Active));

    assert!(matches!(client.delete_recordset(zone_id, "..").await, Err(Error::Invalid(_))));
    client.delete_recordset(zone_id, &www.id).await.unwrap();
    client.wait_for_zone(zone_id).await.unwrap();
    assert!(client.recordset(zone_id, &www.id).await.unwrap_err().is_not_found());
}

async fn pages(client: &Client, zone_id: &str) {
    let labels = ["a", "b", "c", "d", "e"];
    for label in labels {
        client.create_recordset(zone_id, &host(label, "192.0.2.1")).await.unwrap();
    }
    for size in [1, 2, 5, 6] {
        let list = client.recordsets(zone_id).with("type", "A").with("sort_key", "name").page_size(size);
        let names: Vec<_> = list.map_ok(|recordset| recordset.name).try_collect().await.unwrap();
        assert_eq!(names, labels.map(|label| format!("{label}.example.org.")), "pages of {size}");
    }
    let filtered =
        client.list::<Recordset>(format!("/v2/zones/{zone_id}/recordsets?type=A&limit=2"), "recordsets");
    assert_eq!(filtered.to_vec().await.unwrap().len(), labels.len());
    assert_eq!(client.recordsets(zone_id).count().await, labels.len() + 2);
}

async fn files(client: &Client, zone_id: &str) {
    client.wait_for_zone(zone_id).await.unwrap();
    let file = client.export_zone(zone_id).await.unwrap();
    assert_eq!(client.exports().to_vec().await.unwrap(), []);
    assert!(matches!(client.import_zone(file.clone()).await, Err(Error::TaskFailed { .. })));

    assert!(matches!(client.wait_for_deletion(zone_id).await, Err(Error::Invalid(_))));
    client.delete_zone(zone_id).await.unwrap();
    client.wait_for_deletion(zone_id).await.unwrap();
    assert!(matches!(client.wait_for_zone(zone_id).await, Err(Error::Deleted("zone"))));

    let import = client.import_zone(file).await.unwrap();
    let zone = client.wait_for_zone(import.zone_id.as_ref().unwrap()).await.unwrap();
    assert_eq!(client.recordsets(&zone.id).with("type", "A").to_vec().await.unwrap().len(), 5);
    client.delete_import(&import.id).await.unwrap();
    let left = client.imports().to_vec().await.unwrap();
    assert_eq!(Vec::from_iter(left.iter().map(|import| &import.status)), [&Status::Error]);
}
