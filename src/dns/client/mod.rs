//! The DNS client: SOA polls, checks of DS records and signatures, address lookups, NOTIFY and inbound zone transfers.
//!
//! Invariants: all I/O goes through [`Exchange`] or [`Transfers`], so tests need no sockets. Every request has a time
//! limit.

mod addresses;
mod beacon;
mod exchange;
mod expire;
mod notify;
mod parent;
mod poll;
mod referral;
pub(crate) mod server_addresses;
mod signatures;
mod socket;
pub(crate) mod transfer;

use hickory_proto::rr;
use hickory_proto::serialize::binary::BinDecodable as _;
use ordain_domain::dns::name::Name;

pub(crate) use self::addresses::AddressClient;
pub(crate) use self::beacon::{challenge, is_answering, sight};
#[cfg(test)]
pub(crate) use self::exchange::written;
pub use self::exchange::{DnsRequest, Exchange, ExchangeError, Signed};
pub(crate) use self::expire::time_left;
pub(crate) use self::notify::NotifyError;
pub use self::notify::{Notify, NotifyPolicy, notify};
pub(crate) use self::parent::parent_ds;
pub use self::poll::{PollAnswer, poll_serial};
pub(crate) use self::referral::ask_parent;
pub(crate) use self::signatures::{check_served, served_keys};
pub use self::socket::SocketExchange;
pub(crate) use self::transfer::{ALPN_DOT, Incoming, RecordHead};
pub use self::transfer::{Arrived, ArrivedSet, TransferError, TransferLimits, Transfers};
pub(crate) use self::transfer::{Assembly, Delta, Fetch, Fetched, TlsClient};

/// Converts a name to hickory's type.
fn wire_name(name: &Name) -> Result<rr::Name, ExchangeError> {
    rr::Name::from_bytes(&name.to_wire()).map_err(|error| ExchangeError::Encode { reason: error.to_string() })
}
