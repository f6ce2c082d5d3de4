//! BIND 9 driver: adds, updates and removes secondary zones over the rndc control channel.
//!
//! The server needs `allow-new-zones yes` and a `controls` statement that admits the worker. TSIG keys for transfers
//! are configured on the server (`server … { keys …; };`).
//!
//! Invariants:
//! - An existing zone is modified only to correct or reorder its masters, and never if it is not a secondary zone.
//! - Reordering never drops a master or its key, so a wrong opinion of a master's health cannot cut a zone off.
//! - A modified zone keeps its file. With another one, BIND shows the new masters but goes on using the old ones.
//! - Commands contain only text that cannot escape its quoting.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::pool::Target;
use ordain_domain::pool::ownership::Evidence;
use ordain_domain::rng;
use ordain_runtime::clock::Clock;
use rand::seq::SliceRandom as _;

use super::guard::Guard;
use super::options::{Options, addresses, boolean, invalid, same_set};
use super::rndc::{Key, KeySource, Reply, RndcClient, RndcConfig, RndcError, SessionError, syntax};
use super::{Backend, BackendError, Call, Effect, ZoneSpec};

const DEFAULT_KEY_FILE: &str = "/etc/bind/rndc.key";
/// BIND's own zones, of the class CHAOS.
const BUILT_IN_ZONES: [&str; 4] = ["authors.bind.", "hostname.bind.", "version.bind.", "id.server."];
/// How long BIND gets to ask the responsive masters for a zone's SOA. No command shows whether it has done so.
const REFRESH_TIME: Duration = Duration::from_millis(300);

/// Driver for a BIND 9 target.
#[derive(Debug)]
pub(crate) struct Bind9 {
    client: RndcClient,
    /// The control channel's address and the source of its key, for errors.
    control: HostPort,
    key_source: String,
    masters: Vec<HostPort>,
    view: Option<String>,
    clean: bool,
    guard: Guard,
}

impl Bind9 {
    /// Builds the driver from the target's options: `rndc_host`, `rndc_port`, `rndc_timeout` (seconds; 0 means the
    /// maximum of 60), `view` and `clean_zonefile`. The key comes from `rndc_config_file`, `rndc_key_file`, or
    /// `rndc_key_name`, `rndc_key_algorithm` and `rndc_key_secret`.
    ///
    /// # Errors
    /// If an option is malformed or the target has no masters.
    pub(crate) fn new(target: &Target, clock: Clock) -> Result<Self, BackendError> {
        let options = Options(target);
        let option = |name: &str| options.get(name);
        let masters = options.masters()?;
        let (port, timeout) = (options.port("rndc_port")?.unwrap_or(953), options.timeout("rndc_timeout")?);
        let key = match (option("rndc_config_file").or(option("rndc_key_file")), option("rndc_key_secret")) {
            (None, Some(secret)) => {
                let name = option("rndc_key_name").unwrap_or("rndc-key");
                let algorithm = option("rndc_key_algorithm").unwrap_or("hmac-sha256");
                let key = Key::new(name, algorithm, secret).map_err(BackendError::misconfigured)?;
                KeySource::Given(Arc::new(key))
            }
            (file, _) => KeySource::File(PathBuf::from(file.unwrap_or(DEFAULT_KEY_FILE))),
        };
        let view = match option("view") {
            Some(view) if !is_plain(view) => return Err(invalid("view", view)),
            view => view.map(str::to_owned),
        };
        let host = option("rndc_host").unwrap_or("127.0.0.1").to_owned();
        let control = HostPort::new(host.as_str(), port);
        let key_source = match &key {
            KeySource::File(path) => path.display().to_string(),
            KeySource::Given(_) => String::from("rndc_key_secret"),
        };
        let config = RndcConfig { host, port, key, timeout };
        Ok(Self {
            client: RndcClient::new(config, clock),
            control,
            key_source,
            guard: Guard::new(target),
            masters,
            view,
            clean: option("clean_zonefile").and_then(boolean).unwrap_or(false),
        })
    }

    async fn run(&self, command: &str) -> Result<Reply, BackendError> {
        self.client.command(command).await.map_err(|error| match error {
            RndcError::ReadKey { .. } | RndcError::KeyFile { .. } => {
                BackendError::Misconfigured { reason: error.to_string() }
            }
            RndcError::Session(SessionError::TooLong { .. }) => {
                BackendError::Misconfigured { reason: error.to_string() }
            }
            RndcError::Session(SessionError::Closed) => BackendError::unreachable(format!(
                "rndc at {}, with the key in {}: {error}",
                self.control, self.key_source
            )),
            _ => BackendError::unreachable(format!("rndc at {}: {error}", self.control)),
        })
    }

    /// Formats the zone argument of an rndc command. Ends in a space if there is no view.
    fn zone_arg(&self, zone: &ZoneSpec) -> Result<String, BackendError> {
        let name = quoted(&zone.name)?;
        Ok(match &self.view {
            Some(view) => format!("{name} in {view}"),
            None => format!("{name} "),
        })
    }

    async fn masters(&self) -> Result<Vec<SocketAddr>, BackendError> {
        addresses(&self.masters).await
    }

    /// Returns the zone's settings if it exists, or a conflict if it is not a secondary zone.
    async fn secondary(&self, zone: &ZoneSpec) -> Result<Option<ZoneConfig>, BackendError> {
        let shown = self.run(&format!("showzone {}", self.zone_arg(zone)?)).await?;
        match ReplyKind::of(&shown) {
            ReplyKind::Done => match ZoneConfig::read(shown.text.as_deref().unwrap_or_default()) {
                Some(shown) if !shown.is_secondary => Err(BackendError::not_secondary(zone)),
                // Settings that cannot be read are no evidence that the zone is ours.
                shown => Ok(Some(shown.unwrap_or_default())),
            },
            ReplyKind::NoSuchZone => Ok(None),
            // BIND has the zone, but no settings to show.
            ReplyKind::Failed
                if BUILT_IN_ZONES.contains(&zone.name.as_str().to_ascii_lowercase().as_str()) =>
            {
                Err(BackendError::not_secondary(zone))
            }
            outcome => Err(outcome.error(&shown)),
        }
    }

    /// Returns a conflict unless the zone is Ordain's.
    async fn expect_own(
        &self,
        zone: &ZoneSpec,
        call: Call<'_>,
        shown: &ZoneConfig,
    ) -> Result<(), BackendError> {
        // Designate names its files in the same way.
        let is_marked = shown.file.as_ref().is_some_and(|file| file.contains(&zone.id.to_string()));
        let mut evidence = Evidence { is_marked, ..Evidence::default() };
        if self.guard.is_on && !is_marked {
            let status = self.run(&format!("zonestatus {}", self.zone_arg(zone)?)).await?;
            let says = |word: &str| {
                status
                    .text
                    .as_ref()
                    .is_some_and(|text| text.contains(&format!("reconfigurable via modzone: {word}")))
            };
            // BIND says neither of a zone that it has not loaded.
            (evidence.is_configured, evidence.may_be_configured) = (says("no"), !says("yes"));
        }
        self.guard.check_masters(zone, call, &shown.masters, evidence).await
    }

    /// Gives a zone that is Ordain's these masters.
    async fn modify(
        &self,
        zone: &ZoneSpec,
        call: Call<'_>,
        shown: &ZoneConfig,
        masters: &[SocketAddr],
    ) -> Result<Effect, BackendError> {
        self.expect_own(zone, call, shown).await?;
        self.configure("modzone", zone, &body(masters, shown.file.as_deref(), &shown.others)?).await
    }

    async fn configure(&self, verb: &str, zone: &ZoneSpec, body: &str) -> Result<Effect, BackendError> {
        let reply = self.run(&format!("{verb} {} {body}", self.zone_arg(zone)?)).await?;
        match ReplyKind::of(&reply) {
            ReplyKind::Done | ReplyKind::Exists => Ok(Effect::Changed),
            outcome => Err(outcome.error(&reply)),
        }
    }
}

#[async_trait]
impl Backend for Bind9 {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.add_with(zone, Call::default()).await
    }

    async fn add_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        let mut masters = self.masters().await?;
        masters.shuffle(&mut rng::here());
        match self.secondary(zone).await? {
            Some(shown) if same_set(&shown.masters, &masters) => {
                // The zone works with either list, so a failure to undo `turn_from` is no failure of the push.
                if is_steered(&shown.masters, &masters)
                    && !shown.has_master_options
                    && let Err(error) = self.modify(zone, call, &shown, &masters).await
                {
                    tracing::debug!(zone = %zone.name, %error, "failed to restore the order of masters");
                }
                Ok(Effect::Unchanged)
            }
            Some(shown) => self.modify(zone, call, &shown, &masters).await,
            None => {
                let file = file_name(zone, self.view.as_deref())?;
                self.configure("addzone", zone, &body(&masters, Some(&file), "")?).await
            }
        }
    }

    async fn turn_from(&self, zone: &ZoneSpec, silent: &[HostPort]) -> Result<Effect, BackendError> {
        let silent = addresses(silent).await?;
        let shown = match self.secondary(zone).await {
            Ok(Some(shown)) if !shown.has_master_options => shown,
            // A missing or misconfigured zone is left to `ensure_zone`.
            Ok(_) | Err(BackendError::Conflict { .. }) => return Ok(Effect::Unchanged),
            Err(error) => return Err(error),
        };
        match steered(&shown.masters, &silent) {
            Some(masters) => self.modify(zone, Call::default(), &shown, &masters).await,
            None => Ok(Effect::Unchanged),
        }
    }

    async fn end_wait(&self, zone: &ZoneSpec, silent: &[HostPort]) -> Result<Effect, BackendError> {
        let shown = self.secondary(zone).await?.filter(|shown| !shown.has_master_options);
        let Some(shown) = shown else { return Ok(Effect::Unchanged) };
        let Some(masters) = ending_refresh(&shown.masters, &addresses(silent).await?) else {
            return Ok(Effect::Unchanged);
        };
        self.modify(zone, Call::default(), &shown, &masters).await?;
        tokio::time::sleep(REFRESH_TIME).await;
        self.turn_from(zone, silent).await
    }

    async fn retransfer(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        let reply = self.run(&format!("retransfer {}", self.zone_arg(zone)?)).await?;
        match ReplyKind::of(&reply) {
            ReplyKind::Done => Ok(Effect::Changed),
            outcome => Err(outcome.error(&reply)),
        }
    }

    async fn shown_masters(&self, zone: &ZoneSpec) -> Result<Vec<HostPort>, BackendError> {
        let mut masters = self.secondary(zone).await?.unwrap_or_default().masters;
        masters.dedup();
        Ok(masters.iter().map(|at| HostPort::new(at.ip().to_string(), at.port())).collect())
    }

    async fn probe(&self, zone: &ZoneSpec) -> Result<bool, BackendError> {
        let shown = self.run(&format!("showzone {}", self.zone_arg(zone)?)).await?;
        match ReplyKind::of(&shown) {
            ReplyKind::Done | ReplyKind::NoSuchZone => Ok(true),
            outcome => Err(outcome.error(&shown)),
        }
    }

    fn max_concurrent_calls(&self) -> Option<usize> {
        // BIND runs one command at a time, so more would only wait into their timeouts.
        Some(32)
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, hard_delete: bool) -> Result<Effect, BackendError> {
        self.remove_with(zone, Call::removal(hard_delete)).await
    }

    async fn remove_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        let Some(shown) = self.secondary(zone).await? else { return Ok(Effect::Unchanged) };
        self.expect_own(zone, call, &shown).await?;
        let zone_arg = self.zone_arg(zone)?;
        let clean = if self.clean || call.hard_delete { "-clean " } else { "" };
        let reply = self.run(&format!("delzone {clean}{zone_arg}")).await?;
        match ReplyKind::of(&reply) {
            ReplyKind::Done => Ok(Effect::Changed),
            ReplyKind::NoSuchZone => Ok(Effect::Unchanged),
            outcome => Err(outcome.error(&reply)),
        }
    }
}

/// Returns the list of masters that makes BIND leave the `silent` ones now, or `None` if all or none are silent.
///
/// BIND waits 30 s for the SOA of a silent master, and only a `modzone` that changes the list ends the wait. BIND 9.18
/// then takes the cancelled query for a failure of the new list's first entry and asks the second, so a responsive
/// master is both. The order does not show whether BIND waits: a refresh that finds no new serial asks every master.
fn steered(shown: &[SocketAddr], silent: &[SocketAddr]) -> Option<Vec<SocketAddr>> {
    let mut masters = shown.to_vec();
    masters.dedup();
    masters.sort_by_key(|master| silent.contains(master));
    let first = *masters.first().filter(|first| !silent.contains(first))?;
    if !masters.iter().any(|master| silent.contains(master)) {
        return None;
    }
    masters.insert(0, first);
    if masters == shown {
        masters.insert(0, first);
    }
    Some(masters)
}

/// Returns the list of masters that ends a refresh which has no new serial to find, if the zone was steered twice.
///
/// A NOTIFY that arrives while BIND waits causes one more refresh, which asks every master and so waits again. The next
/// change's NOTIFY then arrives during that wait, and so on. With the silent master first, BIND takes the cancelled query
/// for its failure, asks the others, and is done. That cannot skip a second silent master.
fn ending_refresh(shown: &[SocketAddr], silent: &[SocketAddr]) -> Option<Vec<SocketAddr>> {
    let is_steered_twice = matches!(shown, [first, second, third, ..] if first == second && second == third);
    let (mut masters, mut responsive): (Vec<_>, Vec<_>) =
        shown.iter().partition(|master| silent.contains(master));
    if !is_steered_twice || masters.len() != 1 {
        return None;
    }
    responsive.dedup();
    masters.append(&mut responsive);
    Some(masters)
}

/// Returns true if `shown` is a result of [`steered`] for a zone with these `masters`.
fn is_steered(shown: &[SocketAddr], masters: &[SocketAddr]) -> bool {
    shown.len() > masters.len() && matches!(shown, [first, second, ..] if first == second)
}

/// Classification of an rndc reply, by its text: result codes differ between BIND versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ReplyKind {
    Done,
    Exists,
    NoSuchZone,
    NoSuchView,
    Failed,
}

impl ReplyKind {
    fn of(reply: &Reply) -> Self {
        let text = reply.text.as_deref().unwrap_or_default();
        match reply.error.as_deref() {
            None if reply.result == 0 => Self::Done,
            Some("already exists") => Self::Exists,
            Some("not found") if text.starts_with("no matching view") => Self::NoSuchView,
            Some("not found") => Self::NoSuchZone,
            _ => Self::Failed,
        }
    }

    fn error(self, reply: &Reply) -> BackendError {
        let error = reply.error.as_deref().unwrap_or("unknown failure");
        let reason = match reply.text.as_deref() {
            Some(text) if !text.is_empty() => format!("{error}: {text}"),
            _ => error.to_owned(),
        };
        match self {
            Self::NoSuchView => BackendError::Misconfigured { reason },
            _ => BackendError::Refused { reason },
        }
    }
}

/// Parsed output of `showzone`.
#[derive(Default)]
struct ZoneConfig {
    is_secondary: bool,
    /// In the order BIND queries them, without named lists of masters.
    masters: Vec<SocketAddr>,
    /// The list has more than addresses and ports, such as a key or a named list, which rewriting it would drop.
    has_master_options: bool,
    file: Option<String>,
    /// The remaining settings as BIND printed them, such as `allow-query`.
    others: String,
}

impl ZoneConfig {
    /// Returns `None` if the text cannot be parsed.
    fn read(text: &str) -> Option<Self> {
        let statements = syntax::parse(text).ok()?;
        let zone =
            statements.iter().find(|statement| statement.words.first().is_some_and(|word| word == "zone"))?;
        let is_other = |setting: &&str| {
            !["type", "file", "masters", "primaries"]
                .contains(&setting.split([' ', '{']).next().unwrap_or_default())
        };
        let others =
            settings_text(text).into_iter().filter(is_other).flat_map(|setting| [setting, " "]).collect();
        let mut shown = Self { others, ..Self::default() };
        for setting in zone.inner().ok()? {
            let words: Vec<&str> = setting.words.iter().map(String::as_str).collect();
            match words.as_slice() {
                ["type", kind] => shown.is_secondary = matches!(*kind, "slave" | "secondary"),
                ["file", file] => shown.file = Some((*file).to_owned()),
                ["masters" | "primaries", rest @ ..] => {
                    let default = port_of(rest).unwrap_or(HostPort::DNS);
                    shown.has_master_options |= !matches!(rest, [] | ["port", _]);
                    for master in setting.inner().ok()? {
                        let words: Vec<&str> = master.words.iter().map(String::as_str).collect();
                        let (address, rest) = words.split_first()?;
                        let port = port_of(rest).unwrap_or(default);
                        let address = address.parse().ok().map(|address| SocketAddr::new(address, port));
                        shown.has_master_options |= address.is_none() || !matches!(rest, [] | ["port", _]);
                        shown.masters.extend(address);
                    }
                }
                _ => {}
            }
        }
        Some(shown)
    }
}

/// The text of each setting in a zone clause. The parser drops the quotes, which BIND needs.
fn settings_text(clause: &str) -> Vec<&str> {
    let (mut settings, mut start, mut depth, mut is_quoted) = (Vec::new(), 0, 0, false);
    for (at, byte) in clause.bytes().enumerate() {
        match byte {
            b'"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            b'{' if depth == 0 => (depth, start) = (1, at + 1),
            b'{' => depth += 1,
            b'}' => depth -= 1,
            b';' if depth == 1 => {
                settings.extend(clause.get(start..=at).map(str::trim));
                start = at + 1;
            }
            _ => {}
        }
    }
    settings
}

fn port_of(words: &[&str]) -> Option<u16> {
    let at = words.iter().position(|word| *word == "port")?;
    words.get(at + 1)?.parse().ok()
}

/// Builds the zone clause.
fn body(masters: &[SocketAddr], file: Option<&str>, others: &str) -> Result<String, BackendError> {
    let masters: Vec<String> =
        masters.iter().map(|master| format!("{} port {};", master.ip(), master.port())).collect();
    let file = match file {
        Some(file) if file.contains(|c: char| matches!(c, '"' | '\\') || c.is_control()) => {
            return Err(invalid("name of the zone's file on the server", file));
        }
        Some(file) => format!("file \"{file}\"; "),
        None => String::new(),
    };
    Ok(format!("{{ type slave; masters {{ {}}}; {file}{others}}};", masters.join(" ")))
}

/// The file of a new zone. Each view gets its own.
fn file_name(zone: &ZoneSpec, view: Option<&str>) -> Result<String, BackendError> {
    let name = quoted(&zone.name)?.trim_matches('"').replace('/', "_");
    let view = view.map_or_else(String::new, |view| format!(".{view}"));
    // File names are limited to 255 octets, and the id alone is unique.
    let part = if name.len() + view.len() <= 200 { format!("{name}.") } else { String::new() };
    Ok(format!("slave.{part}{}{view}", zone.id))
}

/// Formats a zone name for BIND's parser: no trailing dot, and quoted if it is not a valid bare word.
fn quoted(name: &Name) -> Result<String, BackendError> {
    let text = match name.as_str() {
        "." => ".",
        text => text.strip_suffix('.').unwrap_or(text),
    };
    if is_plain(text) {
        Ok(text.to_owned())
    } else if text.bytes().all(|b| is_plain_byte(b) || matches!(b, b'/' | b'*' | b':' | b'+' | b'=')) {
        Ok(format!("\"{text}\""))
    } else {
        Err(BackendError::Misconfigured {
            reason: format!("zone name {text:?} contains characters that are not allowed in an rndc command"),
        })
    }
}

fn is_plain(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(is_plain_byte)
}

const fn is_plain_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_')
}

#[cfg(test)]
mod tests;
