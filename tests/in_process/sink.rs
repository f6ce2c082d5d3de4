//! The sink's handlers and central's rules for their records, through events injected into a world.

use std::collections::BTreeSet;
use std::time::Duration;

use hickory_proto::rr::RecordType;
use ordain::actors::central::api::Central;
use ordain::actors::central::api::sink::ApplyResources;
use ordain::actors::sink::{Change, Handler, Handlers, Malformed, Notification, Target};
use ordain::internal::actors::central::{CentralDependencies, CentralService};
use ordain::internal::transport::Handle as _;
use ordain::testing::{Failure, Spec, World, run};
use ordain::transport::{Cx, FaultCode};
use ordain_config::{HandlerConfig, Settings};
use ordain_domain::auth::policy::{Policy, PolicyInForce};
use rand::SeedableRng as _;
use rand::seq::SliceRandom as _;
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::events::{
    enveloped, floating_ip_deleted, floating_ip_deletion_requested, floating_ip_updated, instance_created,
    instance_deleted,
};
use crate::support::zones::apply_pools;

/// A world whose handlers both write to `vm.example.`.
struct Cloud {
    world: World,
    zone: String,
}

impl Cloud {
    async fn start() -> Result<Self, Failure> {
        Self::start_with(Spec::all_in_one(), |_| {}).await
    }

    async fn start_with(
        spec: Spec,
        configure_nova: impl FnOnce(&mut HandlerConfig),
    ) -> Result<Self, Failure> {
        let world = World::start(spec).await?;
        let zone = world.api().create_zone("vm.example.").await?.id;
        let mut handlers =
            ["nova_fixed", "neutron_floatingip"].map(|name| HandlerConfig::new(name, zone.parse().unwrap()));
        configure_nova(&mut handlers[0]);
        Ok(Self { world: world.with_sink(Handlers::standard(), handlers.into()).await?, zone })
    }

    /// Injects an event that must be accepted.
    async fn send(&self, event: &Value) -> Result<(), Failure> {
        assert_eq!(self.world.inject(event).await?.problems, Vec::<String>::new(), "{event}");
        Ok(())
    }

    /// Injects an event and returns the reasons for its rejection.
    async fn problems(&self, event: &Value) -> Result<String, Failure> {
        Ok(self.world.inject(event).await?.problems.join("; "))
    }

    async fn recordsets(&self) -> Result<Vec<Value>, Failure> {
        let path = format!("/v2/zones/{}/recordsets?limit=max", self.zone);
        let page = self.world.api().get(&path).await.body;
        let sets = page["recordsets"].as_array().unwrap().iter();
        Ok(sets.filter(|set| set["name"] != "vm.example.").cloned().collect())
    }

    /// The records below the apex, sorted, as `LABELS DATA`.
    async fn records(&self) -> Result<Vec<String>, Failure> {
        let mut records = BTreeSet::new();
        for set in self.recordsets().await? {
            let name = set["name"].as_str().unwrap().trim_end_matches(".vm.example.");
            let data = set["records"].as_array().unwrap();
            assert!(!data.is_empty(), "{set}");
            records.extend(data.iter().map(|data| format!("{name} {}", data.as_str().unwrap())));
        }
        Ok(records.into_iter().collect())
    }
}

fn templates(texts: &[&str]) -> Vec<ordain_domain::sink::Template> {
    texts.iter().map(|text| text.parse().unwrap()).collect()
}

#[test]
fn rollback_does_not_restore_the_record_of_a_deleted_instance() {
    run(async {
        let cloud = Cloud::start().await?;
        let Cloud { world, zone } = &cloud;
        cloud.send(&instance_created("a", "web", &["10.0.0.1"])).await?;
        world.zone_becomes(zone, "ACTIVE").await?;
        let back = json!({"serial": world.api().zone(zone).await?.serial});
        cloud.send(&instance_deleted("a")).await?;
        let path = format!("/v2/zones/{zone}/tasks/rollback");
        world.api().post(&path, &back).await.is(200);
        cloud.send(&instance_created("b", "web", &["10.0.0.2"])).await?;
        world.zone_becomes(zone, "ACTIVE").await?;
        assert_eq!(world.resolve("web.vm.example.", RecordType::A).await?, ["10.0.0.2"]);
        Ok(())
    });
}

#[test]
fn name_below_a_dname_is_a_conflict() {
    run(async {
        let cloud = Cloud::start().await?;
        cloud.world.api().create_recordset(&cloud.zone, "vm.example.", "DNAME", &["example.net."]).await?;
        let problems = cloud.problems(&instance_created("a", "web", &["10.0.0.1"])).await?;
        assert!(problems.contains("below the DNAME record at vm.example."), "{problems}");
        assert_eq!(cloud.records().await?, [""; 0]);
        Ok(())
    });
}

#[test]
fn address_of_a_name_server_is_a_conflict() {
    run(async {
        let cloud = Cloud::start().await?;
        let pool = json!([{"name": "default", "ns_records": [{"hostname": "ns1.vm.example."}],
            "attributes": {"ns_addresses_1": "ns1.vm.example. 192.0.2.1"}}]);
        apply_pools(&cloud.world, &pool.to_string()).await?;
        let problems = cloud.problems(&instance_created("a", "ns1", &["10.0.0.1"])).await?;
        assert!(problems.contains("belongs to a name server of the pool"), "{problems}");
        assert_eq!(cloud.records().await?, ["ns1 192.0.2.1"]);
        Ok(())
    });
}

#[test]
fn instances_share_a_recordset_and_reach_the_name_server() {
    run(async {
        let cloud = Cloud::start().await?;
        let resolve = async |kind| {
            cloud.world.zone_becomes(&cloud.zone, "ACTIVE").await?;
            cloud.world.resolve("web.vm.example.", kind).await
        };
        cloud.send(&instance_created("a", "web", &["10.0.0.1", "10.0.0.2", "2001:db8::1"])).await?;
        cloud.send(&enveloped(&instance_created("b", "Web", &["10.0.0.2", "10.0.0.3"]))).await?;
        assert_eq!(resolve(RecordType::A).await?, ["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
        assert_eq!(resolve(RecordType::AAAA).await?, ["2001:db8::1"]);
        cloud.send(&instance_deleted("a")).await?;
        assert_eq!(resolve(RecordType::A).await?, ["10.0.0.2", "10.0.0.3"]);
        assert!(resolve(RecordType::AAAA).await?.is_empty());
        cloud.send(&instance_deleted("b")).await?;
        assert!(resolve(RecordType::A).await?.is_empty() && cloud.records().await?.is_empty());
        Ok(())
    });
}

#[test]
fn all_template_fields_are_available() {
    run(async {
        let cloud = Cloud::start_with(Spec::all_in_one(), |nova| {
            nova.formatv4 = templates(&[
                "%(octet3)s.%(octet2)s.%(octet1)s.%(octet0)s.v%(ip_version)s.%(zone)s",
                "%(ip_address)s.%(label)s.%(project)s.%(zone)s",
                "%(hostname)s-%(vcpus)d.%(zone)s",
            ]);
            nova.formatv6 = templates(&["%(ip_address)s.%(zone)s", "%(octet2)s.%(hextet7)s.%(zone)s"]);
        })
        .await?;
        let mut event = instance_created("a", "db", &["10.1.2.3", "2001:db8::f"]);
        event["payload"]["zone"] = json!("other.example.");
        cloud.send(&event).await?;
        assert_eq!(
            cloud.records().await?,
            [
                "10-1-2-3.lan.green 10.1.2.3",
                "2001-db8--f 2001:db8::f",
                "3.2.1.10.v4 10.1.2.3",
                "db-2 10.1.2.3",
                "f.000f 2001:db8::f"
            ]
        );
        // A name that cannot be built does not cost the others.
        let mut event = instance_created("b", "mail", &["10.1.2.4"]);
        event["_context_project_name"] = Value::Null;
        assert!(cloud.problems(&event).await?.contains("the field project is missing"));
        assert!(cloud.records().await?.contains(&String::from("mail-2 10.1.2.4")));
        Ok(())
    });
}

#[test]
fn order_and_duplicates_do_not_matter() {
    let revised = |revision: u32, second, associated| {
        let mut event = floating_ip_updated("skewed", second, "192.0.2.4", associated);
        event["payload"]["floatingip"]["revision_number"] = json!(revision);
        event
    };
    let events = [
        instance_created("gone", "web", &["10.0.0.1"]),
        instance_deleted("gone"),
        instance_created("kept", "web", &["10.0.0.1", "10.0.0.2"]),
        floating_ip_updated("released", 1, "192.0.2.1", true),
        floating_ip_deleted("released"),
        floating_ip_updated("detached", 1, "192.0.2.2", true),
        floating_ip_updated("detached", 2, "192.0.2.2", false),
        floating_ip_updated("moved", 1, "192.0.2.3", true),
        floating_ip_deletion_requested("moved"),
        floating_ip_updated("moved", 2, "192.0.2.3", false),
        floating_ip_updated("moved", 3, "192.0.2.3", true),
        revised(1, 9, true),
        revised(2, 8, false),
    ];
    for seed in 0..6 {
        let mut deliveries: Vec<&Value> = events.iter().chain(&events).collect();
        deliveries.shuffle(&mut rand::rngs::StdRng::seed_from_u64(seed));
        run(async {
            let cloud = Cloud::start_with(Spec::held(), |_| {}).await?;
            for event in deliveries {
                cloud.send(event).await?;
            }
            let expected = ["192-0-2-3 192.0.2.3", "web 10.0.0.1", "web 10.0.0.2"];
            assert_eq!(cloud.records().await?, expected, "seed {seed}");
            Ok(())
        });
    }
}

#[test]
fn a_duplicate_leaves_the_zone_unchanged() {
    run(async {
        let (cloud, event) = (Cloud::start().await?, instance_created("a", "web", &["10.0.0.1"]));
        cloud.send(&event).await?;
        cloud.world.zone_becomes(&cloud.zone, "ACTIVE").await?;
        let before = cloud.recordsets().await?;
        cloud.send(&event).await?;
        assert_eq!(cloud.world.api().zone(&cloud.zone).await?.status, "ACTIVE");
        assert_eq!(cloud.recordsets().await?, before);
        Ok(())
    });
}

#[test]
fn records_of_users_are_never_changed() {
    run(async {
        let cloud = Cloud::start().await?;
        let (api, zone) = (cloud.world.api(), &cloud.zone);
        let www = api.create_recordset(zone, "www.vm.example.", "A", &["192.0.2.80"]).await?;
        api.create_recordset(zone, "alias.vm.example.", "CNAME", &["www.vm.example."]).await?;
        api.create_zone("sub.vm.example.").await?;
        let taken = instance_created("a", "www", &["10.0.0.1"]);
        assert!(cloud.problems(&taken).await?.contains("www.vm.example. A: a user's recordset"));
        assert!(cloud.problems(&instance_created("b", "alias", &["10.0.0.2"])).await?.contains("CNAME"));
        assert!(
            cloud.problems(&instance_created("c", "x.sub", &["10.0.0.3"])).await?.contains("sub.vm.example.")
        );
        cloud.send(&instance_created("d", "www", &["192.0.2.80"])).await?;
        cloud.send(&instance_deleted("d")).await?;
        assert_eq!(cloud.records().await?, ["alias www.vm.example.", "www 192.0.2.80"]);

        // The event can be replayed once the name is free. Only an administrator can then edit the recordset.
        api.delete_recordset(zone, &www.id).await?;
        cloud.send(&taken).await?;
        let sets = cloud.recordsets().await?;
        let id = sets.iter().find(|set| set["type"] == "A").unwrap()["id"].as_str().unwrap();
        let edit = json!({"records": ["10.0.0.1", "192.0.2.81"]});
        assert!(api.update_recordset(zone, id, &edit).await.is_err());
        api.clone()
            .with("X-Designate-Edit-Managed-Records", "true")
            .update_recordset(zone, id, &edit)
            .await?;
        cloud.send(&instance_deleted("a")).await?;
        assert_eq!(cloud.records().await?, ["alias www.vm.example.", "www 192.0.2.81"]);
        Ok(())
    });
}

#[test]
fn malformed_events_are_rejected_with_the_reason() {
    run(async {
        let cloud = Cloud::start().await?;
        let with = |pointer: &str, value: Value| {
            let mut event = instance_created("a", "web", &["10.0.0.1"]);
            *event.pointer_mut(pointer).unwrap() = value;
            event
        };
        let many: Vec<Value> = (0..300).map(|n| json!({"address": format!("fd00::{n}")})).collect();
        for (event, reason) in [
            (json!([1]), "not a JSON object"),
            (json!({"oslo.version": "3.0", "oslo.message": "{}"}), "oslo.version"),
            (json!({"oslo.version": "2.0", "oslo.message": "{"}), "oslo.message is not valid JSON"),
            (json!({"payload": {}}), "event_type is missing"),
            (with("/timestamp", json!("noon")), "timestamp is not a time"),
            (with("/payload", json!("text")), "payload.instance_id is missing"),
            (with("/payload/instance_id", json!("a\0")), "the resource id must be"),
            (with("/payload/fixed_ips", Value::Null), "payload.fixed_ips is missing"),
            (with("/payload/fixed_ips", json!(many)), "more than 256 records"),
            (
                with("/payload/fixed_ips/0/address", json!("10.0.0")),
                "fixed_ips.0.address is not an IP address",
            ),
            (with("/payload/fixed_ips/0/version", json!(6)), "contradicts the address"),
            (with("/payload/hostname", json!("*")), "cannot be part of a host name"),
            (with("/payload/hostname", json!("www.other.example.")), "is invalid"),
            (
                json!({"event_type": "floatingip.update.end", "payload": {"floatingip": {"id": "f"}}}),
                "fixed_ip_address",
            ),
        ] {
            let problems = cloud.problems(&event).await?;
            assert!(problems.contains(reason), "{event}: {problems}");
        }
        cloud.send(&json!({"event_type": "volume.create.end", "timestamp": 1, "payload": 2})).await?;
        assert_eq!(cloud.records().await?, Vec::<String>::new());
        cloud.world.api().delete_zone(&cloud.zone).await?;
        cloud.world.zone_vanishes(&cloud.zone).await?;
        assert!(cloud.problems(&instance_deleted("a")).await?.contains(&cloud.zone));
        Ok(())
    });
}

#[test]
fn a_recordset_is_limited_to_what_name_servers_accept() {
    run(async {
        let cloud = Cloud::start().await?;
        let addresses: Vec<String> = (1..=100).map(|n| format!("10.0.0.{n}")).collect();
        cloud
            .send(&instance_created("a", "web", &addresses.iter().map(String::as_str).collect::<Vec<_>>()))
            .await?;
        assert!(
            cloud.problems(&instance_created("b", "web", &["10.0.1.1"])).await?.contains("more than 100")
        );
        assert_eq!(cloud.records().await?.len(), 100);
        Ok(())
    });
}

#[test]
fn tombstones_expire_and_live_resources_do_not() {
    run(async {
        let (cloud, ttl) = (Cloud::start().await?, Duration::from_secs(200));
        // Applies the same states again with a short lifetime.
        let mut states = Vec::new();
        for event in
            [floating_ip_updated("f", 2, "192.0.2.1", true), floating_ip_updated("g", 2, "192.0.2.2", false)]
        {
            states.extend(cloud.world.inject(&event).await?.effects.into_iter().map(|effect| effect.state));
        }
        let apply = ApplyResources {
            zone_id: cloud.zone.parse()?,
            states,
            tombstone_ttl: ttl.as_secs(),
            dry_run: false,
        };
        cloud.world.service::<Central>().call(&Cx::system(ttl), apply).await?;
        let late = floating_ip_updated("g", 1, "192.0.2.2", true);
        cloud.world.advance(ttl / 2).await;
        cloud.send(&late).await?;
        assert_eq!(cloud.records().await?, ["192-0-2-1 192.0.2.1"]);
        cloud.world.advance(ttl).await;
        cloud.send(&late).await?;
        cloud.send(&floating_ip_updated("f", 1, "192.0.2.1", false)).await?;
        assert_eq!(cloud.records().await?, ["192-0-2-1 192.0.2.1", "192-0-2-2 192.0.2.2"]);
        Ok(())
    });
}

#[test]
fn batch_ends_at_its_deadline_and_keeps_what_it_has_done() {
    run(async {
        let (cloud, elsewhere) = (Cloud::start().await?, Cloud::start().await?);
        let mut states = Vec::new();
        for event in
            [floating_ip_updated("f", 2, "192.0.2.1", true), floating_ip_updated("g", 2, "192.0.2.2", true)]
        {
            let effects = elsewhere.world.inject(&event).await?.effects;
            states.extend(effects.into_iter().map(|effect| effect.state));
        }
        let apply =
            ApplyResources { zone_id: cloud.zone.parse()?, states, tombstone_ttl: 60, dry_run: false };
        // A transport would not deliver an expired message, so the test calls the handler itself.
        let (world, policy) = (&cloud.world, PolicyInForce::new(Policy::defaults().unwrap()));
        let dependencies =
            CentralDependencies::new(world.store().clone(), world.clock(), policy.into(), world.service());
        let central = CentralService::from_settings(&Settings::default(), dependencies);

        let fault = central.handle(&Cx::system(Duration::ZERO), apply.clone()).await.unwrap_err();
        assert_eq!(fault.code, FaultCode::Timeout);
        assert_eq!(cloud.records().await?, ["192-0-2-1 192.0.2.1"]);
        central.handle(&Cx::system(Duration::from_secs(30)), apply).await?;
        assert_eq!(cloud.records().await?, ["192-0-2-1 192.0.2.1", "192-0-2-2 192.0.2.2"]);
        Ok(())
    });
}

#[test]
fn unusual_database_error_rejects_no_event() {
    run(async {
        let cloud = Cloud::start().await?;
        let store = cloud.world.store();
        let refuse =
            "CREATE TRIGGER refuse BEFORE INSERT ON recordsets BEGIN SELECT RAISE(ABORT, 'unusual'); END";
        store.transact(|tx| tx.execute(refuse.into(), Vec::new())).await?;
        let event = instance_created("a", "web", &["10.0.0.1"]);
        let outcome = cloud.problems(&event).await;
        assert!(outcome.is_err(), "{outcome:?}");

        store.transact(|tx| tx.execute("DROP TRIGGER refuse".into(), Vec::new())).await?;
        cloud.send(&event).await?;
        assert_eq!(cloud.records().await?, ["web 10.0.0.1"]);
        Ok(())
    });
}

#[derive(Debug)]
struct Panicking;

impl Handler for Panicking {
    fn accepts(&self, _: &str) -> bool {
        true
    }

    fn handle(&self, _: &Notification, _: Target<'_>) -> Result<Option<Change>, Malformed> {
        panic!("a bug in a custom handler");
    }
}

#[test]
fn a_failing_handler_does_not_stop_the_others() {
    run(async {
        let Cloud { world, zone } = Cloud::start().await?;
        let enabled = ["buggy", "nova_fixed"].map(|name| HandlerConfig::new(name, zone.parse().unwrap()));
        let world = world.with_sink(Handlers::standard().with("buggy", Panicking), enabled.to_vec()).await?;
        let cloud = Cloud { world, zone };
        let problems = cloud.problems(&instance_created("a", "web", &["10.0.0.1"])).await?;
        assert_eq!(problems, "buggy: the handler panicked");
        assert_eq!(cloud.records().await?, ["web 10.0.0.1"]);
        let unknown = cloud.world.with_sink(Handlers::standard(), enabled.into()).await.unwrap_err();
        assert!(unknown.to_string().contains("buggy does not exist"), "{unknown}");
        Ok(())
    });
}
