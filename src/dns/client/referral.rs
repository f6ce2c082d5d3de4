//! Reads a zone's NS, glue and DS records from the servers of its parent, for advice to its owner.
//!
//! Invariant: one server's answer is enough, unlike in [`super::parent`]. So the result must not advance a rollover.

use std::collections::BTreeSet;
use std::net::IpAddr;

use futures::future::{join, join_all};
use hickory_proto::rr::{self, RecordType};
use hickory_proto::serialize::binary::BinEncodable as _;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::RData;
use ordain_domain::dns::record_type;
use ordain_domain::zone::parent::{Parent, Servers};

use super::exchange::Exchange;
use super::parent::Client;
use super::wire_name;

/// The parent's NS hosts that are asked. A tenant chooses the parent, and so how many it has.
const MAX_HOSTS: usize = 4;
/// The records that are read of each RRset.
const MAX_RECORDS: usize = 32;

/// One server's answers.
struct View {
    servers: Servers,
    ds: BTreeSet<String>,
    ds_ttl: Option<u32>,
    hosts_child: bool,
}

/// The resolvers only find the parent's servers, which are then asked at the addresses that `is_allowed` accepts. The
/// error is for the zone's owner.
pub(crate) async fn ask_parent(
    exchange: &dyn Exchange,
    resolvers: &[HostPort],
    zone: &Name,
    is_allowed: impl Fn(IpAddr) -> bool + Send,
) -> Result<Parent, String> {
    let client = Client::new(exchange, resolvers);
    let zone = wire_name(zone).map_err(|error| error.to_string())?;
    let found = client.find_parent(&zone).await.and_then(|(name, hosts)| Some((own_name(&name)?, hosts)));
    let (name, mut hosts) = found.ok_or("the resolvers did not find the parent zone")?;
    hosts.sort();
    hosts.truncate(MAX_HOSTS);
    let addresses = join_all(hosts.iter().map(|host| client.addresses(host))).await.concat();
    let allowed: BTreeSet<IpAddr> =
        addresses.iter().map(IpAddr::to_canonical).filter(|ip| is_allowed(*ip)).collect();
    if allowed.is_empty() && !addresses.is_empty() {
        return Err(format!("no server of the parent {name} has an address in [worker.xfr] allow_masters"));
    }
    let views = join_all(allowed.into_iter().map(|address| view(&client, address, &zone))).await;
    let views: Vec<View> = views.into_iter().flatten().collect();
    if views.is_empty() {
        return Err(format!("no server of the parent {name} answered on port 53"));
    }
    Ok(merge(name, &views))
}

fn merge(name: Name, views: &[View]) -> Parent {
    let hides_referral = views.iter().all(|view| view.hosts_child);
    let referrals = || views.iter().filter(|view| hides_referral || !view.hosts_child);
    let mut servers = Servers::new();
    for (host, glue) in referrals().flat_map(|view| &view.servers) {
        servers.entry(host.clone()).or_default().extend(glue);
    }
    let ds: BTreeSet<String> = views.iter().flat_map(|view| &view.ds).cloned().collect();
    let servers_disagree =
        views.iter().any(|view| view.ds != ds) || referrals().any(|view| view.servers.len() != servers.len());
    let ds_ttl = views.iter().filter_map(|view| view.ds_ttl).max();
    Parent { name, servers, ds, ds_ttl, hides_referral, servers_disagree }
}

/// `None` if the server is silent or does not serve the parent.
async fn view(client: &Client<'_>, address: IpAddr, zone: &rr::Name) -> Option<View> {
    let server = HostPort::new(address.to_string(), HostPort::DNS);
    let (ns, ds) = join(
        client.query(&server, zone, RecordType::NS, false),
        client.ask(&server, zone, RecordType::DS, false),
    )
    .await;
    let (ns, ds) = (ns?, ds?);
    let hosts_child =
        ns.answers.iter().any(|record| record.name == *zone && record.record_type() == RecordType::NS);
    let with_glue = |record: &rr::Record| {
        let rr::RData::NS(host) = &record.data else { return None };
        let glue = ns.additionals.iter().filter(|glue| glue.name == host.0 && !hosts_child);
        Some((own_name(&host.0)?, glue.filter_map(|glue| glue.data.ip_addr()).take(MAX_RECORDS).collect()))
    };
    let at_cut = ns.answers.iter().chain(&ns.authorities).filter(|record| record.name == *zone);
    let servers: Servers = at_cut.filter_map(with_glue).take(MAX_RECORDS).collect();
    let text = |record: &rr::Record| {
        Some(RData::from_wire(record_type::RecordType::DS, &record.data.to_bytes().ok()?).ok()?.to_string())
    };
    let ds =
        ds.answers.iter().filter(|record| record.name == *zone && record.record_type() == RecordType::DS);
    let ds_ttl = ds.clone().map(|record| record.ttl).max();
    let ds = ds.filter_map(text).take(MAX_RECORDS).collect();
    (ns.metadata.authoritative || !servers.is_empty()).then_some(View { servers, ds, ds_ttl, hosts_child })
}

fn own_name(name: &rr::Name) -> Option<Name> {
    Some(Name::from_wire(&name.to_lowercase().to_bytes().ok()?).ok()?.0)
}

#[cfg(test)]
mod tests;
