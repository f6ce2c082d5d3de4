//! Messages handled by the sink.

use ordain_domain::dns::name::Name;
use ordain_domain::sink::ResourceState;
use serde::{Deserialize, Serialize};

use crate::actors::central::api::sink::Outcome;
use crate::actors::tables::tables;
use crate::rpcs;
use crate::transport::Service;

/// Marker type that addresses the sink service.
#[derive(Debug, Clone, Copy)]
#[doc(hidden)]
pub struct Sink;

impl Service for Sink {
    const NAME: &'static str = "sink";
}

tables!(self);

rpcs! { @visibility pub(crate), Sink;
    "inject" Inject => Report, repeatable;
}

/// Processes one notification as if the broker had delivered it. The caller gets the reasons for a rejection, and
/// nothing is dead-lettered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Inject {
    /// The JSON message, with or without the envelope.
    pub body: String,
}

/// What the sink did with one notification.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SinkReport")]
pub struct Report {
    /// The event type, or empty if the message has none.
    pub event_type: String,
    /// One entry per handler that changed, or tried to change, a resource.
    pub effects: Vec<Effect>,
    /// Why the notification was not applied in full. If there is a reason, it goes to the dead-letter queue.
    pub problems: Vec<String>,
}

/// What one handler made of a notification.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SinkEffect")]
pub struct Effect {
    /// The name of the handler's zone.
    pub zone_name: Name,
    /// The resource's state according to the event.
    pub state: ResourceState,
    /// The changes to the zone, or `None` if central was not called or refused them.
    pub outcome: Option<Outcome>,
}
