//! Requests to the new server before it joins the pool.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::SocketAddr;

use anyhow::{Context as _, bail, ensure};
use hyper::{Method, StatusCode};
use ordain::internal::deployment::open_store;
use ordain::internal::dns::client::{PollAnswer, SocketExchange, poll_serial};
use ordain_config::Settings;
use ordain_domain::dns::name::Name;
use ordain_net::http::{HttpClient, HttpRequest, Token};
use tokio::time::{Instant, sleep};

use super::copies::live_zones;
use super::{POLL_INTERVAL, PROBE_TIMEOUT, host_port};
use crate::cli::init::join_code::JoinCode;
use crate::cli::init::name_server::NameServer;
use crate::cli::warn;

fn api_client(code: &JoinCode) -> anyhow::Result<(HttpClient, Token)> {
    let certificate = tempfile::NamedTempFile::new()?;
    std::fs::write(&certificate, &code.certificate)?;
    let token = Token::new(&code.token).context("the join code has an invalid token")?;
    Ok((HttpClient::new(Some(certificate.path()), PROBE_TIMEOUT)?, token))
}

/// Checks that the new server's API accepts the token, and that its name server answers. Returns true if the server
/// already has copies of zones.
pub(super) async fn probe(server: &NameServer, code: &JoinCode) -> anyhow::Result<bool> {
    let (host, api) = (server.host(), code.api);
    let (client, token) = api_client(code)?;
    let request = HttpRequest {
        url: format!("https://{api}/v2/zones?type=SECONDARY&limit=1"),
        headers: vec![token.header()],
        ..HttpRequest::default()
    };
    let response = client.send(request).await;
    let response = response.with_context(|| {
        format!("cannot reach the API of {host} at {api}; start it, and open that TCP port")
    })?;
    ensure!(
        response.status.is_success(),
        "the API of {host} answers the join code's token with {}",
        response.status
    );
    let list: serde_json::Value = serde_json::from_slice(&response.body)
        .with_context(|| format!("the API of {host} does not answer with a list of zones"))?;
    let dns = host_port(code.dns);
    match poll_serial(&SocketExchange::default(), &dns, &server.name, false, PROBE_TIMEOUT).await {
        PollAnswer::NoAnswer(error) => {
            bail!("{host} does not answer DNS at {dns}; open that port for UDP and TCP: {error}")
        }
        _ => Ok(list.pointer("/zones/0").is_some()),
    }
}

/// Creates the zones that have a hosted parent on the new server, before the pool adds the others in any order. A
/// server that has only the parent denies the child's names, and resolvers cache that. A zone that awaits its transfer
/// gives SERVFAIL, so they ask another server.
pub(super) async fn create_children(
    config: &Settings,
    server: &NameServer,
    code: &JoinCode,
    masters: &[SocketAddr],
) -> anyhow::Result<()> {
    let (host, pool) = (server.host(), config.central.default_pool_id);
    let stored = async {
        let store = open_store(config).await?;
        anyhow::Ok(store.read(|tx| Box::pin(live_zones(tx, pool))).await?)
    };
    let zones = stored.await.unwrap_or_else(|error| {
        warn(format_args!("{host} may get zones before their child zones, which were not read: {error:#}"));
        Vec::new()
    });
    let hosted: BTreeSet<String> = zones.iter().map(|zone| zone.name.key()).collect();
    let mut children: Vec<&Name> = zones.iter().map(|zone| &zone.name).collect();
    children.retain(|name| {
        std::iter::successors(name.parent(), Name::parent).any(|above| hosted.contains(&above.key()))
    });
    children.sort_by_key(|name| Reverse(name.label_count()));

    let (client, token) = api_client(code)?;
    let masters = Vec::from_iter(masters.iter().map(|at| host_port(*at).to_string()));
    for name in &children {
        let body = serde_json::json!({ "name": name.as_str(), "type": "SECONDARY", "masters": masters });
        let request = HttpRequest {
            method: Method::POST,
            url: format!("https://{}/v2/zones", code.api),
            headers: vec![token.header()],
            body: Some(body.to_string().into()),
        };
        let response = client.send(request).await;
        let status = response.with_context(|| format!("failed to create {name} on {host}"))?.status;
        // A conflict means that the server has the zone. After any other refusal, the pool tries again and reports why.
        if !status.is_success() && status != StatusCode::CONFLICT {
            warn(format_args!("{host} answers the creation of {name} with {status}"));
        }
    }
    // The name server learns of a new zone only at its next read of the database.
    let (exchange, dns, deadline) =
        (SocketExchange::default(), host_port(code.dns), Instant::now() + PROBE_TIMEOUT);
    for name in children {
        while Instant::now() < deadline
            && matches!(poll_serial(&exchange, &dns, name, false, PROBE_TIMEOUT).await, PollAnswer::NoZone(_))
        {
            sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}
