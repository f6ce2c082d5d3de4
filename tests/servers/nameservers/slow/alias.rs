//! What a caching resolver sees while a name changes between CNAME and ALIAS.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::{Name, RecordType};
use ordain::internal::dns::client::{DnsRequest, Exchange as _, SocketExchange};
use ordain_domain::dns::host_port::HostPort;
use serde_json::{Value, json};

use crate::support::bind::{Bind, pool_of};
use crate::support::changes::{delete, upsert};
use crate::support::client::Client as _;
use crate::support::dnssec::ORIGIN;
use crate::support::server::Server;
use crate::support::unbound::Unbound;
use crate::support::update::create_zone;
use crate::support::wait::until;

/// From CNAME to ALIAS. All but the last are undone again.
const CHANGES: usize = 200;
const TARGET_ZONE: &str = "example.net.";
const TARGET: &str = "app.example.net.";
const ADDRESS: &str = "192.0.2.1";
/// A gap would give NXDOMAIN for the first, and the wildcard's address for the second.
const NAMES: [&str; 2] = ["shop.example.org.", "pay.wild.example.org."];
const NO_ANCHOR: &str =
    "unused.test. DS 1 13 2 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/// Returns whether the answer has a CNAME record. It must end with the target's address.
async fn resolve(resolver: &Unbound, name: &str) -> bool {
    let mut message = Message::query();
    message.metadata.recursion_desired = true;
    message.add_query(Query::query(Name::from_ascii(name).unwrap(), RecordType::A));
    let request = DnsRequest { message, tcp: false, signed_by: None, timeout: Duration::from_secs(60) };
    let at = HostPort::new("127.0.0.1", resolver.port());
    let response = SocketExchange::default().exchange(&at, &request).await.unwrap();
    let last = response.answers.last().map(|record| record.data.to_string());
    assert_eq!(
        (response.metadata.response_code, last.as_deref()),
        (ResponseCode::NoError, Some(ADDRESS)),
        "{name}"
    );
    response.answers.len() > 1
}

fn change(server: &Server, zone: &str, changes: &[Value]) {
    server.post(&format!("{zone}/changesets"), json!({ "changes": changes })).is(202);
}

/// A TTL of 0 makes the resolver see every version. It would keep a negative answer or the wildcard's for an hour.
fn uncached(name: &str, kind: &str) -> Value {
    let mut item = upsert(name, kind, &[TARGET]);
    item["ttl"] = 0.into();
    item
}

fn switch_back_and_forth(bind: Option<&Bind>, is_signed: bool) {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let provider = Server::serve_natively(folders[0].path(), "");
    let target_zone = create_zone(&provider, TARGET_ZONE);
    change(&provider, &target_zone, &[upsert(TARGET, "A", &[ADDRESS])]);
    provider.until_status(&target_zone, "ACTIVE");
    let lookups = Unbound::start(provider.dns().port, NO_ANCHOR, &[TARGET_ZONE]);

    let settings = format!("alias.resolvers = [\"127.0.0.1:{}\"]\ncentral.min_ttl = 0\n", lookups.port());
    let server = match bind {
        Some(bind) => {
            Server::serve(folders[1].path(), &settings, |mdns| pool_of(std::slice::from_ref(bind), &[mdns]))
        }
        None => Server::serve_natively(folders[1].path(), &settings),
    };
    let zone = create_zone(&server, ORIGIN);
    let status = server.put(&format!("{zone}/dnssec"), json!({"enabled": is_signed})).succeeds().body;
    let anchor = status["keys"][0]["dnskey"].as_str().map(|key| format!("{ORIGIN} DNSKEY {key}"));
    change(&server, &zone, &[upsert("*.wild.example.org.", "A", &["192.0.2.66"])]);
    change(&server, &zone, &NAMES.map(|name| uncached(name, "CNAME")));
    server.until_status(&zone, "ACTIVE");
    let port = bind.map_or(server.dns().port, |bind| bind.dns().port());
    let resolver = Unbound::start(port, anchor.as_deref().unwrap_or(NO_ANCHOR), &[ORIGIN]);
    resolver.delegate(TARGET_ZONE, provider.dns().port);

    // The client asks without pause. The next change is made once it has seen the previous one.
    let sees_cname = AtomicBool::new(true);
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for [old, new] in
                [["CNAME", "ALIAS"], ["ALIAS", "CNAME"]].into_iter().cycle().take(2 * CHANGES - 1)
            {
                change(&server, &zone, &NAMES.map(|name| [delete(name, old), uncached(name, new)]).concat());
                until(new, || sees_cname.load(Ordering::Relaxed) == (new == "CNAME"));
            }
        });
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        for name in NAMES.iter().cycle().take_while(|_| !writer.is_finished()) {
            sees_cname.store(runtime.block_on(resolve(&resolver, name)), Ordering::Relaxed);
        }
    });
    assert_eq!(resolver.verdict("shop.example.org A"), if is_signed { "NOERROR ad" } else { "NOERROR" });
}

#[test]
fn unsigned_name_stays_resolvable_from_mdns() {
    switch_back_and_forth(None, false);
}

#[test]
fn signed_name_stays_resolvable_from_mdns() {
    switch_back_and_forth(None, true);
}

#[test]
fn unsigned_name_stays_resolvable_from_bind() {
    switch_back_and_forth(Some(&Bind::start()), false);
}

#[test]
fn signed_name_stays_resolvable_from_bind() {
    switch_back_and_forth(Some(&Bind::start()), true);
}
