//! Record data validation errors.

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::dns::record_type::RecordType;

/// Record data that is not valid for its type.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error, Serialize, Deserialize)]
#[error("{rtype} data is not valid: {flaw}")]
pub struct RDataError {
    pub rtype: RecordType,
    pub flaw: Flaw,
}

/// The first error found in record data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum Flaw {
    /// A CAA property has no value. The API has a dedicated response for this.
    #[error("the value is missing")]
    MissingValue,
    /// Too few or too many fields, or unexpected whitespace.
    #[error("wrong number of fields")]
    FieldCount,
    /// A number is malformed, out of range or not in canonical form.
    #[error("a number is malformed or out of range")]
    Number,
    #[error("an address is malformed")]
    Address,
    /// A domain name is malformed or not allowed in this field.
    #[error("a domain name is malformed")]
    Name,
    #[error("quotes do not match")]
    Quoting,
    #[error("an escape is malformed")]
    Escape,
    /// A string, a parameter or the entire RDATA exceeds its length limit.
    #[error("a field is too long")]
    TooLong,
    /// Hexadecimal data has an invalid digit or the wrong length.
    #[error("hexadecimal digits are malformed")]
    Hex,
    #[error("base64 is malformed")]
    Base64,
    /// A keyword is not valid for its field.
    #[error("a keyword is unknown")]
    Keyword,
    /// A string does not match the syntax of its field.
    #[error("a string has invalid syntax")]
    Form,
    /// A service parameter has an invalid value.
    #[error("a parameter has an invalid value")]
    Parameter,
    #[error("a parameter is given twice")]
    DuplicateParameter,
    /// A required service parameter is missing.
    #[error("a parameter is missing")]
    MissingParameter,
    /// Wire data is truncated or has trailing octets.
    #[error("the wire format has an invalid length")]
    Wire,
}
