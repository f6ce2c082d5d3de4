//! Import rules within the root crate: a module may import lower layers, and its own layer only through a contract.
//! Cargo keeps the order of the crates below it.
//!
//! - Layer 3: deployment, testing
//! - Layer 2: http, actors, dns (server side)
//! - Layer 1: transport, dns::client, dns::tsig
//!
//! The order of the parts within central is in [`super::central`].

/// The actors that are services. Each one's `api` module is its contract; the rest is private.
const SERVICES: [&str; 6] = ["api", "central", "worker", "producer", "mdns", "sink"];
/// The parts of `dns` that actors may use: protocol code that is independent of serving stored zones.
const DNS_BELOW: [&str; 4] = ["client", "cursor", "fake_server", "tsig"];

/// The layer of a module path, or `None` for the binary and for the modules that only re-export.
fn layer(path: &[String]) -> Option<u8> {
    Some(match path.first()?.as_str() {
        "deployment" | "testing" => 3,
        "dns" if path.get(1).is_some_and(|part| DNS_BELOW.contains(&part.as_str())) => 1,
        "http" | "actors" | "dns" => 2,
        "transport" => 1,
        "coordinator!" => 0,
        _ => return None,
    })
}

fn service(path: &[String]) -> Option<&str> {
    let name = path.get(1)?.as_str();
    (path[0] == "actors" && SERVICES.contains(&name)).then_some(name)
}

fn is_contract(path: &[String]) -> bool {
    service(path).is_some() && path.get(2).is_some_and(|part| part == "api")
}

/// Returns the rule that `from` violates by importing `to`, if any.
pub(crate) fn breach(from: &[String], to: &[String]) -> Option<String> {
    let (from_layer, to_layer) = (layer(from)?, layer(to)?);
    let (upper, lower) = (from[0].as_str(), to[0].as_str());
    if to_layer > from_layer {
        return Some(format!("layer {from_layer} must not import layer {to_layer}"));
    }
    if lower == "coordinator!"
        && upper != "deployment"
        && upper != "testing"
        && to.get(1).is_none_or(|module| module != "backoff")
        && service(from) != Some("producer")
    {
        return Some("only the producer and the deployment may import the coordinator".into());
    }
    if from_layer != to_layer || from_layer == 3 {
        return None;
    }
    if upper == "actors" && lower == "actors" {
        let (own, other) = (service(from), service(to));
        let foreign = other.is_some() && own != other;
        return (foreign && !is_contract(to))
            .then(|| "an actor may import only the api module of another actor".into());
    }
    // The mdns actor drives the `dns` server code, which does not depend on it.
    if service(from) == Some("mdns") && lower == "dns" {
        return None;
    }
    (upper != lower && !is_contract(to)).then(|| "imports within a layer must go through actors/*/api".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(text: &str) -> Vec<String> {
        text.split("::").map(String::from).collect()
    }

    #[test]
    fn downward_and_contract_imports_are_allowed() {
        for (from, to) in [
            ("deployment", "http::v2"),
            ("testing::world", "deployment"),
            ("http::v2::zones", "actors::central::api"),
            ("http::v2::zones", "transport::service_ref"),
            ("actors::central::zones", "actors::worker::api"),
            ("actors::central::zones", "actors::central::serials"),
            ("actors::central::zones", "actors::lifecycle"),
            ("actors::worker::poll", "dns::client"),
            ("actors::mdns::loading", "dns::catalog"),
            ("actors::producer::ownership", "coordinator!::Lease"),
            ("dns::server", "actors::mdns::api"),
            ("dns::server", "dns::tsig"),
        ] {
            assert_eq!(breach(&path(from), &path(to)), None, "{from} -> {to}");
        }
    }

    #[test]
    fn violations_are_detected() {
        for (from, to) in [
            ("transport::host", "actors::central::api"),
            ("http::v2", "actors::central::zones"),
            ("http::v2", "dns::server"),
            ("actors::central", "http::error"),
            ("actors::central", "actors::worker::poll"),
            ("actors::lifecycle", "actors::worker::poll"),
            ("actors::worker", "dns::server"),
            ("dns::tsig", "dns::server"),
            ("dns::server", "actors::worker::poll"),
            ("http::v2", "deployment"),
            ("transport::host", "dns::client"),
            ("dns::client", "http"),
            ("actors::worker", "coordinator!::Lease"),
            ("actors::worker", "testing::world"),
        ] {
            assert!(breach(&path(from), &path(to)).is_some(), "{from} -> {to}");
        }
    }
}
