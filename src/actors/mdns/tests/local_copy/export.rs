//! Tests of the zone files that are written from the copy.

use ordain_domain::zone::alias::PLACEHOLDER;
use ordain_store::repo::aliases;

use super::*;
use crate::actors::mdns::local_copy::export;

#[tokio::test(start_paused = true)]
async fn export_writes_a_file_for_each_zone() {
    const TEXT: &str = "$ORIGIN example.org.\n$TTL 3600\n\n\
        example.org. IN SOA ns.example.org. admin.example.org. 1 1 2 3 4\nw0.example.org. IN A 192.0.2.1\n";
    let site = Site::new().await;
    site.fx.create("example.org.", 1).await;
    site.fx.create("0/26.2.0.192.in-addr.arpa.", 1).await;
    drop(site.start().await);
    let target = site.folder.path().join("export");
    assert_eq!(export(site.folder.path(), &target, PoolId::DEFAULT).unwrap().unwrap().written, 2);
    assert_eq!(std::fs::read_to_string(target.join("example.org.zone")).unwrap(), TEXT);
    assert_eq!(target.read_dir().unwrap().count(), 2);
}

#[tokio::test(start_paused = true)]
async fn exported_zone_has_its_project_and_aliases() {
    const END: &str = "w0.example.org. IN A 192.0.2.1\n; ordain-alias: w0.example.org. IN ALIAS app.example.net.\n\
        ; ordain-alias: w1.example.org. IN ALIAS app.example.net.\n; ordain-project: shop\n";
    for is_found_by_sweep in [true, false] {
        let site = Site::new().await;
        let running = if is_found_by_sweep { None } else { Some(site.start().await) };
        let id = site.fx.create("example.org.", 1).await;
        site.run("UPDATE zones SET project_id = 'shop'").await;
        let now = site.fx.clock.now();
        let added: Result<(), StoreError> = site
            .fx
            .store
            .transact(|tx| {
                Box::pin(async move {
                    let zone = zones::lock(tx, id).await?.unwrap();
                    let names = ["w0.example.org.", "w1.example.org."].map(|name| Name::parse(name).unwrap());
                    for name in &names {
                        let alias = set(&zone, name, RecordType::ALIAS, "app.example.net.");
                        recordsets::insert(tx, &alias).await?;
                        aliases::schedule(tx, &alias, now).await?;
                    }
                    recordsets::insert(tx, &set(&zone, &names[1], RecordType::Ptr, PLACEHOLDER)).await
                })
            })
            .await;
        added.unwrap();
        match running {
            Some(mut process) => {
                nudge(&process.mdns, id).await;
                process.writer.pass().await;
            }
            None => drop(site.start().await),
        }

        let target = site.folder.path().join("export");
        export(site.folder.path(), &target, PoolId::DEFAULT).unwrap();
        let saved = std::fs::read_to_string(target.join("example.org.zone")).unwrap();
        assert!(saved.ends_with(END), "{saved}");
    }
}

#[tokio::test(start_paused = true)]
async fn exported_secondary_zone_is_kept_out_of_an_import() {
    let site = Site::new().await;
    let id = site.fx.create("example.org.", 1).await;
    site.run("UPDATE zones SET kind = 'SECONDARY', transferred_at = created_at").await;
    let now = site.fx.clock.now();
    site.fx.store.transact(|tx| Box::pin(refreshes::ask(tx, id, false, now))).await.unwrap();
    site.fx.create("example.net.", 1).await;
    drop(site.start().await);
    let exported = export(site.folder.path(), &site.folder.path().join("export"), PoolId::DEFAULT);
    assert!(
        matches!(&exported.unwrap().unwrap().caveats[..], [(name, _)] if name.as_str() == "example.org.")
    );
    let saved = std::fs::read_to_string(site.folder.path().join("export/example.org.secondary")).unwrap();
    assert!(saved.starts_with("; Do not import a secondary zone"), "{saved}");
}
