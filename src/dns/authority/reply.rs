//! Fills in the response to a query from one zone, with signatures and proofs if the zone is signed and DO is set.
//!
//! Invariants:
//! - A set in the answer or authority section comes with all its signatures, or the response is truncated.
//! - Delegations, glue and synthesized CNAME records are not signed (RFC 4035, section 2.2).

use std::borrow::Cow;

use ordain_domain::dns::name::MAX_WIRE;

use super::causes::{self, Cause};
use super::lookup::{Found, find};
use super::proof::Proofs;
use super::search::{Need, Search};
use super::{NAME_SLOTS, Subject};
use crate::dns::wire::{Full, QName, Rcode, Request, Section, Writer, kind, rrsig};
use crate::dns::zone::{NodeView, SetView, ZoneView};

/// The longest CNAME chain that is followed.
const MAX_ALIASES: usize = 16;
/// The most hosts whose addresses go into the additional section.
const MAX_HOSTS: usize = 16;

/// A response being built from one zone.
pub(super) struct Reply<'z, 'w, 'o> {
    request: &'z Request<'z>,
    zone: ZoneView<'z>,
    writer: &'w mut Writer<'o, NAME_SLOTS>,
    is_signed: bool,
    /// The proofs of denial. They are collected while aliases are followed and written later, because the answer
    /// section must be complete first.
    proofs: Option<Proofs<'z>>,
    /// The address of each DNAME's node that was applied, with the key of the name that it redirected.
    redirects: Vec<(usize, Box<[u8]>)>,
    pub(super) subject: Subject,
    /// The response code if the records do not fit. It is known once the answer section is complete.
    pub(super) truncated_rcode: Rcode,
    /// If set, the response is incomplete and must be discarded.
    pub(super) need: Option<Need>,
}

/// What follows the answer section.
enum Ending<'z> {
    Nothing(Rcode),
    /// The answer's last set, whose targets may have addresses.
    Found(SetView<'z>),
    Negative(Rcode),
    /// The zone cut and its label count.
    Referral(NodeView<'z>, usize),
}

impl<'z, 'w, 'o> Reply<'z, 'w, 'o> {
    pub(super) fn new(
        request: &'z Request<'z>,
        zone: ZoneView<'z>,
        writer: &'w mut Writer<'o, NAME_SLOTS>,
    ) -> Self {
        let is_signed =
            request.edns.is_some_and(|edns| edns.dnssec_ok) && zone.apex().set(kind::RRSIG).is_some();
        let subject = Subject { labels: zone.origin_labels(), ..Subject::default() };
        Self {
            request,
            zone,
            writer,
            is_signed,
            proofs: None,
            redirects: Vec::new(),
            subject,
            truncated_rcode: Rcode::NoError,
            need: None,
        }
    }

    /// Fills in the answer to the question.
    pub(super) fn resolve(&mut self, search: Search<'_>) -> Result<Rcode, Full> {
        if !self.zone.is_complete() {
            return self.resolve_soa();
        }
        match self.follow(search)? {
            Ending::Nothing(rcode) => self.write_proofs().map(|()| rcode),
            Ending::Found(set) => {
                self.write_proofs()?;
                self.add_addresses(set);
                Ok(Rcode::NoError)
            }
            Ending::Negative(rcode) => self.deny(rcode),
            Ending::Referral(cut, labels) => self.refer(cut, labels),
        }
    }

    /// Writes the answer section, following aliases within the zone.
    fn follow(&mut self, search: Search<'_>) -> Result<Ending<'z>, Full> {
        let (zone, question) = (self.zone, &self.request.question);
        let wanted = question.kind;
        let mut name = Cow::Borrowed(&question.name);
        let mut owner: Cow<'z, [u8]> = Cow::Borrowed(question.asked_name());
        let mut aliases = [0; MAX_ALIASES];
        for at in 0..MAX_ALIASES {
            let (found, labels) = find(zone, &name);
            let is_ds_of_cut =
                matches!(found, Found::Cut(_)) && wanted == kind::DS && labels == name.labels();
            // The parent answers for an unavailable child's DS set, and may refer to servers that are not its own.
            let is_parents = || matches!(found, Found::Cut(cut) if is_ds_of_cut || !self.leads_back(cut));
            if at == 0 && self.is_missing(search, &name) && !is_parents() {
                return Ok(self.fail(causes::NO_ZONE_DATA));
            }
            if at == 0 && wanted == kind::DS && self.is_undelegated_child(search, found) {
                self.prove(|proofs| match found {
                    Found::Here(_) => proofs.no_data(&name, labels),
                    _ => proofs.no_match(&name, labels),
                });
                return Ok(Ending::Negative(Rcode::NoError));
            }
            let (node, is_wildcard) = match found {
                Found::Here(node) => (node, false),
                Found::Wildcard(node) => (node, true),
                Found::Cut(node) if is_ds_of_cut => (node, false),
                Found::Cut(node) => {
                    if at == 0 {
                        self.writer.unauthoritative();
                        self.subject.labels = labels;
                    }
                    if node.set(kind::DS).is_none() {
                        self.prove(|proofs| proofs.no_data(&name, labels));
                    }
                    return Ok(Ending::Referral(node, labels));
                }
                Found::Redirect(_) if self.redirects.iter().any(|(_, key)| **key == *name.key()) => {
                    return Ok(self.fail(causes::ALIAS_LOOP));
                }
                Found::Redirect(node) => {
                    let Some(alias) = self.redirect(&owner, &name, node, labels)? else {
                        return Ok(Ending::Nothing(Rcode::YxDomain));
                    };
                    let Some(key) = QName::read(&alias) else { return Ok(Ending::Nothing(Rcode::ServFail)) };
                    if matches!(wanted, kind::CNAME | kind::ANY) || !self.is_here(search, &key) {
                        break;
                    }
                    (owner, name) = (Cow::Owned(alias), Cow::Owned(key));
                    continue;
                }
                Found::Nowhere => {
                    self.prove(|proofs| proofs.no_match(&name, labels));
                    return Ok(Ending::Negative(Rcode::NxDomain));
                }
            };
            let Some(set) = choose(node, wanted) else {
                self.prove(|proofs| match is_wildcard {
                    true => proofs.no_match(&name, labels),
                    false => proofs.no_data(&name, labels),
                });
                return Ok(Ending::Negative(Rcode::NoError));
            };
            if at == 0 {
                (self.subject.labels, self.subject.kind) = (labels, Some(set.kind));
            } else if aliases.contains(&node.address()) {
                return Ok(self.fail(causes::ALIAS_LOOP));
            }
            if is_wildcard {
                self.prove(|proofs| proofs.no_name(&name, labels));
            }
            if set.kind != kind::DNAME || is_wildcard || !self.has_applied(node) {
                self.set(Section::Answer, &owner, node, set)?;
            }
            if wanted == kind::ANY {
                break;
            }
            if set.kind == wanted {
                return Ok(Ending::Found(set));
            }
            if let Some(slot) = aliases.get_mut(at) {
                *slot = node.address();
            }
            let Some((target, key)) = set.records().next().and_then(|t| Some((t, QName::read(t)?))) else {
                return Ok(Ending::Nothing(Rcode::ServFail));
            };
            if !self.is_here(search, &key) {
                break;
            }
            (owner, name) = (Cow::Borrowed(target), Cow::Owned(key));
        }
        Ok(Ending::Nothing(Rcode::NoError))
    }

    const fn fail(&mut self, cause: Cause) -> Ending<'z> {
        self.subject.cause = Some(cause);
        Ending::Nothing(Rcode::ServFail)
    }

    /// True if the query name is the apex of another hosted zone, for which this one has no NS or DS records. The name
    /// exists and is no alias, whatever this zone holds for it.
    fn is_undelegated_child(&mut self, search: Search<'_>, found: Found<'_>) -> bool {
        let name = &self.request.question.name;
        let is_delegated = match found {
            Found::Cut(_) => true,
            Found::Here(node) => node.set(kind::DS).is_some(),
            _ => false,
        };
        !is_delegated
            && name.labels() > self.zone.origin_labels()
            && self.nearest_zone(search, name) == Some(name.labels())
    }

    /// The label count of the closest hosted zone that encloses a name.
    fn nearest_zone(&mut self, search: Search<'_>, name: &QName) -> Option<usize> {
        let nearest = search.enclosing(name, name.labels()).unwrap_or_else(|need| {
            self.need = Some(need);
            None
        });
        nearest.map(|nearest| nearest.view().origin_labels())
    }

    /// True if this zone answers for the target of an alias. Otherwise the resolver continues from there.
    fn is_here(&mut self, search: Search<'_>, target: &QName) -> bool {
        let labels = self.zone.origin_labels();
        let is_parents = self.request.question.kind == kind::DS && target.labels() == labels;
        if is_parents || target.last(labels) != self.zone.origin_key() || self.is_missing(search, target) {
            return false;
        }
        self.nearest_zone(search, target) == Some(labels)
    }

    /// True if the name belongs to a closer zone that is unavailable.
    fn is_missing(&self, search: Search<'_>, name: &QName) -> bool {
        let is_seen = |zone, pool| search.zone_table.filter().rank(search.scope, zone, pool).is_some();
        search.zone_table.missing().any_between(self.zone.origin_labels(), name, is_seen)
    }

    /// True if a delegation names a server of this zone, and so probably this one.
    fn leads_back(&self, cut: NodeView<'_>) -> bool {
        let Some((own, named)) = self.zone.apex().set(kind::NS).zip(cut.set(kind::NS)) else { return false };
        named.records().any(|host| own.records().any(|server| server.eq_ignore_ascii_case(host)))
    }

    /// True if the node's DNAME is in the answer already. Unbound rejects an answer that has it twice.
    fn has_applied(&self, node: NodeView<'_>) -> bool {
        self.redirects.iter().any(|(address, _)| *address == node.address())
    }

    /// Adds the DNAME and its synthesized CNAME, and returns the target. `None` if the target name is too long.
    fn redirect(
        &mut self,
        owner: &[u8],
        name: &QName,
        node: NodeView<'_>,
        labels: usize,
    ) -> Result<Option<Vec<u8>>, Full> {
        let Some(set) = node.set(kind::DNAME) else { return Ok(None) };
        if !self.has_applied(node) {
            self.set(Section::Answer, &node.owner(), node, set)?;
        }
        self.redirects.push((node.address(), name.key().into()));
        let below = owner.len() - name.last(labels).len();
        let mut alias = owner.get(..below).unwrap_or_default().to_vec();
        alias.extend(set.records().next().unwrap_or_default());
        if alias.len() > MAX_WIRE {
            return Ok(None);
        }
        self.writer.record(Section::Answer, owner, kind::CNAME, set.ttl, &alias)?;
        Ok(Some(alias))
    }

    /// Answers for a zone of which only the SOA record is in memory.
    fn resolve_soa(&mut self) -> Result<Rcode, Full> {
        let question = &self.request.question;
        if question.kind == kind::SOA && question.name.labels() == self.zone.origin_labels() {
            return self.only_soa();
        }
        self.writer.unauthoritative();
        self.subject.cause = Some(causes::ONLY_SOA);
        Ok(Rcode::Refused)
    }

    /// Answers with the SOA record alone.
    pub(super) fn only_soa(&mut self) -> Result<Rcode, Full> {
        let apex = self.zone.apex();
        let Some(soa) = apex.set(kind::SOA) else { return Ok(Rcode::ServFail) };
        self.writer.set_view(Section::Answer, &apex.owner(), soa)?;
        Ok(Rcode::NoError)
    }

    /// A negative answer (RFC 2308, section 2).
    pub(super) fn deny(&mut self, rcode: Rcode) -> Result<Rcode, Full> {
        self.truncated_rcode = rcode;
        self.negative_set(self.zone.apex(), kind::SOA)?;
        self.write_proofs()?;
        Ok(rcode)
    }

    fn prove(&mut self, add: impl FnOnce(&mut Proofs<'z>)) {
        if self.is_signed {
            add(self.proofs.get_or_insert_with(|| Proofs::new(self.zone)));
        }
    }

    fn write_proofs(&mut self) -> Result<(), Full> {
        let Some((kind, owners)) = self.proofs.take().map(Proofs::into_records) else { return Ok(()) };
        owners.into_iter().try_for_each(|node| self.negative_set(node, kind))
    }

    /// Adds a set to the authority section, with at most the TTL of negative answers (RFC 9077).
    fn negative_set(&mut self, node: NodeView<'_>, kind: u16) -> Result<(), Full> {
        let Some(set) = node.set(kind) else { return Ok(()) };
        let (owner, ttl) = (&*node.owner(), set.ttl.min(self.zone.negative_ttl()));
        set.records().try_for_each(|data| self.writer.record(Section::Authority, owner, kind, ttl, data))?;
        self.signatures(Section::Authority, owner, node, kind, ttl)
    }

    /// Adds a set of `node` and its signatures, under the name `owner`.
    fn set(
        &mut self,
        section: Section,
        owner: &[u8],
        node: NodeView<'_>,
        set: SetView<'_>,
    ) -> Result<(), Full> {
        if matches!((section, set.kind), (Section::Answer, kind::A | kind::AAAA))
            && let Some(parts) = set.rotated(self.request.id)
        {
            // Many clients take the first address. A query's id is random, so it spreads them without shared state.
            parts.into_iter().try_for_each(|part| self.writer.set_view(section, owner, part))?;
        } else {
            self.writer.set_view(section, owner, set)?;
        }
        self.signatures(section, owner, node, set.kind, set.ttl)
    }

    fn signatures(
        &mut self,
        section: Section,
        owner: &[u8],
        node: NodeView<'_>,
        covered: u16,
        max_ttl: u32,
    ) -> Result<(), Full> {
        let Some(all) = self.is_signed.then(|| node.set(kind::RRSIG)).flatten() else { return Ok(()) };
        all.records().filter(|data| rrsig::covered(data) == Some(covered)).try_for_each(|data| {
            let ttl = rrsig::ttl(kind::RRSIG, max_ttl, data).min(max_ttl);
            self.writer.record(section, owner, kind::RRSIG, ttl, data)
        })
    }

    /// Adds a referral: the NS records, the DS records or the proof that there are none, and the required in-domain
    /// glue (RFC 9471).
    fn refer(&mut self, cut: NodeView<'_>, labels: usize) -> Result<Rcode, Full> {
        let Some(servers) = cut.set(kind::NS) else { return Ok(Rcode::ServFail) };
        let owner = &*cut.owner();
        self.writer.set_view(Section::Authority, owner, servers)?;
        if let Some(digests) = cut.set(kind::DS).filter(|_| self.is_signed) {
            self.set(Section::Authority, owner, cut, digests)?;
        }
        self.write_proofs()?;
        let (inside, elsewhere): (Vec<_>, Vec<_>) = servers
            .records()
            .filter_map(QName::read)
            .partition(|host| host.last(labels).eq_ignore_ascii_case(owner));
        inside.iter().try_for_each(|host| self.addresses(host))?;
        let _: Result<(), Full> = elsewhere.iter().try_for_each(|host| self.addresses(host));
        Ok(Rcode::NoError)
    }

    /// Adds the addresses of an RRset's target hosts while there is room. They are optional.
    fn add_addresses(&mut self, set: SetView<'_>) {
        let before_host = match set.kind {
            kind::NS => 0,
            kind::MX => 2,
            kind::SRV => 6,
            _ => return,
        };
        let zone = self.zone;
        let hosts = set.records().filter_map(|data| QName::read(data.get(before_host..)?));
        let mut added = [None; MAX_HOSTS];
        for node in hosts.filter_map(|host| zone.node(host.key())) {
            if added.contains(&Some(node.address())) {
                continue;
            }
            let Some(slot) = added.iter_mut().find(|slot| slot.is_none()) else { return };
            *slot = Some(node.address());
            if self.addresses_at(node).is_err() {
                return;
            }
        }
    }

    /// Adds the addresses of one host, each set whole or not at all.
    fn addresses(&mut self, host: &QName) -> Result<(), Full> {
        self.zone.node(host.key()).map_or(Ok(()), |node| self.addresses_at(node))
    }

    fn addresses_at(&mut self, node: NodeView<'_>) -> Result<(), Full> {
        for set in [kind::A, kind::AAAA].into_iter().filter_map(|kind| node.set(kind)) {
            self.set(Section::Additional, &node.owner(), node, set)?;
        }
        Ok(())
    }
}

/// The set that answers a query at a node: the wanted one, or else its CNAME. ANY gets the smallest set of the owner's
/// own data (RFC 8482, section 4.1).
fn choose(node: NodeView<'_>, wanted: u16) -> Option<SetView<'_>> {
    match wanted {
        kind::ANY => {
            let is_data = |set: &SetView<'_>| !matches!(set.kind, kind::RRSIG | kind::NSEC | kind::NSEC3);
            node.sets().filter(is_data).min_by_key(|set| set.packed.len())
        }
        // These may share a name with a CNAME, so they are not looked for at its target (RFC 4035, section 2.5).
        kind::RRSIG | kind::NSEC => node.set(wanted),
        _ => node.set(wanted).or_else(|| node.set(kind::CNAME)),
    }
}
