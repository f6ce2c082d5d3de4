//! Turns the changes of a PowerDNS PATCH into the items of a change set.
//!
//! Invariants:
//! - The changes of one recordset apply in order and yield at most one item.
//! - A REPLACE of an ALIAS deletes the addresses at its name, and the reverse, unless the request names those too.
//! - Writing what a client has read yields no item, so it is accepted for managed recordsets too.
//! - Given content is parsed by [`RrsetChange::parse`], which needs no stored data. The cost of a change then does not
//!   grow with the records that its recordset has.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};

use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::content;
use crate::dns::hostname::{check_email, parse_owner};
use crate::dns::name::Name;
use crate::dns::rdata::{RData, Soa};
use crate::dns::record_type::RecordType;
use crate::dns::soa::email_of;
use crate::dns::ttl::Ttl;
use crate::ids::RecordsetId;
use crate::zone::alias::{self, ADDRESS_TYPES, AliasError};
use crate::zone::changeset::{Extent, Item, Step, Subject};
use crate::zone::ownership::{Editor, Operation, Verdict};
use crate::zone::record_list::{Key, RecordList, key};
use crate::zone::recordset::Recordset;
use crate::zone::recordset_rules::{PlacementError, Volume};
use crate::zone::timers::TimerChanges;
use crate::zone::{Zone, ZoneKind, edit};

/// One element of `rrsets`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RrsetChange {
    /// The zero-based index in the request.
    pub at: u32,
    pub name: Name,
    pub kind: RecordType,
    pub records: RecordsChange,
    /// `None` leaves the TTL unchanged.
    pub ttl: Option<Ttl>,
    /// `None` leaves the description unchanged; `Some(None)` clears it.
    pub description: Option<Option<String>>,
}

/// What happens to the records, which are given as content.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordsChange {
    Keep,
    /// An empty list deletes the recordset, if it exists.
    Replace(Vec<String>),
    Extend(Vec<String>),
    Prune(Vec<String>),
}

/// A change with its content parsed.
#[derive(Debug)]
pub struct Parsed<'a> {
    pub change: &'a RrsetChange,
    /// For each content, the text to store and its key.
    records: Vec<(String, Key)>,
}

impl RrsetChange {
    pub fn contents(&self) -> &[String] {
        match &self.records {
            RecordsChange::Keep => &[],
            RecordsChange::Replace(all) | RecordsChange::Extend(all) | RecordsChange::Prune(all) => all,
        }
    }

    /// Parses the content, unless there is more than any recordset can hold.
    pub fn parse(&self) -> Result<Parsed<'_>, PatchError> {
        if self.contents().len() > Volume::MAX_RECORDS {
            return Err(PatchError::TooLarge);
        }
        let parse = |given: &String| {
            let text = content::stored(self.kind, given);
            let key = key(self.kind, &text);
            (text, key)
        };
        Ok(Parsed { change: self, records: self.contents().iter().map(parse).collect() })
    }
}

/// The size of a request. A recordset may have several changes.
pub fn extent(changes: &[RrsetChange]) -> Extent {
    let replacements = changes.iter().filter(|change| matches!(change.records, RecordsChange::Replace(_)));
    Extent {
        items: changes.iter().map(|change| (&change.name, change.kind)).collect::<HashSet<_>>().len(),
        records: replacements.map(|change| change.contents().len()).sum(),
    }
}

/// Why a change has no item, although it changes something.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PatchError {
    #[error("a comment needs a recordset that has records")]
    CommentWithoutRecords,
    #[error("{}", PlacementError::TooLarge)]
    TooLarge,
    #[error("{0}")]
    Name(String),
    #[error("the SOA mailbox must be an email address in the form hostmaster.example.org.")]
    Mailbox,
    #[error("{rule}: {0}", rule = AliasError::BesideAddresses)]
    BesideAlias(String),
    #[error(
        "this recordset is managed by the service and can only be written unchanged, with ttl {ttl} and the \
         content '{}'; {advice}; its id is {id}",
        .contents.join("', '")
    )]
    PoolOwned { id: RecordsetId, ttl: Ttl, contents: Vec<String>, advice: &'static str },
}

const SOA_ADVICE: &str = "a tool that manages the whole zone must declare it; only its mailbox and timers may \
                          differ, and the serial is ignored; PATCH /v2/zones/{zone_id} sets the TTL";
const NS_ADVICE: &str = "PUT /v2/zones/{zone_id}/ns adds name servers to those of the pool";

/// The parts of a recordset that a PATCH can change. Without records, it does not exist.
#[derive(Debug, Default, PartialEq, Eq)]
struct Data {
    ttl: Option<Ttl>,
    description: Option<String>,
    records: Vec<String>,
}

/// What a PATCH changes.
#[derive(Debug)]
pub struct Plan {
    pub items: Vec<Item>,
    pub soa: Option<SoaChanges>,
}

/// The fields of the zone that a declared SOA record sets.
#[derive(Debug)]
pub struct SoaChanges {
    /// `None` if the zone has this mailbox already.
    pub email: Option<String>,
    pub timers: TimerChanges,
}

/// The effect of all changes of one recordset.
enum Outcome {
    Unchanged,
    Item(Item),
    Soa(SoaChanges),
}

/// Returns the plan that makes the changes, or each error with the index of its change. `stored` looks up the zone's
/// recordsets at the names of the changes.
pub fn plan<'a>(
    zone: &Zone,
    editor: &Editor,
    changes: &[Parsed<'_>],
    stored: impl Fn(&Name, RecordType) -> Option<&'a Recordset>,
) -> Result<Plan, Vec<(u32, PatchError)>> {
    let mut groups: HashMap<(&Name, RecordType), Vec<&Parsed<'_>>> = HashMap::new();
    for parsed in changes {
        groups.entry((&parsed.change.name, parsed.change.kind)).or_default().push(parsed);
    }
    let (mut items, mut errors) = (Vec::<Item>::new(), Vec::new());
    let mut soa = None;
    // The last change of each recordset stands for all of them.
    for &Parsed { change, .. } in changes {
        let group = groups.get(&(&change.name, change.kind));
        let Some(group) = group.filter(|group| group.last().is_some_and(|last| last.change.at == change.at))
        else {
            continue;
        };
        let before = stored(&change.name, change.kind).filter(|set| !alias::is_derived(set));
        match outcome(zone, editor, change, group, before) {
            Ok(Outcome::Unchanged) => {}
            Ok(Outcome::Item(item)) => items.push(item),
            Ok(Outcome::Soa(changes)) => soa = Some(changes),
            Err(error) => errors.push((change.at, error)),
        }
    }
    // external-dns sends the new type first, and deletes the old one only in a further request.
    let mut rivals = Vec::new();
    let mut displaced = HashSet::new();
    for item in items.iter().filter(|item| item.step == Step::Upsert) {
        let Subject::Named(name, kind) = &item.subject else { continue };
        let last = groups.get(&(name, *kind)).and_then(|group| group.last());
        let is_replacement =
            last.is_some_and(|last| matches!(last.change.records, RecordsChange::Replace(_)));
        for &rival in rival_types(*kind).iter().filter(|_| is_replacement) {
            if !groups.contains_key(&(name, rival))
                && stored(name, rival).is_some_and(|set| !set.managed)
                && displaced.insert((name, rival))
            {
                rivals.push(deletion(item.at, name, rival));
            }
        }
    }
    items.extend(rivals);
    // The change set would call these a change of managed records, which the client cannot see.
    let deleted: HashSet<&Name> = items
        .iter()
        .filter_map(|item| match &item.subject {
            Subject::Named(name, kind) if *kind == RecordType::ALIAS && item.step == Step::Delete => {
                Some(name)
            }
            _ => None,
        })
        .collect();
    for item in &items {
        if let Subject::Named(name, kind) = &item.subject
            && item.step == Step::Upsert
            && ADDRESS_TYPES.contains(kind)
            && let Some(alias) = stored(name, RecordType::ALIAS)
            && !deleted.contains(name)
        {
            errors.push((item.at, PatchError::BesideAlias(editor.explain(alias))));
        }
    }
    if errors.is_empty() { Ok(Plan { items, soa }) } else { Err(errors) }
}

/// The types that cannot share their name with `kind`, by the rule of ALIAS.
fn rival_types(kind: RecordType) -> &'static [RecordType] {
    match kind {
        RecordType::ALIAS => &ADDRESS_TYPES,
        _ if ADDRESS_TYPES.contains(&kind) => &[RecordType::ALIAS],
        _ => &[],
    }
}

fn deletion(at: u32, name: &Name, kind: RecordType) -> Item {
    let subject = Subject::Named(name.clone(), kind);
    Item {
        at,
        step: Step::Delete,
        subject,
        ttl: None,
        description: None,
        records: Vec::new(),
        if_version: None,
    }
}

fn outcome(
    zone: &Zone,
    editor: &Editor,
    last: &RrsetChange,
    group: &[&Parsed<'_>],
    before: Option<&Recordset>,
) -> Result<Outcome, PatchError> {
    let old = before.map_or_else(Data::default, |set| Data {
        ttl: set.ttl,
        description: set.description.clone(),
        records: set.records.clone(),
    });
    let mut new = apply(last.kind, group, &old)?;
    if old.ttl.is_none() && before.is_some() && new.ttl == Some(zone.ttl) {
        new.ttl = None;
    }
    if is_same(last.kind, &old.records, &new.records) {
        new.records.clone_from(&old.records);
    }
    if last.kind == RecordType::Soa
        && zone.kind == ZoneKind::Primary
        && let Some(declared) = declared_soa(&old, &new)
    {
        return soa_changes(zone, &declared).map(Outcome::Soa);
    }
    let only_removes = new.records.is_empty()
        || group.iter().all(|parsed| matches!(parsed.change.records, RecordsChange::Prune(_)));
    let operation = if only_removes { Operation::Omit } else { Operation::Push };
    let step = match before {
        None if new.records.is_empty() => return Ok(Outcome::Unchanged),
        None => check_new_name(&last.name).map(|()| Step::Upsert)?,
        Some(_) if new == old && !new.records.is_empty() => return Ok(Outcome::Unchanged),
        Some(set) if set.kind == RecordType::Soa || edit::is_pool_ns(zone, set) => {
            return Err(PatchError::PoolOwned {
                id: set.id,
                ttl: set.ttl.unwrap_or(zone.ttl),
                contents: set.records.clone(),
                advice: if set.kind == RecordType::Soa { SOA_ADVICE } else { NS_ADVICE },
            });
        }
        Some(set) if editor.decide(set, operation) == Verdict::Ignore => {
            return Ok(Outcome::Unchanged);
        }
        Some(_) if new.records.is_empty() => Step::Delete,
        Some(_) => Step::Upsert,
    };
    Ok(Outcome::Item(Item {
        at: last.at,
        step,
        subject: Subject::Named(last.name.clone(), last.kind),
        ttl: new.ttl,
        description: Some(new.description),
        records: new.records,
        if_version: None,
    }))
}

/// The new SOA record, if it differs from the old one, and only in what the zone's owner may set.
fn declared_soa(old: &Data, new: &Data) -> Option<Soa> {
    let parse = |data: &Data| match data.records.as_slice() {
        [text] => match key(RecordType::Soa, text) {
            Ok(RData::Soa(soa)) => Some(soa),
            _ => None,
        },
        _ => None,
    };
    let primary = parse(old)?.mname;
    let only_data_differs =
        old.ttl == new.ttl && old.description == new.description && old.records != new.records;
    parse(new).filter(|declared| only_data_differs && declared.mname == primary)
}

fn soa_changes(zone: &Zone, declared: &Soa) -> Result<SoaChanges, PatchError> {
    let email = Some(email_of(declared)).filter(|email| !email.eq_ignore_ascii_case(&zone.email));
    if email.as_deref().is_some_and(|email| check_email(email).is_err()) {
        return Err(PatchError::Mailbox);
    }
    let timers = TimerChanges {
        refresh: Some(declared.refresh),
        retry: Some(declared.retry),
        expire: Some(declared.expire),
        minimum: Some(declared.minimum),
    };
    Ok(SoaChanges { email, timers })
}

/// Applies the changes of one recordset. Content that a record of `old` is shown as gets that record's text.
fn apply(kind: RecordType, group: &[&Parsed<'_>], old: &Data) -> Result<Data, PatchError> {
    let has_content = group.iter().any(|parsed| !parsed.records.is_empty());
    let held = old.records.iter().filter(|_| has_content);
    let held: HashMap<_, _> =
        held.map(|text| (content::shown(kind, text), (text, key(kind, text)))).collect();
    let (mut ttl, mut description) = (old.ttl, old.description.clone());
    let mut records = RecordList::of(kind, &old.records);
    for &Parsed { change, records: parsed } in group {
        let given = change.contents().iter().zip(parsed).map(|(content, (text, key))| {
            held.get(content.as_str()).map_or((text, key), |(text, key)| (*text, key))
        });
        match &change.records {
            RecordsChange::Keep if records.is_empty() && matches!(change.description, Some(Some(_))) => {
                return Err(PatchError::CommentWithoutRecords);
            }
            RecordsChange::Keep => {}
            RecordsChange::Replace(_) => {
                records.clear();
                given.for_each(|(text, key)| records.push(Cow::Borrowed(text), key.clone()));
            }
            RecordsChange::Extend(_) => {
                for (text, key) in given {
                    if !records.contains(key) {
                        records.push(Cow::Borrowed(text), key.clone());
                    }
                }
            }
            RecordsChange::Prune(_) => given.for_each(|(_, key)| records.remove(key)),
        }
        (ttl, description) = match records.is_empty() {
            true => (None, None),
            false => (change.ttl.or(ttl), change.description.clone().unwrap_or(description)),
        };
    }
    Ok(Data { ttl, description, records: records.texts() })
}

/// Whether the lists have the same records in any order. A new spelling is a change, because clients compare text. That
/// does not hold for SOA and NS records, which may be the pool's.
fn is_same(kind: RecordType, old: &[String], new: &[String]) -> bool {
    if let (RecordType::Soa, [old], [new]) = (kind, old, new)
        && let (Ok(RData::Soa(old)), Ok(RData::Soa(new))) = (key(kind, old), key(kind, new))
    {
        return Soa { serial: old.serial, ..new } == old;
    }
    let texts = |texts: &[String]| -> HashSet<String> {
        let fold =
            |text: &String| if kind == RecordType::Ns { text.to_ascii_lowercase() } else { text.clone() };
        texts.iter().map(fold).collect()
    };
    texts(old) == texts(new)
}

/// Accepts what the native API does, and what PowerDNS does: external-dns keeps the owner of `*.apps` at `a-*.apps`.
fn check_new_name(name: &Name) -> Result<(), PatchError> {
    if name.as_str().bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_/.-*".contains(&byte)) {
        return Ok(());
    }
    parse_owner(name.as_str(), "name").map(drop).map_err(|error| PatchError::Name(error.explain()))
}
