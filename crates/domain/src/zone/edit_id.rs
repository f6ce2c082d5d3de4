//! The id that joins the changes of one edit in many zones.
//!
//! The id is the first half of the request id of each of its change sets, which is then a UUID of version 8. Every
//! release journals the request id, so an edit needs no column and no message of its own.
//!
//! Invariants:
//! - No random request id belongs to an edit, because those have version 4.
//! - An undo's id follows from the id of its edit, so the journal shows where that edit is undone already.
//! - Clients choose the id, so it grants nothing and proves no author.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::ids::RequestId;
use crate::rng;

/// The last three digits count the undos since the original edit.
const UNDOS: u64 = 0xfff;

/// Fifteen hexadecimal digits, of which the first twelve are random.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EditId(u64);

impl EditId {
    #[must_use]
    pub fn random() -> Self {
        Self((rng::random::<u64>() >> 4) & !UNDOS)
    }

    /// The id of the edit that undoes this one.
    #[must_use]
    pub const fn undo(self) -> Self {
        Self((self.0 & !UNDOS) | (self.0.wrapping_add(1) & UNDOS))
    }

    pub const fn is_undo(self) -> bool {
        self.0 & UNDOS != 0
    }

    /// A new id for one of the edit's requests.
    pub fn new_request(self) -> RequestId {
        let (_, random) = RequestId::random().uuid().as_u64_pair();
        RequestId::of(Uuid::from_u64_pair(self.first_half(), random))
    }

    /// The text with which the ids of the edit's requests start.
    pub fn request_prefix(self) -> String {
        let half = self.first_half();
        format!("req-{:08x}-{:04x}-{:04x}-", half >> 32, (half >> 16) & 0xffff, half & 0xffff)
    }

    /// The edit of the request with this id, if it has one.
    pub fn of_request(request: &str) -> Option<Self> {
        let (half, _) = Uuid::parse_str(request.strip_prefix("req-")?).ok()?.as_u64_pair();
        let edit = Self(((half >> 4) & !UNDOS) | (half & UNDOS));
        (edit.first_half() == half).then_some(edit)
    }

    const fn first_half(self) -> u64 {
        ((self.0 & !UNDOS) << 4) | 0x8000 | (self.0 & UNDOS)
    }
}

impl fmt::Display for EditId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:015x}", self.0)
    }
}

impl FromStr for EditId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_well_formed = text.len() == 15 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let number = u64::from_str_radix(text, 16).ok().filter(|_| is_well_formed);
        number.map(Self).ok_or("the id of an edit has 15 hexadecimal digits")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_ids_carry_their_edit() {
        let edit: EditId = "0123456789ab000".parse().unwrap();
        assert_eq!(edit.undo().to_string(), "0123456789ab001");
        assert_eq!(edit.undo().request_prefix(), "req-01234567-89ab-8001-");
        for (edit, is_undo) in [(edit, false), (edit.undo(), true), (EditId::random(), false)] {
            let request = edit.new_request().to_string();
            assert!(request.starts_with(&edit.request_prefix()));
            assert_ne!(request, edit.new_request().to_string());
            assert_eq!((EditId::of_request(&request), edit.is_undo()), (Some(edit), is_undo));
        }
        assert_eq!(EditId::of_request(&RequestId::random().to_string()), None);
        for wrong in ["", "17", "+123456789ab000", "0123456789ab0000"] {
            assert!(wrong.parse::<EditId>().is_err(), "{wrong}");
        }
    }
}
