//! The former names of public items. Each is re-exported by the module that has the item under its current name.

pub use super::central::WithRemotePolicy as Inquiring;
pub use crate::actors::api::api::FrontEnd as Front;
pub use crate::actors::producer::{
    AmqpPublisher as AmqpOutlet, LogPublisher as LogOutlet, NotificationPublisher as Outlet,
    OutboxSettings as Emission,
};
pub use crate::config::ValidationError as Mistake;
pub use crate::config::files::pool_text::is_secret_option as opens_doors;
pub use crate::deployment::Dependencies as Edges;
pub use crate::deployment::operator::OperationOutcome as Operated;
pub use crate::dns::authority::TransportProtocol as Carrier;
pub use crate::dns::authority::zone_table::ZoneTable as Catalog;
#[cfg(feature = "testing")]
pub use crate::dns::fake_server::ServerBehaviour as Manner;
pub use crate::domain::pool::scheduler::ScheduleRequest as Wish;
pub use crate::domain::rng::RngHandle as Chance;
pub use crate::domain::zone::changeset::ItemOutcome as Effected;
pub use crate::remote::policy::PolicyEnforcer as Referee;
#[cfg(feature = "testing")]
pub use crate::transport::suite::limits::queued_message_times_out as a_parcel_waits_no_longer_than_patience;

// Several former names were used for more than one type, so these are grouped by the module that had them.

pub(crate) mod http {
    pub use crate::remote::http::{HttpRequest as Ask, HttpResponse as Answer};
}

pub(crate) mod dns_client {
    pub use crate::dns::client::DnsRequest as Ask;
}

pub(crate) mod transport {
    pub use crate::transport::{Executor as Place, PendingReply as Answer};
}

#[cfg(feature = "testing")]
impl crate::dns::fake_server::FakeServer {
    #[doc(hidden)]
    #[must_use]
    pub fn manner(&self) -> Manner {
        self.behaviour()
    }
}

impl crate::health::Condition {
    #[doc(hidden)]
    pub fn fine(&self) {
        self.set_healthy();
    }

    #[doc(hidden)]
    pub fn wants(&self, reason: impl Into<String>) {
        self.set_unhealthy(reason);
    }

    #[doc(hidden)]
    pub fn over(&self) {
        self.remove();
    }
}

impl crate::dns::authority::Authority {
    #[doc(hidden)]
    #[must_use]
    pub const fn catalog(&self) -> &std::sync::Arc<Catalog> {
        self.zone_table()
    }
}

impl crate::dns::xfr::TransferRequest {
    #[doc(hidden)]
    #[must_use]
    pub const fn carrier(&self) -> Carrier {
        self.protocol()
    }
}
