//! Message addresses and service endpoints.
//!
//! Invariants: services are resolved by name on every send, so they may refer to each other cyclically and instances
//! may start and stop at any time.

use ordain_domain::ids::InstanceId;

use super::message::Service;

/// The destination of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Address {
    /// Any one instance of the service.
    Any(&'static str),
    /// A specific instance of the service.
    One(&'static str, InstanceId),
    /// Every live instance of the service, at most once each.
    All(&'static str),
}

impl Address {
    /// The name of the service.
    #[must_use]
    pub const fn service(self) -> &'static str {
        match self {
            Self::Any(service) | Self::One(service, _) | Self::All(service) => service,
        }
    }
}

/// Identifies one instance of a service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Endpoint {
    /// The name of the service.
    pub service: &'static str,
    /// The instance id.
    pub instance: InstanceId,
}

impl Endpoint {
    /// Creates an endpoint for `S` with a random instance id.
    #[must_use]
    pub fn new<S: Service>() -> Self {
        Self::of::<S>(InstanceId::random())
    }

    /// Creates the endpoint for `S` with the given instance id.
    #[must_use]
    pub const fn of<S: Service>(instance: InstanceId) -> Self {
        Self { service: S::NAME, instance }
    }
}
