//! Central enforces a token's rules by itself, whatever an API sends it. These tests also pin how rules are encoded.

use std::sync::Arc;
use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::recordsets::{DeleteRecordset, GetRecordset};
use ordain::actors::central::api::zones::{DeleteZone, GetQuotas, GetZone};
use ordain::internal::transport::{OnceKey, Parcel, Want, frame};
use ordain::testing::run;
use ordain::transport::{Cx, FaultCode, InProcess, Message};
use ordain_config::Settings;
use ordain_domain::auth::identity::Identity;
use ordain_domain::ids::{ProjectId, UpdateKeyId, ZoneId};
use ordain_domain::zone::update::key::Grant;
use ordain_store::Store;
use serde::{Deserialize, Serialize};

use super::{TokenWorld, txt};
use crate::support::central::{member, new_zone, rig};

/// An admin of `p1` whose token has one rule.
fn caller(token: &str, zone: &str, names: &str) -> Identity {
    let rule = format!("rule {zone} {{\"names\":[\"{names}\"],\"types\":null}}");
    let entries = [&format!("token {token}"), "rules", &rule].map(|entry| format!("\u{1f}{entry}"));
    let roles = std::iter::once(String::from("admin")).chain(entries).collect();
    Identity { project: Some(ProjectId::new("p1")), roles, ..Identity::default() }
}

fn context(caller: Identity) -> Cx {
    Cx::new(caller, Duration::from_secs(30))
}

#[test]
fn other_messages_and_flags_are_refused() {
    run(async {
        let site = TokenWorld::start().await;
        let (zone, central) = (site.zone("example.org.").await, site.world.service::<Central>());
        let (id, mut caller) = (zone.parse()?, caller("a", &zone, "*"));
        let cx = context(caller.clone());
        central.call(&cx, GetZone { id }).await?;
        assert_eq!(central.call(&cx, DeleteZone { id }).await.unwrap_err().code, FaultCode::Forbidden);
        // No policy rule guards this one.
        assert_eq!(
            central.call(&cx, GetQuotas { project: None }).await.unwrap_err().code,
            FaultCode::Forbidden
        );
        caller.flags.all_projects = true;
        assert_eq!(
            central.call(&context(caller), GetZone { id }).await.unwrap_err().code,
            FaultCode::Forbidden
        );
        Ok(())
    });
}

#[test]
fn central_that_a_program_mounts_has_the_gate_too() {
    run(async {
        let store = Store::open("sqlite::memory:").await.unwrap();
        let rig = rig(store, Arc::new(InProcess::through_codec()), Settings::default().central).await;
        rig.central.call(&member("p1"), GetQuotas { project: None }).await.unwrap();
        let cx = context(caller("a", &uuid::Uuid::nil().to_string(), "*"));
        let refused = rig.central.call(&cx, GetQuotas { project: None }).await.unwrap_err();
        assert_eq!(refused.code, FaultCode::Forbidden);
        Ok(())
    });
}

#[test]
fn stored_reply_goes_only_to_the_token_that_earned_it() {
    run(async {
        let site = TokenWorld::start().await;
        let (zone, other) = (site.zone("example.org.").await, site.zone("example.net.").await);
        let (id, central) =
            (txt(&site.admin, &zone, "a.example.org.").await.parse()?, site.world.service::<Central>());
        let (key, delete) = (OnceKey::random(), DeleteRecordset { zone_id: zone.parse()?, id });
        let (owner, outsider) = (context(caller("a", &zone, "a.*")), context(caller("b", &other, "*")));
        let unseen = central.call(&outsider, GetRecordset { zone_id: None, id }).await;
        assert_eq!(unseen.unwrap_err().kind, "recordset_not_found");

        let first = central.call(&owner.with_once(key), delete.clone()).await?;
        assert_eq!(central.call(&owner.with_once(key), delete.clone()).await?, first);
        assert_eq!(central.call(&outsider.with_once(key), delete).await.unwrap_err().kind, "zone_not_found");
        Ok(())
    });
}

/// The wire form of central's private message.
#[derive(Clone, Serialize, Deserialize)]
struct CreateUpdateKeyBy {
    zone_id: ZoneId,
    name: String,
    grant: Grant,
    same_as: Option<UpdateKeyId>,
    user_name: Option<String>,
}

impl Message for CreateUpdateKeyBy {
    type To = Central;
    type Reply = String;
    const NAME: &'static str = "create_update_key_by";
}

#[test]
fn revoked_token_that_an_api_still_accepts_makes_no_key() {
    run(async {
        let store = Store::open("sqlite::memory:").await.unwrap();
        let rig = rig(store, Arc::new(InProcess::through_codec()), Settings::default().central).await;
        let zone_id = rig.central.call(&member("p1"), new_zone("example.org.")).await?.id;
        let roles = vec![String::from("admin"), format!("\u{1f}token {}", uuid::Uuid::new_v4())];
        let cx = context(Identity { project: Some(ProjectId::new("p1")), roles, ..Identity::default() });
        let create = CreateUpdateKeyBy {
            zone_id,
            name: "k".into(),
            grant: Grant::default(),
            same_as: None,
            user_name: None,
        };
        let refusal = rig.central.call(&cx, create).await.unwrap_err();
        assert_eq!(refusal.message.as_deref(), Some("This token has been revoked"));
        Ok(())
    });
}

#[test]
fn restrictions_travel_in_a_header_schema_of_their_own() {
    run(async {
        let caller = caller("a", &uuid::Uuid::nil().to_string(), "*");
        let parcel = Parcel::new(context(caller.clone()), Want::Reply, GetQuotas { project: None });
        let written = frame::write_request(&parcel, u16::MAX)?;
        assert_eq!(written[6..8], [0, 3]);
        assert_eq!(*frame::read_request(&written)?.cx.caller, caller);
        Ok(())
    });
}
