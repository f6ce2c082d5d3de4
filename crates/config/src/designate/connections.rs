//! Maps the broker, notification and database options.

use ordain_domain::url::encode;

use super::mapper::{Found, Mapper, Opt, integer, text};
use super::options::{DEFAULT, DEFAULT_STATE_PATH};
use crate::BrokerUrl;
use crate::parse::broker_url::decode;
use crate::parse::ini;

const RABBIT: &str = "oslo_messaging_rabbit";
const NOTIFICATIONS: &str = "oslo_messaging_notifications";
const STORAGE: &str = "storage:sqlalchemy";
/// TLS options, which may also be parameters of a transport URL, and their keys.
const TLS_FILES: [(&str, &str); 3] = [
    ("ssl_ca_file", "transport.amqp.ca_file"),
    ("ssl_cert_file", "transport.amqp.cert_file"),
    ("ssl_key_file", "transport.amqp.key_file"),
];
const MYSQL: &str = "Ordain does not use MySQL or MariaDB, and its tables differ from Designate's. Create an empty \
    PostgreSQL database, set connection = postgresql://USER:PASSWORD@HOST/DATABASE (or sqlite:////PATH for a single \
    host), and copy the data there with `ordain migrate designate`: see \"Moving from MySQL\" in docs/designate-conf.md";

pub(super) fn map(m: &mut Mapper) {
    broker(m);
    notification_driver(m);
    database(m);
}

fn broker(m: &mut Mapper) {
    for (option, key) in TLS_FILES {
        m.copy((RABBIT, option), key, text);
    }
    let tls = m.is_on((RABBIT, "ssl|rabbit_use_ssl"), "transport.amqp.urls");
    m.set("transport.kind", "amqp");
    // The RPC URL comes last, so that its TLS files win: both connections use the same.
    urls(m, (NOTIFICATIONS, "transport_url"), "notifications.urls", tls);
    urls(m, (DEFAULT, "transport_url"), "transport.amqp.urls", tls);

    let quorum = m.is_on((RABBIT, "rabbit_quorum_queue"), "transport.amqp.quorum_queues");
    let durable = m.is_on((RABBIT, "amqp_durable_queues"), "notifications.durable") || quorum;
    if quorum {
        m.set("transport.amqp.quorum_queues", true);
    }
    m.set("notifications.quorum_queue", quorum);
    if durable {
        m.set("notifications.durable", true);
    }
    // A pool's queue gets only what is published after it is bound, so declare the exchanges as Designate would.
    if m.origins.contains_key("sink.listener_pool_name") {
        m.set("sink.declare_exchanges", if durable { "durable" } else { "transient" });
    }
    let key = "transport.amqp.heartbeat";
    match m.get((RABBIT, "heartbeat_timeout_threshold"), key, integer) {
        Some(Found { place, value: 0 }) => m.warn(&place, "has no effect: heartbeats cannot be turned off"),
        Some(Found { place, value }) => m.set_from(key, &place, format!("{value}s")),
        None => {}
    }
}

fn urls(m: &mut Mapper, option: Opt<'_>, key: &str, mut tls: bool) {
    let Some(Found { place, value }) = m.get(option, key, text) else { return };
    let (url, query) = value.split_once('?').unwrap_or((&value, ""));
    if url.starts_with("fake:") && option.0 == DEFAULT {
        return m.set("transport.kind", "in-process");
    }
    if !url.starts_with("rabbit://") && !url.starts_with("kombu://") {
        return m.fail(
            key,
            &place,
            "expected rabbit://USER:PASSWORD@HOST:PORT/VHOST; only RabbitMQ is supported",
        );
    }
    if query.contains('@') && !url.contains('@') {
        return m.fail(key, &place, "write ? in a password as %3f");
    }
    for (name, value) in query.split('&').filter_map(|pair| pair.split_once('=')) {
        match (TLS_FILES.iter().find(|(option, _)| *option == name), name, ini::boolean(value)) {
            _ if value.is_empty() => {}
            (Some((_, file)), ..) => match decode(value) {
                Ok(path) => m.set_from(file, &place, path),
                Err(problem) => m.fail(file, &place, problem),
            },
            (None, "ssl", Some(on)) => tls = on,
            (None, "ssl", None) => m.fail(key, &place, "the parameter ssl must be true or false"),
            _ => m.warn(&place, &format!("the parameter {name} has no effect")),
        }
    }
    match BrokerUrl::parse_list(&format!("{url}?ssl={tls}")) {
        Ok(urls) => m.set_from(key, &place, urls.iter().map(BrokerUrl::secret).collect::<Vec<_>>()),
        Err(problem) => m.fail(key, &place, problem),
    }
}

/// Designate can use several drivers, Ordain one.
fn notification_driver(m: &mut Mapper) {
    let key = "notifications.driver";
    let mut drivers = m.get_all((NOTIFICATIONS, "driver"), key);
    if drivers.is_empty() {
        drivers = m.get_all((DEFAULT, "notification_driver"), key);
    }
    let mut known = ["messagingv2", "messaging", "log", "noop"].into_iter();
    let chosen = known.find(|name| drivers.iter().any(|driver| driver.value == *name));
    for Found { place, value } in drivers {
        match chosen {
            Some(chosen) if chosen == value => m.set_from(key, &place, value),
            _ if value == "noop" => {}
            Some(chosen) => m.warn(&place, &format!("{value} has no effect: only {chosen} is used")),
            None => m.warn(&place, &format!("{value} has no effect: use messagingv2, messaging or log")),
        }
    }
}

fn database(m: &mut Mapper) {
    let key = "database.url";
    match m.get((STORAGE, "connection"), key, text) {
        Some(Found { place, value }) => match database_url(&value) {
            Ok(url) => m.set_from(key, &place, url),
            Err(problem) => m.fail(key, &place, problem),
        },
        None if m.problems.iter().any(|problem| problem.key == key) => {}
        None => {
            let url = format!("sqlite:{}/ordain.db", state_path(m));
            m.set(key, url);
        }
    }
    let key = "database.pool_size";
    let (size, overflow) =
        (m.get((STORAGE, "max_pool_size"), key, integer), m.get((STORAGE, "max_overflow"), key, integer));
    if let Some(place) = size.as_ref().or(overflow.as_ref()).map(|found| found.place.clone()) {
        let (size, overflow) =
            (size.map_or(5, |found| found.value), overflow.map_or(50, |found| found.value));
        // A size of 0 or an overflow of -1 means no limit.
        let total = if size == 0 || overflow < 0 { i64::MAX } else { size.saturating_add(overflow) };
        m.set_from(key, &place, total.min(1000));
    }
    m.copy((STORAGE, "pool_timeout"), "database.acquire_timeout", super::mapper::seconds);
}

pub(super) fn state_path(m: &mut Mapper) -> String {
    let found = m.get((DEFAULT, "state_path"), "node.state_path", text);
    found.map_or_else(|| DEFAULT_STATE_PATH.to_owned(), |found| found.value)
}

/// Like [`state_path`], but an invalid value is only a warning, because a process can run without a state folder.
pub(super) fn optional_state_path(m: &mut Mapper) -> Option<String> {
    let known = m.problems.len();
    let path = state_path(m);
    let Some(invalid) = m.problems.split_off(known).pop() else { return Some(path) };
    m.warn(&invalid.place, &invalid.problem);
    None
}

/// Converts an SQLAlchemy URL.
fn database_url(url: &str) -> Result<String, String> {
    let form = "expected postgresql://USER:PASSWORD@HOST/DATABASE or sqlite:///PATH";
    let (scheme, rest) = url.split_once("://").ok_or(form)?;
    match scheme.split('+').next() {
        Some("mysql" | "mariadb") => Err(MYSQL.to_owned()),
        // The path follows the third slash, so an absolute one makes it four.
        Some("sqlite") => match rest.split('?').next().unwrap_or_default() {
            "" | "/" => Ok(String::from("sqlite::memory:")),
            path => Ok(format!("sqlite:{}", path.strip_prefix('/').ok_or(form)?)),
        },
        Some("postgresql" | "postgres") => {
            // SQLAlchemy ends the password at the first `@`, and allows `/`, `?` and `#` in it.
            let login =
                rest.split_once('@').and_then(|(login, location)| Some((login.split_once(':')?, location)));
            Ok(match login.filter(|((user, _), _)| !user.contains('/')) {
                Some(((user, password), location)) => {
                    let (user, password) = (decode(user)?, decode(password)?);
                    format!("postgresql://{}:{}@{location}", encode(&user), encode(&password))
                }
                None => format!("postgresql://{rest}"),
            })
        }
        _ => Err(form.to_owned()),
    }
}
