//! Tests of the BIND 9 driver against a scripted control channel.

use super::super::rndc::fake_channel::{FakeChannel, SECRET};
use super::super::target;
use super::*;

fn zone(name: &str) -> ZoneSpec {
    ZoneSpec { id: "a86dba58-0043-4cc6-a1bb-69d5e86f3ca3".parse().unwrap(), name: Name::parse(name).unwrap() }
}

fn done(text: &str) -> Reply {
    Reply { result: 0, error: None, text: (!text.is_empty()).then(|| text.to_owned()) }
}

fn failed(error: &str, text: &str) -> Reply {
    Reply { result: 25, error: Some(error.to_owned()), text: Some(text.to_owned()) }
}

async fn channel(answer: impl Fn(&str) -> Reply + Send + Sync + 'static) -> FakeChannel {
    FakeChannel::start(answer).await
}

fn driver(channel: &FakeChannel, options: &[(&str, &str)]) -> Bind9 {
    let port = channel.port().to_string();
    let mut all = vec![("rndc_port", port.as_str()), ("rndc_key_secret", SECRET)];
    all.extend_from_slice(options);
    Bind9::new(&target("bind9", &all), Clock::system()).unwrap()
}

const MASTERS: &str = "192.0.2.1 port 5354; 2001:db8::1 port 53;";

#[tokio::test]
async fn missing_zone_is_added_with_all_masters() {
    let channel = channel(|command| match command.split(' ').next() {
        Some("showzone") => failed("not found", "no matching zone 'example.org' in any view"),
        _ => done(""),
    })
    .await;
    let effect = driver(&channel, &[]).ensure_zone(&zone("example.org.")).await;
    assert_eq!(effect, Ok(Effect::Changed));
    let commands = channel.commands();
    assert_eq!(commands[0], "showzone example.org ");
    let file = r#"file "slave.example.org.a86dba58-0043-4cc6-a1bb-69d5e86f3ca3"; };"#;
    let orders = [MASTERS, "2001:db8::1 port 53; 192.0.2.1 port 5354;"]
        .map(|masters| format!("addzone example.org  {{ type slave; masters {{ {masters}}}; {file}"));
    assert!(orders.contains(&commands[1]), "{}", commands[1]);
    assert_eq!(commands.len(), 2);
}

#[tokio::test]
async fn zone_with_matching_masters_is_unchanged() {
    for shown in [
        "zone \"example.org\" { type slave; file \"f\"; masters { 192.0.2.1 port 5354; 2001:db8::1; }; };",
        "zone \"example.org\" in \"inner\" { type secondary; primaries port 5354 { 2001:db8::1 port 53; 192.0.2.1 key \"k\"; }; };",
    ] {
        let channel = channel(move |_| done(shown)).await;
        let driver = driver(&channel, &[("view", "inner")]);
        assert_eq!(driver.ensure_zone(&zone("example.org.")).await, Ok(Effect::Unchanged));
        assert_eq!(channel.commands(), ["showzone example.org in inner"]);
    }
}

#[tokio::test]
async fn wrong_masters_are_fixed_with_modzone() {
    let channel = channel(|_| {
        done("zone \"example.org\" { type slave; file \"f\"; masters { 192.0.2.1 port 5354; }; };")
    })
    .await;
    assert_eq!(driver(&channel, &[]).ensure_zone(&zone("example.org.")).await, Ok(Effect::Changed));
    let commands = channel.commands();
    assert!(commands[1].starts_with("modzone example.org  { type slave; masters { "), "{}", commands[1]);
    assert_eq!(commands.len(), 2);
}

#[test]
fn other_settings_are_kept_as_bind_printed_them() {
    let others = r#"allow-query { "a;}"; { ::1; }; }; masterfile-format text; "#;
    let shown =
        format!(r#"zone "example.org" {{ type slave; {others}primaries {{ 192.0.2.1; }}; file "f"; }};"#);
    assert_eq!(ZoneConfig::read(&shown).unwrap().others, others);
}

#[tokio::test]
async fn unresponsive_master_is_moved_last() {
    let shown =
        r#"zone "example.org" { type slave; file "f"; masters { 192.0.2.1 port 5354; 2001:db8::1; }; };"#;
    let channel =
        channel(move |command| if command.starts_with("showzone") { done(shown) } else { done("") }).await;
    let reordered = driver(&channel, &[]).turn_from(&zone("example.org."), &[silent()]).await;
    assert_eq!(reordered, Ok(Effect::Changed));
    let file = r#"file "f"; };"#;
    let action = "2001:db8::1 port 53; 2001:db8::1 port 53; 192.0.2.1 port 5354;";
    let modified = format!("modzone example.org  {{ type slave; masters {{ {action}}}; {file}");
    assert_eq!(channel.commands(), ["showzone example.org ", &*modified]);
}

fn silent() -> HostPort {
    HostPort::new("192.0.2.1", 5354)
}

#[tokio::test]
async fn masters_are_reordered_only_when_it_helps() {
    for shown in [
        r#"zone "example.org" { type slave; file "f"; masters { 2001:db8::1; 192.0.2.1 port 5355; }; };"#,
        r#"zone "example.org" { type slave; file "f"; masters { 192.0.2.1 port 5354; }; };"#,
        r#"zone "example.org" { type slave; masters { 192.0.2.1; }; };"#,
        r#"zone "example.org" { type master; file "f"; };"#,
        r#"zone "example.org" { type slave; masters { 192.0.2.1 port 5354; 2001:db8::1 key "k"; }; };"#,
        r#"zone "example.org" { type slave; masters { 192.0.2.1 port 5354; 2001:db8::1; "named"; }; };"#,
    ] {
        let channel = channel(move |_| done(shown)).await;
        let reordered = driver(&channel, &[]).turn_from(&zone("example.org."), &[silent()]).await;
        assert_eq!((reordered, channel.commands().len()), (Ok(Effect::Unchanged), 1));
    }
    let channel = channel(|_| failed("not found", "no matching zone 'example.org' in any view")).await;
    let reordered = driver(&channel, &[]).turn_from(&zone("example.org."), &[silent()]).await;
    assert_eq!((reordered, channel.commands().len()), (Ok(Effect::Unchanged), 1));
}

#[test]
fn steering_always_changes_the_list_and_keeps_every_master() {
    let list = |ports: &[u16]| {
        ports.iter().map(|port| SocketAddr::from(([192, 0, 2, 1], *port))).collect::<Vec<_>>()
    };
    let steer = |shown: &[u16], silent: &[u16]| steered(&list(shown), &list(silent));
    assert_eq!(steer(&[1, 2], &[1]), Some(list(&[2, 2, 1])));
    assert_eq!(steer(&[2, 1], &[1]), Some(list(&[2, 2, 1])), "BIND may wait for the last master");
    assert_eq!(steer(&[2, 2, 1], &[1]), Some(list(&[2, 2, 2, 1])));
    assert_eq!(steer(&[2, 2, 2, 1], &[1]), Some(list(&[2, 2, 1])), "the list does not grow");
    assert_eq!(steer(&[2, 2, 2, 1], &[2]), Some(list(&[1, 1, 2])));
    assert_eq!(steer(&[1, 2, 3, 4], &[1, 3]), Some(list(&[2, 2, 4, 1, 3])));
    assert_eq!(steer(&[1, 2], &[1, 2]), None);
    assert_eq!(steer(&[], &[1]), None);
    assert!(!is_steered(&list(&[1, 1, 2]), &list(&[1, 2, 1])), "the target itself lists a master twice");
}

#[test]
fn refresh_is_ended_only_in_a_zone_that_has_waited_twice() {
    let list = |ports: &[u16]| {
        ports.iter().map(|port| SocketAddr::from(([192, 0, 2, 1], *port))).collect::<Vec<_>>()
    };
    let end = |shown: &[u16], silent: &[u16]| ending_refresh(&list(shown), &list(silent));
    assert_eq!(end(&[2, 2, 2, 1], &[1]), Some(list(&[1, 2])));
    assert_eq!(end(&[2, 2, 2, 3, 1], &[1]), Some(list(&[1, 2, 3])));
    assert_eq!(end(&[2, 2, 1], &[1]), None);
    assert_eq!(end(&[2, 2, 2, 3, 1], &[1, 3]), None);
    assert_eq!(end(&[2, 2, 2, 1], &[2]), None);
}

#[tokio::test]
async fn push_undoes_steering_and_succeeds_even_if_it_cannot() {
    let shown = r#"zone "example.org" { type slave; file "f"; masters { 2001:db8::1; 2001:db8::1; 192.0.2.1 port 5354; }; };"#;
    let channel =
        channel(
            move |command| {
                if command.starts_with("showzone") { done(shown) } else { failed("out of space", "") }
            },
        )
        .await;
    let (driver, zone) = (driver(&channel, &[]), zone("example.org."));
    assert_eq!(driver.ensure_zone(&zone).await, Ok(Effect::Unchanged));
    let orders = [MASTERS, "2001:db8::1 port 53; 192.0.2.1 port 5354;"].map(|masters| {
        format!(r#"modzone example.org  {{ type slave; masters {{ {masters}}}; file "f"; }};"#)
    });
    assert!(orders.contains(&channel.commands()[1]), "{:?}", channel.commands());
    assert_eq!(driver.shown_masters(&zone).await.unwrap().len(), 2);
}

#[tokio::test]
async fn non_secondary_zone_is_a_conflict() {
    let channel = channel(|_| done("zone \"example.org\" { type primary; file \"f\"; };")).await;
    let error = driver(&channel, &[]).ensure_zone(&zone("example.org.")).await.unwrap_err();
    assert!(matches!(error, BackendError::Conflict { .. }) && !error.is_retryable());
    let error = driver(&channel, &[]).ensure_absent(&zone("example.org."), true).await.unwrap_err();
    assert!(matches!(error, BackendError::Conflict { .. }));
    assert_eq!(channel.commands(), ["showzone example.org ", "showzone example.org "]);
}

#[tokio::test]
async fn concurrently_added_zone_counts_as_added() {
    let channel = channel(|command| match command.split(' ').next() {
        Some("showzone") => failed("not found", ""),
        _ => failed("already exists", ""),
    })
    .await;
    assert_eq!(driver(&channel, &[]).ensure_zone(&zone("example.org.")).await, Ok(Effect::Changed));
}

#[tokio::test]
async fn delete_is_idempotent() {
    let channel = channel(|command| match command {
        "showzone gone.example " => failed("not found", "no matching zone 'gone.example' in any view"),
        "showzone example.org " => done("zone \"example.org\" { type slave; masters { 192.0.2.1; }; };"),
        _ => done("zone will be deleted."),
    })
    .await;
    let plain = driver(&channel, &[]);
    assert_eq!(plain.ensure_absent(&zone("example.org."), false).await, Ok(Effect::Changed));
    assert_eq!(plain.ensure_absent(&zone("gone.example."), true).await, Ok(Effect::Unchanged));
    let cleaning = driver(&channel, &[("clean_zonefile", "True")]);
    assert_eq!(cleaning.ensure_absent(&zone("example.org."), false).await, Ok(Effect::Changed));
    let commands = channel.commands();
    let deleted: Vec<&str> =
        commands.iter().map(String::as_str).filter(|command| command.starts_with("delzone")).collect();
    assert_eq!(deleted, ["delzone example.org ", "delzone -clean example.org "]);
}

#[tokio::test]
async fn server_errors_are_propagated() {
    let refusing = channel(|command| match command.split(' ').next() {
        Some("showzone") => failed("not found", ""),
        _ => failed("permission denied", "allow-new-zones is off"),
    })
    .await;
    let error = driver(&refusing, &[]).ensure_zone(&zone("example.org.")).await.unwrap_err();
    assert_eq!(error.to_string(), "target refused: permission denied: allow-new-zones is off");
    assert!(error.is_retryable());

    let viewless = channel(|_| failed("not found", "no matching view found for 'v'")).await;
    let driver = driver(&viewless, &[("view", "v")]);
    for error in [
        driver.ensure_zone(&zone("example.org.")).await.unwrap_err(),
        driver.ensure_absent(&zone("example.org."), false).await.unwrap_err(),
    ] {
        assert!(matches!(error, BackendError::Misconfigured { .. }), "{error}");
    }
}

#[tokio::test]
async fn unreachable_server_is_retryable() {
    let channel = channel(|_| done("")).await;
    let other = driver(&channel, &[("rndc_key_secret", "b3RoZXI=")]);
    let error = other.ensure_absent(&zone("example.org."), false).await.unwrap_err();
    assert!(matches!(error, BackendError::Unreachable { .. }) && error.is_retryable(), "{error}");
}

#[tokio::test]
async fn zone_names_cannot_inject_commands() {
    assert_eq!(
        quoted(&zone("0/25.2.0.192.in-addr.arpa.").name),
        Ok("\"0/25.2.0.192.in-addr.arpa\"".to_owned())
    );
    assert!(file_name(&zone("0/25.example."), None).unwrap().starts_with("slave.0_25.example."));
    assert!(file_name(&zone("a.example."), Some("inside")).unwrap().ends_with(".inside"));
    assert!(body(&[], Some("a\"; allow-update { any; }; file \"b"), "").is_err());
    let long = format!("{0}.{0}.{0}.{0}.", "a".repeat(62));
    assert_eq!(file_name(&zone(&long), None).unwrap(), "slave.a86dba58-0043-4cc6-a1bb-69d5e86f3ca3");
    for name in ["a;b.example.", "a\\\"b.example.", "a{b.example.", "a\\032b.example.", "a\\.b.example."] {
        assert!(matches!(quoted(&zone(name).name), Err(BackendError::Misconfigured { .. })), "{name}");
    }
}

#[test]
fn invalid_options_are_rejected() {
    for (option, value) in
        [("rndc_port", "x"), ("rndc_timeout", "-1"), ("view", "a b"), ("rndc_key_secret", "?")]
    {
        let error = Bind9::new(&target("bind9", &[(option, value)]), Clock::system()).unwrap_err();
        assert!(matches!(error, BackendError::Misconfigured { .. }), "{option}: {error}");
    }
    let mut without = target("bind9", &[]);
    without.masters.clear();
    assert!(Bind9::new(&without, Clock::system()).is_err());
}
