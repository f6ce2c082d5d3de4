//! The server's wire format. Requests are parsed in place without allocation, and responses are compressed directly
//! into the send buffer. The client uses hickory-proto, which also checks this code in tests.
//!
//! Invariants: every read is bounds-checked, and a name has at most 255 octets.

mod compress;
mod header;
pub(crate) mod options;
mod qname;
mod request;
pub(crate) mod rrsig;
mod writer;

pub(crate) use compress::Names;
pub(crate) use header::{Opcode, Rcode, class, flag, kind};
pub use qname::QName;
pub use request::Request;
pub(crate) use request::{Edns, Refusal, Unreadable};
pub(crate) use writer::{Full, Section, Writer};
pub(crate) use writer::{append_record, head, opt, opt_with_number, put};
