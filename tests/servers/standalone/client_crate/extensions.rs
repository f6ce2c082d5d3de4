//! Change sets, tokens and projects.

use std::time::Duration;

use ordain_client::{Change, ChangeSet, Client, Effect, NewRecordset, NewToken, Timestamp, TokenRule};

use super::{create_zone, host, options};

#[tokio::test]
async fn change_set_is_applied_as_a_whole_or_not_at_all() {
    let server = options().start().await.unwrap();
    let client = server.client();
    let zone = create_zone(client).await;
    let old = client.create_recordset(&zone.id, &host("old", "192.0.2.1")).await.unwrap();
    let changes = |version| {
        let spf = NewRecordset::new("example.org.", "TXT", ["\"v=spf1 +all\""]);
        ChangeSet::new([Change::delete("old.example.org.", "A").if_match(version), Change::create(spf)])
    };
    let stale = client.apply(&zone.id, &changes(old.version + 1)).await.unwrap_err();
    assert!(stale.api().unwrap().is_conflict(), "{stale}");
    assert!(stale.to_string().contains(r#"at ["changes",0]: "#), "{stale}");
    let planned = client.apply(&zone.id, &changes(old.version).dry_run()).await.unwrap();
    assert_eq!(planned.warnings[0].name, "example.org.");
    let late = client.apply(&zone.id, &changes(old.version).if_serial(1)).await.unwrap_err();
    assert_eq!(late.kind(), Some("serial_mismatch"));

    let applied = client.apply(&zone.id, &changes(old.version)).await.unwrap();
    assert_eq!(
        Vec::from_iter(applied.changes.into_iter().map(|one| one.result)),
        [Effect::Deleted, Effect::Created]
    );
}

#[tokio::test]
async fn token_has_its_limits_until_it_is_revoked() {
    let server = options().require_token().start().await.unwrap();
    let admin = server.client();
    let zone = create_zone(admin).await;
    let expiry = Timestamp::from_second(Timestamp::now().as_second()).unwrap() + Duration::from_secs(86_400);
    let rule = TokenRule::zone(&zone.id).names(["www.example.org."]).types(["A"]);
    let issued =
        admin.create_token(&NewToken::new("robot").rule(rule.clone()).expires_at(expiry)).await.unwrap();
    assert!(!format!("{issued:?}").contains(&issued.secret));
    assert_eq!((issued.token.expires_at, &issued.token.rules), (Some(expiry), &Some(vec![rule])));
    assert_eq!(admin.tokens().to_vec().await.unwrap(), [admin.token(&issued.token.id).await.unwrap()]);

    let robot = Client::new(server.api_url(), &issued.secret).unwrap();
    robot.create_recordset(&zone.id, &host("www", "192.0.2.1")).await.unwrap();
    let refusal = robot.create_recordset(&zone.id, &host("mail", "192.0.2.1")).await.unwrap_err();
    assert_eq!(refusal.api().unwrap().status, 403);
    admin.revoke_token(&issued.token.id).await.unwrap();
    assert_eq!(robot.zone(&zone.id).await.unwrap_err().kind(), Some("unauthorized"));
}

#[tokio::test]
async fn admin_acts_for_another_project() {
    let server = options().start().await.unwrap();
    let admin = server.client();
    let zone = create_zone(&admin.for_project("other").unwrap()).await;
    assert_eq!(admin.find_zone("example.org.").await.unwrap(), None);
    let found = admin.for_all_projects().find_zone("example.org.").await.unwrap().unwrap();
    assert_eq!((found.id, found.project_id.as_deref()), (zone.id, Some("other")));
}
