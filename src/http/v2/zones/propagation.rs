//! `/v2/zones/{zone_id}/nameservers/status`: the state of a zone on each of its name servers.

use actix_web::HttpResponse;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::pool::threshold::Answer as Polled;
use ordain_domain::zone::generation::Generation;
use schemars::JsonSchema;
use serde::Serialize;

use crate::actors::central::api::propagation::ServerStatus;
use crate::actors::central::api::zone_status::{GetZoneStatus, ZoneStatus};
use crate::http::context::Ctx;
use crate::http::error::json;
use crate::http::extract::path_id::ZonePath;
use crate::http::openapi::{Operation, StatusSchema};
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;
use crate::http::v2::{HandlerResult, method_not_allowed};

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/zones/{zone_id}/nameservers/status", method_not_allowed).get(show, || {
        Operation::new("getZonePropagation", "Shows the state of a zone on each name server")
            .within_rules()
            .answers::<PropagationView<'_>>(200)
    });
}

/// What was last seen of a zone on its name servers.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ZonePropagation")]
struct PropagationView<'a> {
    #[schemars(with = "StatusSchema")]
    status: &'static str,
    /// The serial that the name servers should have.
    serial: u32,
    /// The number of the zone's newest change.
    #[serde(skip_serializing_if = "Option::is_none")]
    generation: Option<u64>,
    /// The name servers have all changes up to this number.
    #[serde(skip_serializing_if = "Option::is_none")]
    propagated_generation: Option<u64>,
    /// Why the zone is not ACTIVE. Null if nothing is wrong.
    reason: Option<&'a str>,
    /// The first 100 recordsets that are not served because of a DNAME conflict, and the name servers whose address the
    /// zone lacks. Present only if there are any.
    #[serde(skip_serializing_if = "Option::is_none")]
    warnings: Option<Vec<String>>,
    nameservers: Vec<ServerView<'a>>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "NameserverStatus")]
struct ServerView<'a> {
    /// The name of the server in the pool's NS records, if it is known.
    name: Option<&'a str>,
    #[schemars(example = "192.0.2.11")]
    host: &'a str,
    port: u16,
    state: State,
    /// The serial in the server's latest answer.
    serial: Option<u32>,
    /// When a worker last reported on the server.
    checked_at: Option<ApiTime>,
    /// The latest error of the server or its pool target, until it recovers.
    error: Option<&'a str>,
    /// Since when the server has been failing for this zone.
    error_since: Option<ApiTime>,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[schemars(rename = "NameserverState")]
enum State {
    Current,
    Behind,
    Ahead,
    NoZone,
    Unknown,
}

impl<'a> ServerView<'a> {
    fn of(server: &'a ServerStatus, wanted: Serial, names: &'a [(HostPort, Name)]) -> Self {
        let (state, serial) = match server.seen {
            // Central records an error for such a serial, unless the pool's servers count their own.
            Some((Polled::Serial(serial), _)) if !wanted.is_at_least(serial) && server.error.is_some() => {
                (State::Ahead, Some(serial))
            }
            Some((Polled::Serial(serial), _)) if serial.is_at_least(wanted) => (State::Current, Some(serial)),
            Some((Polled::Serial(serial), _)) => (State::Behind, Some(serial)),
            Some((Polled::NoZone, _)) => (State::NoZone, None),
            Some((Polled::Unknown, _)) | None => (State::Unknown, None),
        };
        Self {
            name: names.iter().find(|(at, _)| *at == server.at).map(|(_, name)| name.as_str()),
            host: &server.at.host,
            port: server.at.port,
            state,
            serial: serial.map(Serial::number),
            checked_at: server.seen.map(|(_, at)| ApiTime(at)),
            error: server.error.as_ref().map(|(text, _)| text.as_str()),
            error_since: server.error.as_ref().map(|(_, since)| ApiTime(*since)),
        }
    }
}

async fn show(ctx: Ctx, path: ZonePath) -> HandlerResult {
    let status = ctx.central(GetZoneStatus { zone_id: path.zone_id }).await?.into_inner();
    let ZoneStatus { propagation: found, warnings, server_names, generation, propagated } = status;
    let view = PropagationView {
        status: found.status.as_str(),
        serial: found.serial.number(),
        generation: generation.map(Generation::number),
        propagated_generation: propagated.map(Generation::number),
        reason: found.reason.as_deref(),
        warnings: Some(warnings).filter(|all| !all.is_empty()),
        nameservers: found
            .nameservers
            .iter()
            .map(|server| ServerView::of(server, found.serial, &server_names))
            .collect(),
    };
    Ok(json(&mut HttpResponse::Ok(), &view))
}
