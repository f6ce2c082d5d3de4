//! The URL of a resource, and the `links` object of a response.

use std::borrow::Cow;
use std::fmt;

use actix_web::HttpResponseBuilder;
use actix_web::http::header::{HeaderValue, LOCATION};
use ordain_domain::ids::ZoneId;
use serde::{Serialize, Serializer};
use uuid::Uuid;

use super::error::Printed;

/// A URL. One made of ids is formatted without allocating.
#[derive(Clone)]
pub(crate) struct Link<'a> {
    base: Cow<'a, str>,
    /// Each step is the path of a collection and an id in it.
    steps: [Option<(&'static str, Uuid)>; 2],
}

impl<'a> Link<'a> {
    /// The resource `id` in the collection at `path`.
    pub(crate) fn new(base: &'a str, path: &'static str, id: Uuid) -> Self {
        Self { base: base.into(), steps: [Some((path, id)), None] }
    }

    pub(crate) fn zone(base: &'a str, zone: ZoneId) -> Self {
        Self::new(base, "/v2/zones", zone.uuid())
    }

    /// The resource `id` in the collection at `path` below a zone.
    pub(crate) fn in_zone(base: &'a str, zone: ZoneId, path: &'static str, id: Uuid) -> Self {
        Self { base: base.into(), steps: [Some(("/v2/zones", zone.uuid())), Some((path, id))] }
    }

    /// Any other URL.
    pub(crate) fn text(url: String) -> Self {
        Self { base: url.into(), steps: [None; 2] }
    }

    /// Sets the `Location` header.
    pub(crate) fn locate<'r>(&self, response: &'r mut HttpResponseBuilder) -> &'r mut HttpResponseBuilder {
        match HeaderValue::try_from(self.to_string()) {
            Ok(value) => response.insert_header((LOCATION, value)),
            Err(_) => response,
        }
    }
}

impl fmt::Display for Link<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.base)?;
        self.steps.iter().flatten().try_for_each(|(path, id)| write!(f, "{path}/{id}"))
    }
}

/// One or two links, each with the name of its relation.
pub(crate) struct Links<'a>([Option<(&'static str, Link<'a>)>; 2]);

impl<'a> Links<'a> {
    /// Only the link to the resource itself.
    pub(crate) const fn own(link: Link<'a>) -> Self {
        Self::only("self", link)
    }

    pub(crate) const fn only(relation: &'static str, link: Link<'a>) -> Self {
        Self([Some((relation, link)), None])
    }

    /// The link to the resource itself, and another if there is one.
    pub(crate) fn with(own: Link<'a>, relation: &'static str, other: Option<Link<'a>>) -> Self {
        Self([Some(("self", own)), other.map(|link| (relation, link))])
    }
}

impl Serialize for Links<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().flatten().map(|(relation, link)| (relation, Printed(link))))
    }
}
