//! Finds the zone for a name, or says what must be read from the database first.

use std::sync::Arc;

use ordain_domain::ids::ZoneId;

use super::zone_table::{Cached, ZoneTable};
use crate::dns::tsig::Scope;
use crate::dns::wire::QName;

/// What memory lacks to answer a request.
#[derive(Debug)]
pub(crate) enum Need {
    Zone(ZoneId),
    /// The directory entries of the zones that enclose a name.
    Listing(Box<QName>),
}

/// The zones as one request sees them.
#[derive(Debug, Clone, Copy)]
pub(super) struct Search<'s> {
    pub(super) zone_table: &'s ZoneTable,
    pub(super) scope: Option<Scope>,
    /// The names whose [`Need::Listing`] has been met.
    pub(super) listed: &'s [QName],
}

impl Search<'_> {
    /// True if an expired zone that the request may see encloses `name`.
    pub(super) fn is_in_expired_zone(self, name: &QName) -> bool {
        let is_seen = |zone, pool| self.zone_table.filter().rank(self.scope, zone, pool).is_some();
        self.zone_table.missing().any_expired(name, is_seen)
    }

    /// The closest zone that encloses the last `labels` labels of `name`.
    pub(super) fn enclosing(self, name: &QName, labels: usize) -> Result<Option<Arc<Cached>>, Need> {
        if !self.zone_table.is_listed() && !self.listed.iter().any(|listed| listed.key() == name.key()) {
            return Err(Need::Listing(Box::new(name.clone())));
        }
        self.zone_table.deepest(name, labels, self.scope).map_err(Need::Zone)
    }
}
