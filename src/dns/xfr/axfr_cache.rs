//! A cache of packed AXFR messages. A new version of a zone reuses the messages of its unchanged parts.
//!
//! Invariants: cached messages match their version exactly. One version per zone is cached, with a total size limit and
//! LRU eviction. Only one zone is packed for the cache at a time. A zone that does not fit keeps its first parts.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use ordain_domain::ids::ZoneId;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::{TooLarge, TransferRequest, part_of_zone};
use crate::dns::zone::{Part, PartMark, ZoneData};

/// The cache size. As much again may be held by the zone being packed.
const MAX_CACHE_SIZE: usize = 28 << 20;
/// The most octets that another request's seal adds to a message: 358 for TSIG, 11 for OPT and 140 for its options.
const MAX_SEAL: usize = 512;
/// Smaller zones are packed too quickly to be worth caching.
const MIN_RECORDS: usize = 2000;

/// A transfer message without its request-specific fields.
pub(crate) type Message = Arc<Vec<u8>>;

/// The messages of one part of a zone, or of the closing SOA.
#[derive(Debug)]
struct PackedPart {
    mark: Option<PartMark>,
    messages: Vec<Message>,
}

/// A cached version of a zone.
#[derive(Debug)]
pub(crate) struct Packed {
    id: ZoneId,
    version: Weak<ZoneData>,
    parts: Vec<PackedPart>,
    octets: usize,
    /// The last parts are missing, so each transfer packs those again.
    is_cut: bool,
}

impl Packed {
    /// All messages.
    pub(crate) fn messages(&self) -> impl Iterator<Item = &Message> + Send {
        self.parts.iter().flat_map(|part| &part.messages)
    }

    fn is_of(&self, zone: &Arc<ZoneData>) -> bool {
        std::ptr::eq(self.version.as_ptr(), Arc::as_ptr(zone))
    }
}

/// The cached zones, most recently used last.
#[derive(Debug)]
pub(crate) struct PackedZones {
    cached: Mutex<VecDeque<Arc<Packed>>>,
    packing_permit: Semaphore,
}

impl Default for PackedZones {
    fn default() -> Self {
        Self { cached: Mutex::default(), packing_permit: Semaphore::new(1) }
    }
}

impl PackedZones {
    /// This version's messages, if cached.
    #[must_use]
    pub(crate) fn get(&self, zone: &Arc<ZoneData>) -> Option<Arc<Packed>> {
        let mut all = self.cached.lock();
        let index = all.iter().position(|cached| !cached.is_cut && cached.is_of(zone))?;
        let cached = all.remove(index)?;
        all.push_back(Arc::clone(&cached));
        Some(cached)
    }

    /// Starts caching this version, unless it is small or another zone is being packed.
    pub(crate) fn begin<'p>(&'p self, zone: &'p Arc<ZoneData>) -> Option<Packing<'p>> {
        let packing_permit =
            (zone.records() >= MIN_RECORDS).then(|| self.packing_permit.try_acquire().ok()).flatten()?;
        let former = self.cached.lock().iter().find(|cached| cached.id == zone.version().id).cloned();
        Some(Packing {
            all: self,
            zone,
            former,
            parts: Vec::new(),
            octets: 0,
            is_cut: false,
            _permit: packing_permit,
        })
    }
}

/// A version that is being packed.
#[derive(Debug)]
pub(crate) struct Packing<'p> {
    all: &'p PackedZones,
    zone: &'p Arc<ZoneData>,
    former: Option<Arc<Packed>>,
    parts: Vec<PackedPart>,
    octets: usize,
    is_cut: bool,
    _permit: SemaphorePermit<'p>,
}

impl Packing<'_> {
    /// The messages of the next part, or of the closing SOA for `None`. Unchanged parts are reused from the cached
    /// version.
    pub(crate) fn part<'r>(
        &mut self,
        request: &'r TransferRequest,
        limit: usize,
        part: Option<Part<'r>>,
    ) -> impl Iterator<Item = Result<Message, TooLarge>> + Send + use<'r> {
        let number = self.parts.len();
        let former = self.former.as_ref().and_then(|former| former.parts.get(number));
        // The first part has the SOA record.
        let same = former
            .filter(|former| number > 0 && former.mark.as_ref().zip(part).is_some_and(|(m, p)| m.fits(p)));
        let known = same.map(|former| former.messages.clone());
        let new = known.is_none().then(|| part_of_zone(request, limit, part, number == 0));
        self.parts.push(PackedPart { mark: part.map(Part::mark), messages: Vec::new() });
        known
            .into_iter()
            .flatten()
            .map(Ok)
            .chain(new.into_iter().flatten().map(|message| message.map(Arc::new)))
    }

    /// Records a message of the current part.
    pub(crate) fn add(&mut self, message: Message) {
        let has_room = message.len() + MAX_SEAL <= usize::from(u16::MAX);
        let Some(part) = self.parts.last_mut() else { return };
        self.is_cut |= !has_room || self.octets + message.len() > MAX_CACHE_SIZE;
        if self.is_cut {
            part.mark = None;
            self.octets -= part.messages.drain(..).map(|message| message.len()).sum::<usize>();
        } else {
            self.octets += message.len();
            part.messages.push(message);
        }
    }

    /// Stores the zone in the cache, once all its messages were added.
    pub(crate) fn keep(self) {
        let id = self.zone.version().id;
        let cached = Packed {
            id,
            version: Arc::downgrade(self.zone),
            parts: self.parts,
            octets: self.octets,
            is_cut: self.is_cut,
        };
        let mut all = self.all.cached.lock();
        all.retain(|other| other.id != id);
        all.push_back(Arc::new(cached));
        let mut sum: usize = all.iter().map(|cached| cached.octets).sum();
        while sum > MAX_CACHE_SIZE
            && let Some(oldest) = all.pop_front()
        {
            sum -= oldest.octets;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use hickory_proto::op::Message as Read;

    use super::*;
    use crate::dns::authority::tests::support::{TCP, authority, name, question, zone};
    use crate::dns::authority::{Authority, Outcome};
    use crate::dns::xfr::{Seal, whole_zone};
    use crate::dns::zone::{RrSet, ZoneEdit};

    /// A zone of many parts, each small.
    fn version() -> Arc<ZoneData> {
        let example = zone("example.org.", "");
        let mut edit = ZoneEdit::new(example.version().clone(), 1 << 16);
        edit.put(&name("example.org."), example.soa().clone()).unwrap();
        for n in 0..MIN_RECORDS {
            edit.put(&host(n), address(1)).unwrap();
        }
        Arc::new(edit.finish().unwrap())
    }

    fn host(n: usize) -> ordain_domain::dns::name::Name {
        name(&format!("host-{n}.example.org."))
    }

    fn address(last: u8) -> RrSet {
        RrSet::new(1, 60, [[192, 0, 2, last].as_slice()]).unwrap()
    }

    fn request(zone: &Arc<ZoneData>) -> Box<TransferRequest> {
        let server: Authority = authority([(**zone).clone()]);
        let question = question("example.org.", "AXFR").to_vec().unwrap();
        let Outcome::Transfer(request) = server.answer(&question, &TCP, &mut Vec::new()) else { panic!() };
        request
    }

    /// Sends this version, packed by parts; returns the messages.
    fn send(packed: &PackedZones, zone: &Arc<ZoneData>) -> Vec<Message> {
        let request = request(zone);
        let mut packing = packed.begin(zone).unwrap();
        assert!(packed.begin(zone).is_none(), "one at a time");
        for part in request.zone().parts().map(Some).chain([None]) {
            for message in packing.part(&request, 1000, part) {
                packing.add(message.unwrap());
            }
        }
        packing.keep();
        packed.get(zone).unwrap().messages().cloned().collect()
    }

    /// The first and last record of these messages, and all records sorted.
    fn decoded<'m>(
        request: &TransferRequest,
        messages: impl Iterator<Item = &'m Vec<u8>>,
    ) -> (Vec<String>, Vec<String>) {
        let mut seal = Seal::of(request, 1232);
        let read = messages.map(|message| Read::from_vec(&seal.completed(message)[2..]).unwrap());
        let mut records: Vec<String> =
            read.flat_map(|m| m.answers).map(|record| record.to_string()).collect();
        let ends = vec![records.first().unwrap().clone(), records.last().unwrap().clone()];
        records.sort();
        (ends, records)
    }

    #[test]
    fn only_changed_parts_are_repacked() {
        let packed = PackedZones::default();
        let mut zone = version();
        let mut before: HashSet<*const Vec<u8>> = HashSet::new();
        for step in 0..40 {
            let mut edit = ZoneEdit::from(&zone, zone.version().clone());
            let soa = [b"\x01m\x00\x01r\x00".as_slice(), &[step; 20]].concat();
            edit.put(&name("example.org."), RrSet::new(6, 60, [&*soa]).unwrap()).unwrap();
            match step % 4 {
                0 => edit.put(&host(usize::from(step)), address(step)).unwrap(),
                1 => edit.remove(&host(usize::from(step)), 1).unwrap(),
                2 => edit.put(&name(&format!("a.b{step}.example.org.")), address(step)).unwrap(),
                _ => {}
            }
            zone = Arc::new(edit.finish().unwrap());
            if step % 5 == 4 {
                continue; // this version is never transferred
            }
            let (messages, request) = (send(&packed, &zone), request(&zone));
            let uncached: Vec<Vec<u8>> = whole_zone(&request, 1000).map(Result::unwrap).collect();
            assert_eq!(
                decoded(&request, messages.iter().map(|m| &**m)),
                decoded(&request, uncached.iter()),
                "{step}"
            );
            let after: HashSet<_> = messages.iter().map(Arc::as_ptr).collect();
            let (new, all) = (after.difference(&before).count(), after.len());
            assert!(step == 0 || (1..all / 2).contains(&new), "{new} of {all}");
            before = after;
        }
        assert_eq!(packed.cached.lock().len(), 1, "one version per zone is cached");
    }

    #[test]
    fn zone_that_does_not_fit_keeps_its_first_parts() {
        let (packed, zone) = (PackedZones::default(), version());
        let request = request(&zone);
        let transfer = || {
            let mut packing = packed.begin(&zone).unwrap();
            // The cache then has room for about half of the zone.
            packing.octets = MAX_CACHE_SIZE - 25_000;
            let mut sent = Vec::new();
            for part in request.zone().parts().map(Some).chain([None]) {
                for message in packing.part(&request, 1000, part).map(Result::unwrap) {
                    sent.push(Arc::clone(&message));
                    packing.add(message);
                }
            }
            packing.keep();
            sent
        };
        let (first, second) = (transfer(), transfer());
        assert!(packed.get(&zone).is_none());
        assert_eq!(first, second);
        let reused = first.iter().zip(&second).filter(|(one, other)| Arc::ptr_eq(one, other)).count();
        assert!((1..first.len() * 3 / 4).contains(&reused), "{reused} of {}", first.len());
    }

    fn put(packed: &PackedZones, zone: &Arc<ZoneData>, messages: impl IntoIterator<Item = Vec<u8>>) {
        let mut packing = packed.begin(zone).unwrap();
        drop(packing.part(&request(zone), 1000, None));
        messages.into_iter().for_each(|message| packing.add(Arc::new(message)));
        packing.keep();
    }

    #[test]
    fn a_version_gets_its_own_messages_only() {
        let packed = PackedZones::default();
        let one = version();
        let other = Arc::new((*one).clone());
        put(&packed, &one, [vec![1]]);
        assert_eq!(**packed.get(&one).unwrap().messages().next().unwrap(), [1]);
        assert!(packed.get(&other).is_none(), "it is equal, but not the same");
        assert!(packed.begin(&Arc::new(zone("example.org.", "www 60 A 192.0.2.1"))).is_none(), "too small");
    }

    #[test]
    fn least_recently_used_zone_is_evicted() {
        let packed = PackedZones::default();
        let zones = [version(), version(), version()];
        let messages = |octets: usize| std::iter::repeat_n(vec![0; 1 << 14], octets >> 14);
        for zone in &zones {
            put(&packed, zone, messages(MAX_CACHE_SIZE / 3));
        }
        assert!(packed.get(&zones[0]).is_some());
        let next = version();
        put(&packed, &next, messages(MAX_CACHE_SIZE / 3));
        assert!(packed.get(&zones[1]).is_none());
        assert!(packed.get(&zones[0]).is_some() && packed.get(&next).is_some());
        put(&packed, &zones[1], messages(MAX_CACHE_SIZE * 2));
        put(&packed, &zones[1], [vec![0; 65_500], vec![0; 10]]);
        assert!(packed.get(&zones[1]).is_none(), "too large, or without room for a signature");
        assert!(packed.get(&next).is_some());
    }
}
