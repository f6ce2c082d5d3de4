//! Maps the service options that need more than a change of name.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::path::PathBuf;

use super::mapper::{Found, Mapper, boolean, expected, integer, list, text};
use super::options::DEFAULT;
use crate::{AdminExtension, TaskName};

const API: &str = "service:api";
const WORKER: &str = "service:worker";
/// The lists that Designate lacks, because it admits everyone, with the options that set them.
const OWN_OPTIONS: [(&str, (&str, &str)); 4] = [
    ("api.trusted_proxies", ("oslo_middleware", "trusted_proxies")),
    ("mdns.allow_transfer", ("service:mdns", "allow_transfer")),
    ("mdns.pools", ("service:mdns", "pools")),
    ("worker.xfr.allow_masters", (WORKER, "allow_masters")),
];
/// The periodic tasks that `enabled_tasks` can turn off. Ordain cannot work without its others.
const OPTIONAL_TASKS: [(&str, TaskName); 5] = [
    ("zone_purge", TaskName::ZonePurge),
    ("periodic_exists", TaskName::PeriodicExists),
    ("periodic_secondary_refresh", TaskName::SecondaryRefresh),
    ("periodic_check_service_status", TaskName::ServiceStatus),
    ("periodic_cleanup_stopped_service_status", TaskName::ServiceCleanup),
];
/// Designate's tasks whose work Ordain always does.
const PERMANENT_TASKS: [&str; 3] = ["increment_serial", "delayed_notify", "worker_periodic_recovery"];

pub(super) fn map(m: &mut Mapper) {
    if m.is_on((DEFAULT, "debug"), "log.level") {
        m.set("log.level", "info,ordain=debug");
    }
    if m.is_on((DEFAULT, "use_json"), "log.format") {
        m.set("log.format", "json");
    }
    api(m);
    policy(m);
    m.copy(("service:mdns", "listen"), "mdns.listen", |text| addresses(text, 5354));
    // Designate's file does not list the name servers, but its pools do.
    m.set("mdns.allow_transfer", Vec::<String>::new());
    m.set("mdns.allow_pool_servers", true);
    for (key, option) in OWN_OPTIONS {
        m.copy(option, key, list);
    }
    soa_refresh(m);
    propagation_timeout(m);
    tasks(m);
    sink(m);
}

/// The section and the name of the option for one of Ordain's own keys.
pub(crate) fn own_option(key: &str) -> Option<(&'static str, &'static str)> {
    OWN_OPTIONS.into_iter().find(|(own, _)| *own == key).map(|(_, option)| option)
}

fn api(m: &mut Mapper) {
    m.copy((API, "listen"), "api.listen", |text| addresses(text, 9001));
    if m.is_on(("oslo_middleware", "enable_proxy_headers_parsing"), "api.enable_proxy_headers_parsing") {
        m.set("api.enable_proxy_headers_parsing", true);
        // oslo.middleware accepts the headers from any client, and Designate uses them only for links.
        m.set("api.links_from_any_address", true);
        m.set("api.trusted_proxies", Vec::<String>::new());
    }
    if let Some(Found { place, value: false }) = m.get((API, "enable_api_v2"), "api.listen", boolean) {
        m.warn(&place, "has no effect: the v2 API is always served");
    }
    let key = "api.enabled_extensions_admin";
    if let Some(Found { place, value }) = m.get((API, "enabled_extensions_admin"), key, list) {
        let is_known = |name: &String| AdminExtension::ALL.iter().any(|known| known.word() == name);
        let (known, unknown): (Vec<String>, Vec<String>) = value.into_iter().partition(is_known);
        for name in unknown {
            m.warn(&place, &format!("{name} has no effect: there is no such extension"));
        }
        m.set_from(key, &place, known);
    }
    m.copy(("ssl", "cert_file"), "api.tls_cert_file", text);
    m.copy(("ssl", "key_file"), "api.tls_key_file", text);
    // Ignoring it would admit clients that Designate refused.
    if let Some(Found { place, .. }) = m.get(("ssl", "ca_file"), "api.tls", text) {
        m.fail(
            "api.tls",
            &place,
            "the API does not check client certificates; do that in a proxy and remove this option",
        );
    }
    m.copy(("network_api:neutron", "endpoint_type"), "neutron.endpoint_type", |given| {
        Ok(text(given)?.map(|name| name.trim_end_matches("URL").to_owned()))
    });
}

/// Resolves a list of `HOST:PORT` or `HOST`.
fn addresses(text: &str, default_port: u16) -> Result<Option<Vec<String>>, String> {
    let resolve = |item: &String| {
        if let Ok(address) = item.trim_matches(['[', ']']).parse::<IpAddr>() {
            return Ok(SocketAddr::new(address, default_port).to_string());
        }
        let found = if item.contains(':') {
            item.to_socket_addrs()
        } else {
            (item.as_str(), default_port).to_socket_addrs()
        };
        let found = found.map_err(|error| format!("{}: {error}", expected("HOST:PORT", item)))?;
        let found = found.min_by_key(SocketAddr::is_ipv6).ok_or_else(|| format!("{item} has no address"))?;
        Ok(found.to_string())
    };
    list(text)?.map(|items| items.iter().map(resolve).collect()).transpose()
}

/// As in oslo.policy, relative names are looked up beside the configuration, and missing files are skipped.
fn policy(m: &mut Mapper) {
    let file = m.get(("oslo_policy", "policy_file"), "policy.file", text);
    let file = file.map(|Found { place, value }| Found { place, value: vec![value] });
    if let Some(file) = find_all(m, file, "policy.yaml").pop() {
        m.set("policy.file", file);
    }
    let given = m.get_all(("oslo_policy", "policy_dirs"), "policy.dirs");
    let place = given.last().map(|found| found.place.clone());
    let dirs =
        place.map(|place| Found { place, value: given.into_iter().map(|found| found.value).collect() });
    let dirs = find_all(m, dirs, "policy.d");
    if !dirs.is_empty() {
        m.set("policy.dirs", dirs);
    }
}

fn find_all(m: &mut Mapper, given: Option<Found<Vec<String>>>, default: &str) -> Vec<String> {
    let find = |m: &Mapper, name: &str| {
        let mut candidates = m.options.search_path.iter().map(|directory| directory.join(name));
        // A file that cannot be examined counts as found, so that its rules are never skipped silently.
        let found: PathBuf = candidates.find(|path| path.try_exists().unwrap_or(true))?;
        Some(std::path::absolute(&found).unwrap_or(found).to_string_lossy().into_owned())
    };
    let Some(Found { place, value: names }) = given else { return find(m, default).into_iter().collect() };
    let mut paths = Vec::new();
    for name in names {
        match find(m, &name) {
            Some(path) => paths.push(path),
            None => m.warn(&place, &format!("has no effect: {name} does not exist")),
        }
    }
    paths
}

/// Designate accepts the bounds in either order, which matters when only one of them is set.
fn soa_refresh(m: &mut Mapper) {
    let bound = |name, default| {
        let given = m.tree.pointer(&format!("/central/soa/{name}"));
        given.and_then(serde_json::Value::as_i64).unwrap_or(default)
    };
    let (min, max) = (bound("refresh_min", 3500), bound("refresh_max", 3600));
    if min > max {
        m.set("central.soa.refresh_min", max);
        m.set("central.soa.refresh_max", min);
    }
}

/// Designate polls a fixed number of times. Ordain polls with backoff for the same total time.
fn propagation_timeout(m: &mut Mapper) {
    let key = "worker.propagation_timeout";
    let [delay, retries, interval] =
        [("poll_delay", 5), ("poll_max_retries", 10), ("poll_retry_interval", 15)]
            .map(|(name, default)| m.get((WORKER, name), key, integer).map_or(default, |found| found.value));
    let total = retries.saturating_mul(interval).saturating_add(delay);
    m.set(key, format!("{}s", total.clamp(5, 86_400)));
}

fn tasks(m: &mut Mapper) {
    let key = "producer.enabled_tasks";
    let Some(Found { place, value: names }) = m.get(("service:producer", "enabled_tasks"), key, list) else {
        return;
    };
    // `None` is how the sample file shows the default.
    if names.is_empty() || names == ["None"] {
        return;
    }
    for name in &names {
        if !PERMANENT_TASKS.contains(&name.as_str()) && OPTIONAL_TASKS.iter().all(|(known, _)| known != name)
        {
            m.warn(&place, &format!("{name} has no effect: there is no such task"));
        }
    }
    let is_off = |task: &TaskName| {
        OPTIONAL_TASKS
            .iter()
            .any(|(name, optional)| optional == task && names.iter().all(|given| given != name))
    };
    let enabled = TaskName::ALL.iter().filter(|task| !is_off(task));
    m.set_from(key, &place, enabled.map(|task| task.word()).collect::<Vec<_>>());
}

fn sink(m: &mut Mapper) {
    let key = "sink.enabled_notification_handlers";
    let Some(Found { place, value: names }) =
        m.get(("service:sink", "enabled_notification_handlers"), key, list)
    else {
        return;
    };
    let (mut enabled, mut zoneless) = (Vec::new(), Vec::new());
    for name in names {
        if !name.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c)) {
            m.fail(key, &place, expected("handler names separated by commas", &name));
        } else if handler(m, &name) {
            enabled.push(name);
        } else {
            m.warn(&place, &format!("{name} has no effect: [handler:{name}] zone_id is not set"));
            zoneless.push(name);
        }
    }
    // A site's own handler may work without a zone, so its events are kept.
    if enabled.is_empty() && !zoneless.is_empty() && zoneless.iter().all(|name| is_built_in(name)) {
        discard_queues(m, &zoneless);
    }
    m.set_from(key, &place, enabled);
}

fn is_built_in(handler: &str) -> bool {
    ["nova_fixed", "neutron_floatingip"].contains(&handler)
}

/// Designate consumes and drops the events of handlers without a zone, so publishers rely on that.
fn discard_queues(m: &mut Mapper, handlers: &[String]) {
    let key = "sink.discard_queues";
    if let Some(pool) = m.tree.pointer("/sink/listener_pool_name").cloned() {
        return m.set(key, vec![pool]);
    }
    let mut queues = BTreeSet::new();
    for name in handlers {
        let section = format!("handler:{}", name.to_lowercase());
        let topics = m.get((section.as_str(), "notification_topics"), key, list);
        // The default topics also carry the events of telemetry, whose consumer may only be restarting.
        let is_shared = |topic: &str| ["notifications", "versioned_notifications"].contains(&topic);
        let own = topics.into_iter().flat_map(|found| found.value).filter(|topic| !is_shared(topic));
        queues.extend(own.map(|topic| format!("{topic}.info")));
    }
    m.set(key, Vec::from_iter(queues));
}

/// Returns false if the handler has no zone, in which case Designate ignores its events.
fn handler(m: &mut Mapper, name: &str) -> bool {
    let section = &format!("handler:{}", name.to_lowercase());
    let key = |option: &str| format!("sink.handlers.{name}.{option}");
    let Some(Found { place, value }) = m.get((section, "zone_id"), &key("zone_id"), text) else {
        return false;
    };
    m.set_from(&key("zone_id"), &place, value);
    m.copy((section, "control_exchange"), &key("control_exchange"), text);
    m.copy((section, "notification_topics"), &key("notification_topics"), list);
    for option in ["formatv4", "formatv6"] {
        let formats = m.get_all((section, option), &key(option));
        if let Some(place) = formats.first().map(|found| found.place.clone()) {
            m.set_from(
                &key(option),
                &place,
                formats.into_iter().map(|found| found.value).collect::<Vec<_>>(),
            );
        }
    }
    if !is_built_in(name) {
        let common = ["zone_id", "control_exchange", "notification_topics", "formatv4", "formatv6"];
        for option in m.options.keys(section).iter().filter(|option| !common.contains(&option.as_str())) {
            m.copy((section, option), &key(&format!("options.{option}")), text);
        }
    }
    true
}
