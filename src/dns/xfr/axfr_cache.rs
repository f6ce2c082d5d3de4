//! Whole zones as they were packed for a transfer, kept for the next who wants the same version, or one that differs from it in few
//! parts.
//!
//! Invariants: what is sent of a version says what that very version says; of a zone one version is kept; all of it together is
//! bounded, and what was wanted longest ago goes first; only one zone at a time is packed to be kept.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::{TooLarge, TransferRequest, part_of_zone};
use crate::dns::zone::{Part, PartMark, ZoneData};
use crate::domain::ids::ZoneId;

/// Octets kept at most; as many again may be on their way there.
const MOST: usize = 28 << 20;
/// Octets that a signature may add to a message, at most.
const SIGNATURE: usize = 512;
/// A zone with fewer records is packed as fast as it is found.
const WORTH_IT: usize = 2000;

/// A message of a transfer, complete but for what one request makes of it.
pub type Message = Arc<Vec<u8>>;

/// What a part of a zone, or the end of its transfer, was packed into.
#[derive(Debug)]
struct PackedPart {
    mark: Option<PartMark>,
    messages: Vec<Message>,
}

/// A version of a zone as it was packed.
#[derive(Debug)]
pub struct Packed {
    id: ZoneId,
    version: Weak<ZoneData>,
    parts: Vec<PackedPart>,
    octets: usize,
}

impl Packed {
    /// All messages.
    pub fn messages(&self) -> impl Iterator<Item = &Message> + Send {
        self.parts.iter().flat_map(|part| &part.messages)
    }

    fn is_of(&self, zone: &Arc<ZoneData>) -> bool {
        std::ptr::eq(self.version.as_ptr(), Arc::as_ptr(zone))
    }
}

/// The zones that are kept, the one that was wanted last at the end.
#[derive(Debug)]
pub struct PackedZones {
    kept: Mutex<VecDeque<Arc<Packed>>>,
    turn: Semaphore,
}

impl Default for PackedZones {
    fn default() -> Self {
        Self { kept: Mutex::default(), turn: Semaphore::new(1) }
    }
}

impl PackedZones {
    /// This version, if it is kept.
    #[must_use]
    pub fn get(&self, zone: &Arc<ZoneData>) -> Option<Arc<Packed>> {
        let mut all = self.kept.lock();
        let place = all.iter().position(|kept| kept.is_of(zone))?;
        let kept = all.remove(place)?;
        all.push_back(Arc::clone(&kept));
        Some(kept)
    }

    /// Takes the messages of this version as they are sent, if it pays to keep them and no other zone is being packed.
    pub fn begin<'p>(&'p self, zone: &'p Arc<ZoneData>) -> Option<Packing<'p>> {
        let turn = (zone.records() >= WORTH_IT).then(|| self.turn.try_acquire().ok()).flatten()?;
        let former = self.kept.lock().iter().find(|kept| kept.id == zone.version().id).cloned();
        Some(Packing { all: self, zone, former, parts: Vec::new(), octets: 0, _turn: turn })
    }
}

/// A version that is being packed.
#[derive(Debug)]
pub struct Packing<'p> {
    all: &'p PackedZones,
    zone: &'p Arc<ZoneData>,
    former: Option<Arc<Packed>>,
    parts: Vec<PackedPart>,
    /// More than [`MOST`] if it cannot be kept.
    octets: usize,
    _turn: SemaphorePermit<'p>,
}

impl Packing<'_> {
    /// The messages of the next part; no part ends the transfer. What has not changed since another version was kept is not packed
    /// again.
    pub fn part<'r>(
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

    /// Takes a message of that part.
    pub fn add(&mut self, message: Message) {
        let has_room = message.len() + SIGNATURE <= usize::from(u16::MAX);
        self.octets = if has_room { self.octets.saturating_add(message.len()) } else { usize::MAX };
        if self.octets > MOST {
            self.parts.iter_mut().for_each(|part| part.messages = Vec::new());
        } else if let Some(part) = self.parts.last_mut() {
            part.messages.push(message);
        }
    }

    /// Keeps the zone, all messages of which were taken.
    pub fn keep(self) {
        if self.octets > MOST {
            return;
        }
        let id = self.zone.version().id;
        let kept = Packed { id, version: Arc::downgrade(self.zone), parts: self.parts, octets: self.octets };
        let mut all = self.all.kept.lock();
        all.retain(|other| other.id != id);
        all.push_back(Arc::new(kept));
        let mut sum: usize = all.iter().map(|kept| kept.octets).sum();
        while sum > MOST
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
        for n in 0..WORTH_IT {
            edit.put(&host(n), address(1)).unwrap();
        }
        Arc::new(edit.finish().unwrap())
    }

    fn host(n: usize) -> crate::domain::dns::name::Name {
        name(&format!("host-{n}.example.org."))
    }

    fn address(last: u8) -> RrSet {
        RrSet::new(1, 60, [[192, 0, 2, last].as_slice()]).unwrap()
    }

    fn request(zone: &Arc<ZoneData>) -> Box<TransferRequest> {
        let asked: Authority = authority([(**zone).clone()]);
        let question = question("example.org.", "AXFR").to_vec().unwrap();
        let Outcome::Transfer(request) = asked.answer(&question, &TCP, &mut Vec::new()) else { panic!() };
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

    /// What these messages say; where they begin and end, in order.
    fn said<'m>(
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
    fn a_changed_version_is_packed_anew_where_it_changed() {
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
                continue; // nobody asks for this one
            }
            let (messages, request) = (send(&packed, &zone), request(&zone));
            let anew: Vec<Vec<u8>> = whole_zone(&request, 1000).map(Result::unwrap).collect();
            assert_eq!(said(&request, messages.iter().map(|m| &**m)), said(&request, anew.iter()), "{step}");
            let after: HashSet<_> = messages.iter().map(Arc::as_ptr).collect();
            let (new, all) = (after.difference(&before).count(), after.len());
            assert!(step == 0 || (1..all / 2).contains(&new), "{new} of {all}");
            before = after;
        }
        assert_eq!(packed.kept.lock().len(), 1, "of a zone one version is kept");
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
    fn what_was_wanted_longest_ago_goes_first() {
        let packed = PackedZones::default();
        let zones = [version(), version(), version()];
        let messages = |octets: usize| std::iter::repeat_n(vec![0; 1 << 14], octets >> 14);
        for zone in &zones {
            put(&packed, zone, messages(MOST / 3));
        }
        assert!(packed.get(&zones[0]).is_some());
        let next = version();
        put(&packed, &next, messages(MOST / 3));
        assert!(packed.get(&zones[1]).is_none());
        assert!(packed.get(&zones[0]).is_some() && packed.get(&next).is_some());
        put(&packed, &zones[1], messages(MOST * 2));
        put(&packed, &zones[1], [vec![0; 65_500], vec![0; 10]]);
        assert!(packed.get(&zones[1]).is_none(), "too large, or without room for a signature");
        assert!(packed.get(&next).is_some());
    }
}
