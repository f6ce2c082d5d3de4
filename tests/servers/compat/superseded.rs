//! Central still serves the messages that only processes of earlier releases send.

use std::collections::BTreeMap;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::dnssec::{AdvanceDnssec, ChangeDnssec, Command, FindDnssecDue, GetDnssec};
use ordain::actors::central::api::tasks::CreateImport;
use ordain::domain::service::shard::Shard;
use ordain::domain::service::shard_lease::ShardLease;
use ordain::testing::{Spec, World, run};
use ordain::transport::Cx;

use crate::support::central::{member, new_zone};
use crate::support::wait::LIMIT;

#[test]
fn zone_is_signed_through_the_superseded_messages() {
    run(async {
        // A held world has no producer, whose fencing tokens would be newer than this test's.
        let world = World::start(Spec::held()).await?;
        let central = world.service::<Central>();
        let zone_id = central.call(&member("p1"), new_zone("example.org.")).await?.id;
        assert!(!central.call(&member("p1"), GetDnssec(zone_id)).await?.enabled);
        let command = Command::Configure { enabled: true, denial: None, algorithm: None, scheme: None };
        let status = central.call(&member("p1"), ChangeDnssec { zone_id, command }).await?;
        assert!(status.enabled && !status.keys.is_empty());
        assert_eq!(central.call(&member("p1"), GetDnssec(zone_id)).await?.keys, status.keys);

        let leases = vec![ShardLease { first: Shard::FIRST, last: Shard::LAST, token: 1 }];
        let due =
            central.call(&Cx::system(LIMIT), FindDnssecDue { leases: leases.clone(), limit: 10 }).await?;
        assert_eq!(due.iter().map(|zone| zone.id).collect::<Vec<_>>(), [zone_id]);
        let zones = due.iter().map(|zone| (zone.id, zone.revision, None)).collect();
        central.call(&Cx::system(LIMIT), AdvanceDnssec { leases, zones }).await?;
        Ok(())
    });
}

#[test]
fn zone_file_is_imported_from_one_message() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let zonefile = "$ORIGIN example.org.\n@ 3600 SOA ns1.example.net. admin.example.org. 1 3600 600 86400 3600\n\
                        @ 3600 NS ns1.example.net.\n";
        let import = CreateImport { zonefile: zonefile.to_owned(), attributes: BTreeMap::new() };
        world.service::<Central>().call(&member("p1"), import).await?;
        let api = world.member_of("p1");
        world.until("the imported zone", async || Ok(api.find_zone("example.org.").await?.is_some())).await
    });
}
