//! Zones that ought to be answered for and cannot be: their masters have not given them yet, or not for too long.
//!
//! Their names are not for a zone above them to deny (RFC 1034, section 4.3.2), as a resolver would remember that there are none.
//!
//! Invariants: looking is free while there are none.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::RwLock;

use crate::dns::tsig::Scope;
use crate::dns::wire::QName;
use crate::domain::dns::name::Name;
use crate::domain::ids::{PoolId, ZoneId};

/// The names of such zones.
#[derive(Debug, Default)]
pub struct Missing {
    any: AtomicBool,
    names: RwLock<Names>,
}

#[derive(Debug, Default)]
struct Names {
    /// As a key, as [`QName::key`] has it.
    of: HashMap<ZoneId, Box<[u8]>>,
    /// The zones of each: several pools may have one.
    by_name: HashMap<Box<[u8]>, Vec<(ZoneId, PoolId)>>,
}

impl Missing {
    /// Notes whether a zone is missing.
    pub fn set(&self, id: ZoneId, pool: PoolId, name: &Name, is_missing: bool) {
        if !is_missing && !self.any.load(Ordering::Acquire) {
            return;
        }
        let mut names = self.names.write();
        names.forget(id);
        if is_missing {
            let mut wire = Vec::new();
            name.write_wire(&mut wire);
            if let Some(name) = QName::read(&wire) {
                names.by_name.entry(name.key().into()).or_default().push((id, pool));
                names.of.insert(id, name.key().into());
            }
        }
        self.any.store(!names.of.is_empty(), Ordering::Release);
    }

    /// Forgets all but these.
    pub fn retain(&self, those: &HashSet<ZoneId>) {
        let mut names = self.names.write();
        let gone: Vec<ZoneId> = names.of.keys().filter(|id| !those.contains(id)).copied().collect();
        for id in gone {
            names.forget(id);
        }
        self.any.store(!names.of.is_empty(), Ordering::Release);
    }

    /// True if one that `scope` covers lies at a name, or above it and below a zone whose name has so many labels.
    #[must_use]
    pub fn is_between(&self, labels: usize, name: &QName, scope: Option<Scope>) -> bool {
        self.any.load(Ordering::Acquire) && {
            let names = self.names.read();
            let covers =
                |(zone, pool): &(ZoneId, PoolId)| scope.is_none_or(|scope| scope.covers(*zone, *pool));
            let at =
                |labels| names.by_name.get(name.last(labels)).is_some_and(|zones| zones.iter().any(covers));
            (labels + 1..=name.labels()).any(at)
        }
    }
}

impl Names {
    fn forget(&mut self, id: ZoneId) {
        let Some(name) = self.of.remove(&id) else { return };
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
    fn only_names_at_or_below_a_missing_zone_are_concerned() {
        let missing = Missing::default();
        let qname = |text: &str| {
            let mut wire = Vec::new();
            Name::parse(text).unwrap().write_wire(&mut wire);
            QName::read(&wire).unwrap()
        };
        let (one, other) = (ZoneId::random(), ZoneId::random());
        let name = Name::parse("Kid.example.org.").unwrap();
        let is_between = |labels, text: &str| missing.is_between(labels, &qname(text), None);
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
        let of_pool = || missing.is_between(2, &qname("kid.example.org."), Some(Scope::Pool(pool)));
        assert!(of_pool());
        missing.set(one, pool, &name, false);
        assert!(is_between(2, "kid.example.org.") && !of_pool());
        missing.retain(&HashSet::new());
        assert!(!is_between(2, "kid.example.org."));
    }
}
