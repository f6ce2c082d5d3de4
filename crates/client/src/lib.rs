//! A client for the REST API of Ordain and OpenStack Designate. It runs on tokio.
//!
//! ```no_run
//! # async fn example(token: &str) -> Result<(), ordain_client::Error> {
//! use ordain_client::{Client, NewRecordset, NewZone};
//!
//! let client = Client::new("https://dns.example.org:9001", token)?;
//! let zone = client.create_zone(&NewZone::primary("example.org.", "admin@example.org")).await?;
//! client.create_recordset(&zone.id, &NewRecordset::new("www.example.org.", "A", ["192.0.2.1"])).await?;
//! client.wait_for_zone(&zone.id).await?;
//! let mut recordsets = client.recordsets(&zone.id);
//! while let Some(recordset) = recordsets.try_next().await? {
//!     println!("{} {} {:?}", recordset.name, recordset.kind, recordset.records);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! Names are absolute, and end with a dot. A write returns once it is stored, and [`Client::wait_for_zone`] returns
//! once the name servers have it. [`Error::kind`] is the API's type of a refusal, such as `duplicate_zone`.
//!
//! # Retries
//!
//! | Response | The request is repeated |
//! |---|---|
//! | 429 | Always, until the [timeout](Builder::timeout), because it has had no effect |
//! | 502, 503, 504, or none | Up to [three times](Builder::retries), if it is a read, an update, or a change set of only upserts without conditions |
//!
//! A wait goes on through such failures until its timeout, so it outlasts a restart of the API.
//!
//! The client waits for `Retry-After`, and fails at once if that is later than the timeout. It does not repeat a
//! creation or a deletion that may have happened: [`Error::may_have_happened`] then says to look.
//!
//! # Designate
//!
//! Give the `dns` endpoint of the catalog, and a token from Keystone. Zones, recordsets, imports and exports work alike.
//! Designate has no change sets and no tokens.
//!
//! # Tests
//!
//! The feature `ephemeral` adds the module of that name, which starts the `ordain` binary for a test.
#![warn(missing_docs)]

mod client;
#[cfg(feature = "ephemeral")]
pub mod ephemeral;
mod error;
mod list;
mod request;
mod resources;
mod retry;
mod wait;

pub use hyper::{Method, StatusCode};
pub use jiff::Timestamp;
pub use ordain_net::http::{HttpError, ProxyError};

pub use self::client::{Builder, Client};
pub use self::error::{ApiError, Error};
pub use self::list::List;
pub use self::request::Request;
pub use self::resources::changesets::{Applied, AppliedChange, Change, ChangeSet, Effect, Remark};
pub use self::resources::recordsets::{Alias, NewRecordset, Recordset, RecordsetUpdate};
pub use self::resources::status::{Action, Status};
pub use self::resources::tasks::{Export, Finding, Import};
pub use self::resources::tokens::{IssuedToken, NewToken, Token, TokenRule};
pub use self::resources::zones::{NewZone, Zone, ZoneKind, ZoneUpdate};
pub use self::wait::Propagation;

/// The result of a call.
pub type Result<T, E = Error> = std::result::Result<T, E>;
