//! Zone ids, which are names in which `=XX` stands for a byte other than a letter, digit, dot or hyphen.

use std::fmt::Write as _;
use std::future::{Ready, ready};

use actix_web::dev::Payload;
use actix_web::{FromRequest, HttpRequest};
use ordain_domain::dns::name::Name;
use percent_encoding::percent_decode_str;

use crate::http::error::ApiError;

/// The zone that the request's path names.
pub(super) struct ZoneName(pub(super) Name);

impl FromRequest for ZoneName {
    type Error = ApiError;
    type Future = Ready<Result<Self, ApiError>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        ready(decode(request.match_info().get("zone_id").unwrap_or_default()).map(Self))
    }
}

pub(super) fn encode(name: &Name) -> String {
    let mut id = String::new();
    for byte in name.key().bytes() {
        if byte.is_ascii_alphanumeric() || b".-".contains(&byte) {
            id.push(char::from(byte));
        } else {
            let _ = write!(id, "={byte:02X}");
        }
    }
    id
}

/// Also accepts what clients send instead: `%XX`, plain bytes, and no final dot.
fn decode(id: &str) -> Result<Name, ApiError> {
    let escaped = id.replace('=', "%");
    let text = percent_decode_str(&escaped).decode_utf8_lossy();
    let dot = if text.ends_with('.') { "" } else { "." };
    Name::parse(&format!("{text}{dot}"))
        .map_err(|error| ApiError::bad_request(format!("The zone id '{id}' is not a domain name: {error}")))
}
