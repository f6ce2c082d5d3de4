//! Secondary zones that cannot be served because they were never transferred or have expired.
//!
//! A parent zone must not deny their names (RFC 1034, section 4.3.2), because resolvers would cache the NXDOMAIN.
//! Without a parent, an expired zone gets SERVFAIL too. One that was never transferred is refused, which tells a pool's
//! worker that the server lacks it.
//!
//! Invariant: a lookup takes no lock while the set is empty.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};

use ordain_domain::dns::name::Name;
use ordain_domain::ids::{PoolId, ZoneId};
use parking_lot::RwLock;

use crate::dns::wire::QName;

/// The set of unavailable zones.
#[derive(Debug, Default)]
pub struct Missing {
    any: AtomicBool,
    names: RwLock<Names>,
}

#[derive(Debug, Default)]
struct Names {
    /// Each zone's name as a [`QName::key`].
    by_id: HashMap<ZoneId, Box<[u8]>>,
    /// Several pools may have a zone of the same name.
    by_name: HashMap<Box<[u8]>, Vec<(ZoneId, PoolId)>>,
    /// Those of the zones that have expired.
    expired: HashSet<ZoneId>,
}

impl Missing {
    /// Records whether a zone is unavailable.
    pub fn set(&self, id: ZoneId, pool: PoolId, name: &Name, is_missing: bool) {
        if !is_missing && !self.any.load(Ordering::Acquire) {
            return;
        }
        let mut names = self.names.write();
        let has_expired = names.expired.contains(&id);
        names.forget(id);
        if is_missing {
            let mut wire = Vec::new();
            name.write_wire(&mut wire);
            if let Some(name) = QName::read(&wire) {
                names.by_name.entry(name.key().into()).or_default().push((id, pool));
                names.by_id.insert(id, name.key().into());
                names.expired.extend(has_expired.then_some(id));
            }
        }
        self.any.store(!names.by_id.is_empty(), Ordering::Release);
    }

    /// Records that an unavailable zone has expired. That lasts until the zone is available or gone.
    pub(crate) fn mark_expired(&self, id: ZoneId) {
        let mut names = self.names.write();
        if names.by_id.contains_key(&id) {
            names.expired.insert(id);
        }
    }

    /// True if an expired zone that `counts` accepts encloses `name`.
    pub(super) fn any_expired(&self, name: &QName, counts: impl Fn(ZoneId, PoolId) -> bool) -> bool {
        self.any.load(Ordering::Acquire) && {
            let names = self.names.read();
            let enclosing = (0..=name.labels()).filter_map(|labels| names.by_name.get(name.last(labels)));
            enclosing.flatten().any(|(zone, pool)| names.expired.contains(zone) && counts(*zone, *pool))
        }
    }

    pub(crate) fn remove(&self, id: ZoneId) {
        let mut names = self.names.write();
        names.forget(id);
        self.any.store(!names.by_id.is_empty(), Ordering::Release);
    }

    /// Removes all zones except these.
    pub fn retain(&self, those: &HashSet<ZoneId>) {
        let mut names = self.names.write();
        let gone: Vec<ZoneId> = names.by_id.keys().filter(|id| !those.contains(id)).copied().collect();
        for id in gone {
            names.forget(id);
        }
        self.any.store(!names.by_id.is_empty(), Ordering::Release);
    }

    /// True if an unavailable zone that `counts` accepts encloses `name` and has more than `labels` labels.
    pub(crate) fn any_between(
        &self,
        labels: usize,
        name: &QName,
        counts: impl Fn(ZoneId, PoolId) -> bool,
    ) -> bool {
        self.any.load(Ordering::Acquire)
            && (labels + 1..=name.labels()).any(|labels| self.any_named(name.last(labels), &counts))
    }

    /// True if an unavailable zone that `counts` accepts has exactly this name, given as a key.
    pub(super) fn any_named(&self, key: &[u8], counts: impl Fn(ZoneId, PoolId) -> bool) -> bool {
        self.any.load(Ordering::Acquire) && {
            let names = self.names.read();
            names.by_name.get(key).is_some_and(|zones| zones.iter().any(|(zone, pool)| counts(*zone, *pool)))
        }
    }
}

impl Names {
    fn forget(&mut self, id: ZoneId) {
        let Some(name) = self.by_id.remove(&id) else { return };
        self.expired.remove(&id);
        if let Some(zones) = self.by_name.get_mut(&name) {
            zones.retain(|(zone, _)| *zone != id);
            if zones.is_empty() {
                self.by_name.remove(&name);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_within_unavailable_zone_match() {
        let missing = Missing::default();
        let qname = |text: &str| {
            let mut wire = Vec::new();
            Name::parse(text).unwrap().write_wire(&mut wire);
            QName::read(&wire).unwrap()
        };
        let (one, other) = (ZoneId::random(), ZoneId::random());
        let name = Name::parse("Kid.example.org.").unwrap();
        let is_between = |labels, text: &str| missing.any_between(labels, &qname(text), |_, _| true);
        assert!(!is_between(2, "kid.example.org."));
        let pool = PoolId::DEFAULT;
        missing.set(one, pool, &name, true);
        missing.set(other, PoolId::random(), &name, true);
        for (labels, text, is_there) in [
            (2, "kid.example.org.", true),
            (2, "a.b.KID.example.org.", true),
            (2, "example.org.", false),
            (2, "skid.example.org.", false),
            (3, "kid.example.org.", false),
        ] {
            assert_eq!(is_between(labels, text), is_there, "{text}");
        }
        let of_pool = || missing.any_between(2, &qname("kid.example.org."), |_, its_pool| its_pool == pool);
        assert!(of_pool());
        let has_expired = || missing.any_expired(&qname("a.kid.example.org."), |_, _| true);
        assert!(!has_expired());
        missing.mark_expired(one);
        missing.set(one, pool, &name, true);
        assert!(has_expired() && !missing.any_expired(&qname("example.org."), |_, _| true));
        missing.set(one, pool, &name, false);
        assert!(!has_expired());
        assert!(is_between(2, "kid.example.org.") && !of_pool());
        missing.retain(&HashSet::new());
        assert!(!is_between(2, "kid.example.org."));
    }
}
