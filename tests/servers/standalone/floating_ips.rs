//! PTR records of floating IPs, tested against central directly.

use std::net::IpAddr;
use std::time::Duration;

use actix_web::http::Method;
use hickory_proto::rr::RecordType;
use ordain::actors::central::api::Central;
use ordain::actors::central::api::floating_ips::{FindPtrs, Gone, SetPtr, UnsetPtr};
use ordain::internal::transport::OnceKey;
use ordain::testing::{Failure, Spec, World, run};
use ordain::transport::{Cx, Fault};
use ordain_config::{SchedulerFilter, Settings};
use ordain_domain::auth::identity::Identity;
use ordain_domain::ids::{FloatingIpId, PoolId, ProjectId, ZoneId};
use ordain_domain::zone::floating_ip::{FloatingIp, Ptr};
use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};

const MANAGED: &str = "00000000-0000-0000-0000-000000000000";

fn ip(region: &str, number: u128, address: &str) -> FloatingIp {
    FloatingIp {
        region: region.to_owned(),
        id: FloatingIpId::from(uuid::Uuid::from_u128(number)),
        address: address.parse::<IpAddr>().unwrap().into(),
    }
}

fn set(ip: &FloatingIp, name: &str, age: u64) -> SetPtr {
    SetPtr { ip: ip.clone(), ptrdname: name.parse().unwrap(), ttl: None, description: None, age }
}

/// Calls central directly, bypassing the API.
#[derive(Clone, Copy)]
struct Caller<'w> {
    world: &'w World,
    project: &'w str,
    roles: &'w str,
    /// Age of the Neutron response, in milliseconds.
    age: u64,
}

impl<'w> Caller<'w> {
    fn member(world: &'w World, project: &'w str) -> Self {
        Self { world, project, roles: "member,reader", age: 0 }
    }

    fn cx(&self) -> Cx {
        let identity = Identity {
            project: Some(ProjectId::new(self.project)),
            roles: self.roles.split(',').map(str::to_owned).collect(),
            ..Identity::default()
        };
        Cx::new(identity, Duration::from_secs(60))
    }

    async fn set(&self, ip: &FloatingIp, name: &str) -> Result<Ptr, Fault> {
        self.world.service::<Central>().call(&self.cx(), set(ip, name, self.age)).await
    }

    async fn unset(&self, ip: &FloatingIp) -> Result<(), Fault> {
        self.world.service::<Central>().call(&self.cx(), UnsetPtr { ip: ip.clone() }).await
    }

    /// Returns the PTR names of `seen`, reporting all other floating IPs in `regions` as released.
    async fn names(&self, seen: &[FloatingIp], regions: &[&str]) -> Vec<Option<String>> {
        let regions = regions.iter().map(|region| (*region).to_owned()).collect();
        let message = FindPtrs { seen: seen.to_vec(), gone: Gone::OthersIn(regions), age: self.age };
        let found = self.world.service::<Central>().call(&self.cx(), message).await.unwrap();
        found.into_iter().map(|ptr| ptr.map(|ptr| ptr.ptrdname)).collect()
    }
}

async fn in_dns(world: &World, name: &str) -> Result<Vec<String>, Failure> {
    world.resolve(name, RecordType::PTR).await
}

async fn all_zones(world: &World) -> Result<Vec<Value>, Failure> {
    let admin = world.api().clone().with("X-Auth-All-Projects", "true");
    let (_, listed) = admin.json(Method::GET, "/v2/zones?limit=max&sort_key=name", None).await?;
    Ok(listed["zones"].as_array().unwrap().clone())
}

/// Waits until a managed zone is ACTIVE.
async fn active(world: &World, zone: ZoneId) -> Result<(), Failure> {
    let admin = world.api().clone().with("X-Auth-All-Projects", "true");
    world
        .until("the zone to be active", async || Ok(admin.zone(&zone.to_string()).await?.status == "ACTIVE"))
        .await
}

#[test]
fn first_ptr_creates_shared_reverse_zone() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (one, two) = (Caller::member(&world, "p1"), Caller::member(&world, "p2"));
        let (a, b) = (ip("R1", 1, "203.0.113.40"), ip("R1", 2, "203.0.113.41"));
        // Two concurrent requests for the same zone.
        let (first, second) = tokio::join!(one.set(&a, "www.example.org."), two.set(&b, "mail.example.org."));
        let (first, second) = (first.unwrap(), second.unwrap());
        assert_eq!(first.zone_id, second.zone_id);
        assert_eq!((first.status.as_str(), first.action.as_str()), ("PENDING", "CREATE"));
        let zones = all_zones(&world).await?;
        let shown: Vec<_> =
            zones.iter().map(|zone| (&zone["name"], &zone["project_id"], &zone["email"])).collect();
        let (name, email) = (json!("113.0.203.in-addr.arpa."), json!("hostmaster@example.com"));
        assert_eq!(shown, [(&name, &json!(MANAGED), &email)]);
        active(&world, first.zone_id).await?;
        assert_eq!(in_dns(&world, "40.113.0.203.in-addr.arpa.").await?, ["www.example.org."]);
        assert_eq!(in_dns(&world, "41.113.0.203.in-addr.arpa.").await?, ["mail.example.org."]);
        // The record is managed: even an admin must opt in to edit it.
        let admin = world.api().clone().with("X-Auth-All-Projects", "true");
        let (_, sets) = admin.json(Method::GET, "/v2/recordsets?type=PTR", None).await?;
        assert_eq!(sets["recordsets"].as_array().unwrap().len(), 2);
        let set = &sets["recordsets"][0];
        let path = format!("/v2/zones/{}/recordsets/{}", first.zone_id, set["id"].as_str().unwrap());
        assert_eq!(admin.json(Method::DELETE, &path, None).await?.0, 400);
        Ok(())
    });
}

#[test]
fn only_owning_project_can_change_ptr() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (one, two) = (Caller::member(&world, "p1"), Caller::member(&world, "p2"));
        let mine = ip("R1", 1, "203.0.113.40");
        let made = one.set(&mine, "www.example.org.").await.unwrap();
        active(&world, made.zone_id).await?;
        let changed = one.set(&mine, "new.example.org.").await.unwrap();
        assert_eq!((changed.status.as_str(), changed.action.as_str()), ("PENDING", "UPDATE"));
        active(&world, made.zone_id).await?;
        assert_eq!(in_dns(&world, "40.113.0.203.in-addr.arpa.").await?, ["new.example.org."]);
        // Invalid and unauthorized requests.
        let reader = Caller { roles: "reader", ..one };
        assert_eq!(
            reader.names(std::slice::from_ref(&mine), &[]).await,
            [Some("new.example.org.".to_owned())]
        );
        assert_eq!(reader.set(&mine, "x.example.org.").await.unwrap_err().code.status(), 403);
        assert_eq!(reader.unset(&mine).await.unwrap_err().code.status(), 403);
        assert_eq!(two.unset(&mine).await.unwrap_err().code.status(), 404);
        one.unset(&mine).await.unwrap();
        assert_eq!(one.unset(&mine).await.unwrap_err().kind, "not_found");
        world
            .until("the record to be gone", async || {
                Ok(in_dns(&world, "40.113.0.203.in-addr.arpa.").await?.is_empty())
            })
            .await
    });
}

#[test]
fn repeated_request_is_applied_once() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let one = Caller::member(&world, "p1");
        let message = set(&ip("R1", 1, "203.0.113.40"), "www.example.org.", 0);
        let cx = one.cx().with_once(OnceKey::random());
        let first = world.service::<Central>().call(&cx, message.clone()).await.unwrap();
        let again = world.service::<Central>().call(&cx, message).await.unwrap();
        assert_eq!(first, again);
        assert_eq!(all_zones(&world).await?.len(), 1);
        Ok(())
    });
}

#[test]
fn ptrs_of_moved_or_released_ips_are_removed() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (one, two) = (Caller::member(&world, "p1"), Caller::member(&world, "p2"));
        let ips = [ip("R1", 1, "203.0.113.1"), ip("R1", 2, "203.0.113.2"), ip("R1", 3, "203.0.113.3")];
        for ip in &ips {
            one.set(ip, "www.example.org.").await.unwrap();
        }
        let elsewhere = ip("R2", 4, "203.0.113.4");
        one.set(&elsewhere, "r2.example.org.").await.unwrap();
        // The first IP moves to another project, which does not see the old record and can create its own.
        assert_eq!(two.names(&ips[..1], &["R1"]).await, [None]);
        two.set(&ips[0], "theirs.example.org.").await.unwrap();
        // A stale Neutron response that still lists it under the first project removes nothing.
        let late = Caller { age: 9000, ..one };
        assert_eq!(late.names(&ips[..1], &[]).await, [None]);
        assert_eq!(late.set(&ips[0], "late.example.org.").await.unwrap_err().kind, "duplicate_recordset");
        // The second IP was released. Region R2 was not queried, so its record stays.
        let www = Some("www.example.org.".to_owned());
        let (left, both) = (&ips[1..], [www.clone(), www.clone()]);
        assert_eq!(one.names(&ips[2..], &["R1"]).await, std::slice::from_ref(&www));
        assert_eq!(one.names(left, &[]).await, both, "the list may be older than the record");
        world.advance(Duration::from_secs(301)).await;
        let blind = Caller { roles: "member", ..one };
        assert_eq!(blind.names(&[], &["R1"]).await, []);
        assert_eq!(
            one.names(left, &[]).await,
            both,
            "an empty list from a caller without read access must delete nothing"
        );
        assert_eq!(one.names(&ips[2..], &["R1"]).await, std::slice::from_ref(&www));
        assert_eq!(
            one.names(std::slice::from_ref(&elsewhere), &[]).await,
            [Some("r2.example.org.".to_owned())]
        );
        assert_eq!(two.names(&ips[..1], &["R1"]).await, [Some("theirs.example.org.".to_owned())]);
        assert_eq!(one.names(&ips[1..], &[]).await, [None, www]);
        // The third address now belongs to a new floating IP, which is looked up by id.
        let reassigned = ip("R1", 5, "203.0.113.3");
        assert_eq!(one.names(&[reassigned], &["R1"]).await, [None]);
        world
            .until("DNS to serve only the remaining records", async || {
                let mut left = Vec::new();
                for last in 1..=4 {
                    left.push(in_dns(&world, &format!("{last}.113.0.203.in-addr.arpa.")).await?.concat());
                }
                Ok(left == ["theirs.example.org.", "", "", "r2.example.org."])
            })
            .await
    });
}

#[test]
fn same_address_in_another_region_cannot_take_over_ptr() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (one, two) = (Caller::member(&world, "p1"), Caller::member(&world, "p2"));
        let (here, there) = (ip("R1", 1, "203.0.113.1"), ip("R2", 2, "203.0.113.1"));
        one.set(&here, "here.example.org.").await.unwrap();
        assert_eq!(two.names(std::slice::from_ref(&there), &["R2"]).await, [None]);
        assert_eq!(two.set(&there, "there.example.org.").await.unwrap_err().kind, "duplicate_recordset");
        assert_eq!(one.names(&[here], &["R1"]).await, [Some("here.example.org.".to_owned())]);
        Ok(())
    });
}

#[test]
fn ipv4_and_ipv6_reverse_zones_ignore_quotas() {
    run(async {
        let small = |config: &mut Settings| {
            config.central.quotas.zones = 1;
            config.central.quotas.zone_recordsets = 2;
        };
        let world = World::start(Spec::all_in_one().configured(small)).await?;
        let one = Caller::member(&world, "p1");
        for (number, address) in
            ["203.0.113.1", "203.0.113.2", "198.51.100.1", "2001:db8:0:1::1"].into_iter().enumerate()
        {
            one.set(&ip("R1", number as u128 + 1, address), "www.example.org.").await.unwrap();
        }
        let names: Vec<_> = all_zones(&world).await?.iter().map(|zone| zone["name"].clone()).collect();
        let v6 = "1.0.0.0.0.0.0.0.8.b.d.0.1.0.0.2.ip6.arpa.";
        assert_eq!(names, [json!(v6), json!("100.51.198.in-addr.arpa."), json!("113.0.203.in-addr.arpa.")]);
        let name = format!("1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.{v6}");
        world
            .until("the IPv6 record to resolve", async || {
                Ok(in_dns(&world, &name).await? == ["www.example.org."])
            })
            .await
    });
}

#[test]
fn managed_ptrs_respect_tlds_and_existing_records() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let one = Caller::member(&world, "p1");
        // Another project already has the reverse zone, with one record.
        let other = world.api().clone().member_of("p2");
        let zone = other.create_zone("113.0.203.in-addr.arpa.").await?;
        other.create_recordset(&zone.id, "9.113.0.203.in-addr.arpa.", "PTR", &["old.example.org."]).await?;
        assert_eq!(
            one.set(&ip("R1", 1, "203.0.113.9"), "www.example.org.").await.unwrap_err().kind,
            "duplicate_recordset"
        );
        let beside = one.set(&ip("R1", 2, "203.0.113.8"), "www.example.org.").await.unwrap();
        assert_eq!(beside.zone_id.to_string(), zone.id, "the existing zone must be reused");
        world.api().json(Method::POST, "/v2/tlds", Some(&json!({"name": "org"}))).await?;
        let refused = one.set(&ip("R1", 3, "198.51.100.1"), "www.example.org.").await.unwrap_err();
        assert_eq!(
            (refused.kind.as_ref(), refused.message.as_deref()),
            ("invalid_zone_name", Some("Invalid TLD"))
        );
        assert_eq!(all_zones(&world).await?.len(), 1, "a rejected request must not create a zone");
        Ok(())
    });
}

async fn until_served(world: &World, name: &str, host: &str) -> Result<(), Failure> {
    world.until("the PTR record to be served", async || Ok(in_dns(world, name).await?.concat() == host)).await
}

#[test]
fn ptr_joins_the_records_of_a_wider_zone_unless_it_is_another_projects() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (one, neutron) = (Caller::member(&world, "p1"), world.api().clone().member_of(MANAGED));
        let zone = neutron.create_zone("18.198.in-addr.arpa.").await?;
        neutron.create_recordset(&zone.id, "7.1.18.198.in-addr.arpa.", "PTR", &["old.example.org."]).await?;
        let mine = ip("R1", 1, "198.18.1.9");
        assert_eq!(one.set(&mine, "www.example.org.").await.unwrap().zone_id.to_string(), zone.id);
        neutron.create_recordset(&zone.id, "8.1.18.198.in-addr.arpa.", "PTR", &["new.example.org."]).await?;
        for (last, host) in [(7, "old.example.org."), (8, "new.example.org."), (9, "www.example.org.")] {
            until_served(&world, &format!("{last}.1.18.198.in-addr.arpa."), host).await?;
        }
        assert_eq!(one.names(std::slice::from_ref(&mine), &[]).await, [Some("www.example.org.".to_owned())]);
        one.unset(&mine).await.unwrap();
        until_served(&world, "9.1.18.198.in-addr.arpa.", "").await?;
        // The wider zone does not answer for a network that it delegates.
        neutron.create_recordset(&zone.id, "2.18.198.in-addr.arpa.", "NS", &["ns.example.net."]).await?;
        let delegated = one.set(&ip("R1", 2, "198.18.2.9"), "www.example.org.").await.unwrap();
        assert_ne!(delegated.zone_id.to_string(), zone.id);

        let other = world.api().clone().member_of("p2");
        other.create_zone("19.198.in-addr.arpa.").await?;
        let refused = one.set(&ip("R1", 3, "198.19.1.9"), "www.example.org.").await.unwrap_err();
        assert_eq!(refused.kind, "illegal_child");
        Ok(())
    });
}

#[test]
fn ptr_moves_to_a_closer_zone_unless_it_is_another_projects() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (one, neutron) = (Caller::member(&world, "p1"), world.api().clone().member_of(MANAGED));
        let zone_of_120_bits =
            |subnet: u8| format!("{}{subnet}.0.0.0.0.0.0.0.8.b.d.0.1.0.0.2.ip6.arpa.", "0.".repeat(14));
        let mine = ip("R1", 1, "2001:db8:0:1::1");
        one.set(&mine, "old.example.org.").await.unwrap();
        let zone = neutron.create_zone(&zone_of_120_bits(1)).await?;
        assert_eq!(one.set(&mine, "new.example.org.").await.unwrap().zone_id.to_string(), zone.id);
        until_served(&world, &format!("1.0.{}", zone_of_120_bits(1)), "new.example.org.").await?;
        one.unset(&mine).await.unwrap();
        assert_eq!(one.names(&[mine], &[]).await, [None], "the record in the /64 must be gone too");

        let other = world.api().clone().member_of("p2");
        other.create_zone(&zone_of_120_bits(2)).await?;
        let refused = one.set(&ip("R1", 2, "2001:db8:0:2::1"), "www.example.org.").await.unwrap_err();
        assert_eq!(refused.kind, "illegal_parent");
        Ok(())
    });
}

#[test]
fn new_reverse_zones_copy_the_ptrs_that_they_would_hide() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (one, neutron) = (Caller::member(&world, "p1"), world.api().clone().member_of(MANAGED));
        let wide = neutron.create_zone("18.198.in-addr.arpa.").await?;
        let ips = [ip("R1", 1, "198.18.2.9"), ip("R1", 2, "198.18.3.9"), ip("R1", 3, "198.18.12.9")];
        for ip in &ips {
            one.set(ip, "www.example.org.").await.unwrap();
        }
        let (second, third) = tokio::join!(
            neutron.create_zone("2.18.198.in-addr.arpa."),
            neutron.create_zone("3.18.198.in-addr.arpa.")
        );
        let (second, third) = (second?, third?);
        for (zone, network, count) in [(&second, 2, 1), (&third, 3, 1), (&wide, 12, 3)] {
            let name = format!("9.{network}.18.198.in-addr.arpa.");
            active(&world, zone.id.parse().unwrap()).await?;
            until_served(&world, &name, "www.example.org.").await?;
            let path = format!("/v2/zones/{}/recordsets?type=PTR", zone.id);
            let (_, listed) = neutron.json(Method::GET, &path, None).await?;
            let names: Vec<_> =
                listed["recordsets"].as_array().unwrap().iter().map(|set| &set["name"]).collect();
            assert!(names.len() == count && names.contains(&&json!(name)), "{names:?}");
        }
        assert_eq!(one.names(&ips, &[]).await, vec![Some("www.example.org.".to_owned()); 3]);
        one.unset(&ips[0]).await.unwrap();
        assert_eq!(one.names(&ips[..1], &[]).await, [None]);
        until_served(&world, "9.2.18.198.in-addr.arpa.", "").await?;
        // The parent answers again when the child is gone.
        neutron.delete_zone(&third.id).await?;
        world.until("the child to be deleted", async || Ok(all_zones(&world).await?.len() == 2)).await?;
        assert_eq!(one.names(&ips[1..2], &[]).await, [Some("www.example.org.".to_owned())]);
        until_served(&world, "9.3.18.198.in-addr.arpa.", "www.example.org.").await
    });
}

#[test]
fn imported_reverse_zone_warns_of_the_ptrs_that_it_hides() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let neutron = world.api().clone().member_of(MANAGED);
        neutron.create_zone("198.in-addr.arpa.").await?;
        for (number, address) in [(1, "198.18.1.9"), (2, "198.18.2.9"), (3, "198.18.3.9")] {
            Caller::member(&world, "p1").set(&ip("R1", number, address), "www.example.org.").await.unwrap();
        }
        let file = "$ORIGIN 18.198.in-addr.arpa.\n$TTL 60\n@ SOA a. b. 1 1 1 1 1\n\
                    9.1 PTR own.example.org.\n2 NS ns.example.net.\n";
        let zone = neutron.import_zone(file).await?.id;
        let warning = "hides in its parent: 2, such as 9.1.18.198.in-addr.arpa.;";
        let imports = neutron.read("/v2/zones/tasks/imports").await.to_string();
        let status = neutron.in_zone(&zone).read("/nameservers/status").await.to_string();
        assert!(imports.contains(warning) && status.contains(warning), "{imports} {status}");
        until_served(&world, "9.3.18.198.in-addr.arpa.", "www.example.org.").await
    });
}

#[test]
fn ptr_below_a_secondary_zone_gets_its_own_zone() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (one, neutron) = (Caller::member(&world, "p1"), world.api().clone().member_of(MANAGED));
        let wide = json!({"name": "20.198.in-addr.arpa.", "type": "SECONDARY", "masters": ["192.0.2.1"]});
        assert_eq!(neutron.json(Method::POST, "/v2/zones", Some(&wide)).await?.0, 202);
        let made = one.set(&ip("R1", 1, "198.20.1.1"), "www.example.org.").await.unwrap();
        assert_eq!(neutron.zone(&made.zone_id.to_string()).await?.name, "1.20.198.in-addr.arpa.");
        until_served(&world, "1.1.20.198.in-addr.arpa.", "www.example.org.").await
    });
}

#[test]
fn ptr_is_refused_if_its_zone_would_hide_records_of_a_secondary_zone() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (one, neutron) = (Caller::member(&world, "p1"), world.api().clone().member_of(MANAGED));
        let text = "$TTL 300\n@ SOA ns.example.net. a.example.net. 1 3600 600 86400 60\n@ NS ns.example.net.\n\
                    7.17 PTR mail.example.org.\n8 NS ns.example.net.\n";
        world.master("192.0.2.1")?.serve("20.198.in-addr.arpa.", text)?;
        let wide = json!({"name": "20.198.in-addr.arpa.", "type": "SECONDARY", "masters": ["192.0.2.1"]});
        let (_, wide) = neutron.json(Method::POST, "/v2/zones", Some(&wide)).await?;
        active(&world, wide["id"].as_str().unwrap().parse().unwrap()).await?;
        let refused = one.set(&ip("R1", 1, "198.20.17.8"), "www.example.org.").await.unwrap_err();
        assert_eq!(refused.kind, "bad_request");
        assert_eq!(all_zones(&world).await?.len(), 1);
        // One network has no records, and the other is delegated.
        one.set(&ip("R1", 2, "198.20.7.8"), "www.example.org.").await.unwrap();
        one.set(&ip("R1", 3, "198.20.8.8"), "www.example.org.").await.unwrap();
        Ok(())
    });
}

#[test]
fn ptr_prefers_the_pool_of_new_zones() {
    run(async {
        let by_id = |config: &mut Settings| {
            config.central.scheduler_filters =
                vec![SchedulerFilter::PoolIdAttribute, SchedulerFilter::InDoubtDefaultPool];
        };
        let world = World::start(Spec::all_in_one().configured(by_id)).await?;
        let (one, admin) =
            (Caller::member(&world, "p1"), world.api().clone().caller(MANAGED, "admin,member,reader"));
        let pool = json!({"name": "inner", "ns_records": [{"priority": 1, "hostname": "ns.inner.example."}]});
        let (status, pool) = admin.json(Method::POST, "/v2/pools", Some(&pool)).await?;
        assert_eq!(status, 201, "{pool}");
        let key = json!({"name": "inner", "algorithm": "hmac-sha256", "secret": "c2VjcmV0IG9mIDE2IG9jdA==",
            "scope": "POOL", "resource_id": pool["id"]});
        assert_eq!(admin.json(Method::POST, "/v2/tsigkeys", Some(&key)).await?.0, 201);
        for name in ["113.0.203.in-addr.arpa.", "18.198.in-addr.arpa.", "100.51.198.in-addr.arpa."] {
            let zone = json!({"name": name, "email": "a@example.org", "attributes": {"pool_id": pool["id"]}});
            assert_eq!(admin.json(Method::POST, "/v2/zones", Some(&zone)).await?.0, 202);
        }
        world.advance(Duration::from_secs(1)).await;
        admin.create_zone("113.0.203.in-addr.arpa.").await?;
        let default = json!(PoolId::DEFAULT.to_string());
        // The /24 is in both pools; only a /16 is in the other pool; the /24 is only in the other pool.
        for (number, address, wanted) in
            [(1, "203.0.113.9", &default), (2, "198.18.1.9", &default), (3, "198.51.100.9", &pool["id"])]
        {
            let made = one.set(&ip("R1", number, address), "www.example.org.").await.unwrap();
            assert_eq!(admin.zone(&made.zone_id.to_string()).await?.rest["pool_id"], *wanted, "{address}");
        }
        // A wider zone in the pool of new zones comes before a /24 in the other pool.
        let wide = admin.create_zone("51.198.in-addr.arpa.").await?;
        let made = one.set(&ip("R1", 3, "198.51.100.9"), "new.example.org.").await.unwrap();
        assert_eq!(made.zone_id.to_string(), wide.id);
        Ok(())
    });
}

#[test]
fn conflict_names_the_recordset_but_not_its_project() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let name = "9.113.0.203.in-addr.arpa.";
        let other = world.member_of("p2");
        let zone = other.create_zone("113.0.203.in-addr.arpa.").await?;
        let ptr = json!({"name": name, "type": "PTR", "records": ["old.example.org."]});
        let id = other.in_zone(&zone.id).post("/recordsets", ptr).await.is(202).id();
        let address = ip("R1", 1, "203.0.113.9");
        let refused = Caller::member(&world, "p1").set(&address, "www.example.org.").await.unwrap_err();
        let expected = format!(
            "Duplicate RecordSet: {name} PTR (id {id}) belongs to another project; ask the cloud's operator to \
             have it removed"
        );
        assert_eq!(refused.message, Some(expected));
        Ok(())
    });
}
