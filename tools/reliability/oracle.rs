//! The expected state: every acknowledged change, and both outcomes of each change whose result is unknown.
//!
//! Invariants: a recordset has at most one change in flight. One in an unknown state is retired and replaced by another
//! name. A zone is deleted only without changes in flight.

use std::collections::BTreeSet;

use rand::RngExt as _;
use rand::rngs::StdRng;

/// Names of a zone that are in use at a time.
const SLOTS: usize = 12;
/// The most temporary zones.
const PASSING: usize = 40;
/// One change in this many creates or deletes a zone.
const ZONE_CHANGES: u32 = 40;

/// Data of a recordset, as presented by the API and, per record, in transfers.
pub(crate) type Records = BTreeSet<String>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ZoneState {
    /// Its creation is in flight.
    Coming,
    /// Acknowledged.
    There,
    /// Its deletion is in flight.
    Going,
    /// Its deletion was acknowledged.
    Gone,
    /// The outcome of its creation or deletion is unknown.
    Unclear,
}

#[derive(Debug, Clone)]
pub(crate) struct Slot {
    pub(crate) name: String,
    pub(crate) kind: &'static str,
    /// Its states: one if all was acknowledged, more if it is in doubt. `None` is absence.
    pub(crate) states: Vec<Option<Records>>,
    id: Option<String>,
    busy: bool,
}

impl Slot {
    pub(crate) fn new(name: String, kind: &'static str, states: Vec<Option<Records>>) -> Self {
        Self { name, kind, states, id: None, busy: false }
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Zone {
    pub(crate) name: String,
    pub(crate) id: Option<String>,
    pub(crate) standing: ZoneState,
    pub(crate) slots: Vec<Slot>,
    /// It was created after a backup began that was then restored. If the database lacks it, servers may keep it.
    pub(crate) newer_than_backup: bool,
    /// A restore has undone its deletion. Servers that had dropped it show the serial of the backup for a moment.
    pub(crate) came_back: bool,
    passing: bool,
    in_flight: usize,
}

impl Zone {
    /// A zone that was not created through the oracle.
    pub(crate) fn existing(name: &str, id: &str, slots: Vec<Slot>) -> Self {
        Self {
            name: name.to_owned(),
            id: Some(id.to_owned()),
            standing: ZoneState::There,
            slots,
            newer_than_backup: false,
            came_back: false,
            passing: false,
            in_flight: 0,
        }
    }
}

/// A request to the API.
#[derive(Debug, Clone)]
pub(crate) enum Change {
    CreateZone { zone: usize, name: String },
    DeleteZone { zone: usize, id: String },
    Create { zone: usize, slot: usize, zone_id: String, name: String, kind: &'static str, records: Records },
    Update { zone: usize, slot: usize, zone_id: String, id: String, records: Records },
    Delete { zone: usize, slot: usize, zone_id: String, id: String },
}

#[derive(Debug, Clone)]
pub(crate) enum Verdict {
    /// Acknowledged, with the id of what was created.
    Done(Option<String>),
    /// It may have been done.
    Unclear,
}

/// What a backup of the database holds.
#[derive(Debug)]
struct Backup {
    /// The zones when it began.
    zones: Vec<Zone>,
    running: bool,
    /// The changes that were made while it ran. It may hold each of them.
    overlapping: Vec<(Change, Verdict)>,
    /// The number of changes acknowledged since it ended.
    later: usize,
}

/// The cost of all restores so far.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Losses {
    pub(crate) restores: usize,
    /// Changes acknowledged between a backup and its restore.
    pub(crate) lost: usize,
    /// Changes acknowledged while a backup ran.
    pub(crate) overlapping: usize,
    /// Deleted zones that a restore brought back.
    pub(crate) revived: usize,
}

#[derive(Debug)]
pub(crate) struct Oracle {
    pub(crate) zones: Vec<Zone>,
    pub(crate) losses: Losses,
    backup: Option<Backup>,
    random: StdRng,
    last: u32,
    lasting: usize,
}

impl Oracle {
    /// An oracle for an empty deployment that will get `lasting` permanent zones.
    pub(crate) fn new(lasting: usize, random: StdRng) -> Self {
        Self { zones: Vec::new(), losses: Losses::default(), backup: None, random, last: 0, lasting }
    }

    /// The next permanent zone to create, if any is missing.
    pub(crate) fn first(&mut self) -> Option<Change> {
        (self.zones.iter().filter(|zone| !zone.passing).count() < self.lasting)
            .then(|| self.create_zone(false))
    }

    /// Picks a change. It is in flight until [`Oracle::settle`].
    pub(crate) fn next(&mut self) -> Option<Change> {
        if self.random.random_range(0..ZONE_CHANGES) == 0 {
            let passing: Vec<usize> = (0..self.zones.len())
                .filter(|at| self.zones[*at].passing && self.zones[*at].standing == ZoneState::There)
                .collect();
            if passing.len() < PASSING / 2 || self.random.random_bool(0.5) && passing.len() < PASSING {
                return Some(self.create_zone(true));
            }
            if let Some(at) = passing.into_iter().find(|at| self.zones[*at].in_flight == 0) {
                let zone = &mut self.zones[at];
                zone.standing = ZoneState::Going;
                return Some(Change::DeleteZone { zone: at, id: zone.id.clone()? });
            }
        }
        // Retry until an idle recordset is found.
        (0..50).find_map(|_| self.change_recordset())
    }

    fn create_zone(&mut self, passing: bool) -> Change {
        self.last += 1;
        let name = format!("{}{}.example.", if passing { "passing" } else { "zone" }, self.last);
        self.zones.push(Zone {
            name: name.clone(),
            id: None,
            standing: ZoneState::Coming,
            slots: Vec::new(),
            newer_than_backup: false,
            came_back: false,
            passing,
            in_flight: 1,
        });
        Change::CreateZone { zone: self.zones.len() - 1, name }
    }

    fn change_recordset(&mut self) -> Option<Change> {
        if self.zones.is_empty() {
            return None;
        }
        let at = self.random.random_range(0..self.zones.len());
        let number = self.random.random_range(0..SLOTS);
        let delete = self.random.random_bool(0.25);
        self.last += 1;
        let last = self.last;
        let zone = &mut self.zones[at];
        let zone_id = zone.id.clone().filter(|_| zone.standing == ZoneState::There)?;
        // Recordsets in an unknown state are skipped.
        let known: Vec<usize> =
            (0..zone.slots.len()).filter(|slot| zone.slots[*slot].states.len() == 1).collect();
        let slot = match known.get(number) {
            Some(slot) => *slot,
            None => {
                let kind = ["A", "AAAA", "TXT", "MX"][zone.slots.len() % 4];
                let name = format!("name{}.{}", zone.slots.len(), zone.name);
                zone.slots.push(Slot::new(name, kind, vec![None]));
                zone.slots.len() - 1
            }
        };
        let chosen = &mut zone.slots[slot];
        if chosen.busy {
            return None;
        }
        chosen.busy = true;
        zone.in_flight += 1;
        let records = data(chosen.kind, last);
        Some(match (chosen.id.clone(), delete) {
            (None, _) => {
                let name = chosen.name.clone();
                Change::Create { zone: at, slot, zone_id, name, kind: chosen.kind, records }
            }
            (Some(id), false) => Change::Update { zone: at, slot, zone_id, id, records },
            (Some(id), true) => Change::Delete { zone: at, slot, zone_id, id },
        })
    }

    /// Records a change's outcome. The recordset stays busy until [`Oracle::release`].
    pub(crate) fn settle(&mut self, change: &Change, verdict: &Verdict) {
        match &mut self.backup {
            Some(backup) if backup.running => backup.overlapping.push((change.clone(), verdict.clone())),
            Some(backup) => backup.later += usize::from(matches!(verdict, Verdict::Done(_))),
            None => {}
        }
        let (zone, slot, wanted) = match change {
            Change::CreateZone { zone, .. } | Change::DeleteZone { zone, .. } => {
                let creation = matches!(change, Change::CreateZone { .. });
                let zone = &mut self.zones[*zone];
                zone.standing = match verdict {
                    Verdict::Unclear => ZoneState::Unclear,
                    Verdict::Done(_) if creation => ZoneState::There,
                    Verdict::Done(_) => ZoneState::Gone,
                };
                if let (true, Verdict::Done(id)) = (creation, verdict) {
                    zone.id.clone_from(id);
                }
                return;
            }
            Change::Create { zone, slot, records, .. } | Change::Update { zone, slot, records, .. } => {
                (*zone, *slot, Some(records.clone()))
            }
            Change::Delete { zone, slot, .. } => (*zone, *slot, None),
        };
        let slot = &mut self.zones[zone].slots[slot];
        match verdict {
            Verdict::Unclear => slot.states.push(wanted),
            Verdict::Done(id) => {
                match change {
                    Change::Create { .. } => slot.id.clone_from(id),
                    Change::Delete { .. } => slot.id = None,
                    _ => {}
                }
                slot.states = vec![wanted];
            }
        }
    }

    /// Allows further changes to the recordset.
    pub(crate) fn release(&mut self, change: &Change) {
        match change {
            Change::CreateZone { zone, .. } => self.zones[*zone].in_flight -= 1,
            Change::DeleteZone { .. } => {}
            Change::Create { zone, slot, .. }
            | Change::Update { zone, slot, .. }
            | Change::Delete { zone, slot, .. } => {
                let zone = &mut self.zones[*zone];
                zone.in_flight -= 1;
                zone.slots[*slot].busy = false;
            }
        }
    }

    /// Remembers the state before a backup. No change may be in flight, here and in the next two steps.
    pub(crate) fn begin_backup(&mut self) {
        self.backup =
            Some(Backup { zones: self.zones.clone(), running: true, overlapping: Vec::new(), later: 0 });
    }

    pub(crate) fn end_backup(&mut self) {
        if let Some(backup) = &mut self.backup {
            backup.running = false;
        }
    }

    /// Returns to the state of the backup.
    pub(crate) fn restore(&mut self) {
        let Some(backup) = self.backup.take() else { return };
        for (at, zone) in self.zones.iter_mut().enumerate() {
            let saved = backup.zones.get(at);
            let standing = saved.map_or(ZoneState::Gone, |saved| saved.standing);
            self.losses.revived +=
                usize::from(zone.standing == ZoneState::Gone && standing == ZoneState::There);
            zone.came_back |= zone.standing != ZoneState::There && saved.is_some();
            zone.standing = standing;
            zone.id = saved.and_then(|saved| saved.id.clone());
            zone.newer_than_backup |= saved.is_none();
            for (at, slot) in zone.slots.iter_mut().enumerate() {
                let saved = saved.and_then(|saved| saved.slots.get(at));
                slot.states = saved.map_or_else(|| vec![None], |saved| saved.states.clone());
                slot.id = saved.and_then(|saved| saved.id.clone());
            }
        }
        for (change, verdict) in &backup.overlapping {
            self.settle(change, &Verdict::Unclear);
            self.losses.overlapping += usize::from(matches!(verdict, Verdict::Done(_)));
        }
        self.losses.restores += 1;
        self.losses.lost += backup.later;
    }

    /// The zone at this index (modulo the count), if it exists.
    pub(crate) fn some_zone(&self, number: usize) -> Option<String> {
        let zone = self.zones.get(number % self.zones.len().max(1))?;
        (zone.standing == ZoneState::There && !zone.came_back).then(|| zone.name.clone())
    }
}

/// Data that no other change has.
fn data(kind: &str, number: u32) -> Records {
    let [_, b, c, d] = number.to_be_bytes();
    let texts = match kind {
        "A" => vec![format!("10.{b}.{c}.{d}")],
        "AAAA" => {
            let address = |net: u128| std::net::Ipv6Addr::from(net + u128::from(number.max(1))).to_string();
            vec![address(0x2001_0db8 << 96), address(0x2001_0db8_0001 << 80)]
        }
        "MX" => vec![format!("10 mx{number}.example.org."), format!("20 mx{number}.example.net.")],
        _ => vec![format!("\"change {number}\"")],
    };
    texts.into_iter().collect()
}
