//! Public functions that Ordain itself does not call.

use crate::domain::dns::record_type::MNEMONICS;
use crate::transport::{FaultCode, Refused};

/// Returns true if `text` is the mnemonic of a type that is represented as `Other`, ignoring case.
#[must_use]
pub fn is_other_type(text: &str) -> bool {
    MNEMONICS.iter().any(|(_, name)| name.eq_ignore_ascii_case(text))
}

impl Refused {
    /// True if the instance was overloaded, so that another one might accept the message.
    #[must_use]
    pub fn is_overload(&self) -> bool {
        self.fault.code == FaultCode::Overloaded
    }
}
