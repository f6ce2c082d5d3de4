//! Completes and validates one record with the functions of `record add`, and refuses what only a merge would break.

use super::cells::{self, unquoted};
use super::fields::Fields;
use super::{Context, placeholders, words};
use crate::dns::hostname::parse_owner;
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::dns::zonefile::{excerpt, split_record, to_text};
use crate::zone::check::{Code, spf, text_of};
use crate::zone::record_rules::{check_record, is_text, target_field};
use crate::zone::recordset_rules::{check_creatable, check_owner};
use crate::zone::typed;

/// The parts of a record, as they would be typed for `record add`.
pub(super) struct Row {
    /// Empty for the zone itself.
    pub(super) owner: String,
    pub(super) ttl: Option<Ttl>,
    pub(super) kind: RecordType,
    pub(super) value: String,
    /// The line cannot be one of a zone file, so it inherits no TTL and has no other meaning.
    pub(super) is_from_table: bool,
}

pub(super) struct Completed {
    pub(super) name: Name,
    pub(super) ttl: Option<Ttl>,
    pub(super) data: RData,
    /// What a zone file means by the line, if its target has several labels and no final dot.
    pub(super) relative: Option<RData>,
    pub(super) is_from_table: bool,
    pub(super) fields: Fields,
}

impl Row {
    pub(super) fn of(fields: &Fields) -> Result<Self, String> {
        let (kind, ttl, value) = (fields.kind.trim(), fields.ttl.trim(), fields.value.trim());
        if kind.is_empty() {
            return Err("the row has no type".into());
        }
        let kind = cells::kind(kind).ok_or_else(|| format!("'{}' is not a record type", excerpt(kind)))?;
        let not_ttl = || format!("'{}' is not a TTL; expected 3600, 1h, 1 hour or Auto", excerpt(ttl));
        let ttl = if ttl.is_empty() { None } else { cells::ttl_with_remark(ttl).ok_or_else(not_ttl)? };
        if value.is_empty() {
            return Err("the row has no value".into());
        }
        Ok(Self { owner: fields.name.trim().into(), ttl, kind, value: value.into(), is_from_table: true })
    }

    /// Replaces the placeholders for the zone only now, so that [`Completed::fields`] suit every zone.
    pub(super) fn complete(&self, context: &Context<'_>) -> Result<Completed, String> {
        let expanded =
            Self { owner: context.expand(&self.owner), value: context.expand(&self.value), ..*self };
        let mut record = expanded.complete_expanded(context)?;
        record.fields = Fields {
            name: self.owner.clone(),
            kind: self.kind.to_string(),
            ttl: record.ttl.map(|ttl| ttl.to_string()).unwrap_or_default(),
            value: self.value.clone(),
        };
        Ok(record)
    }

    /// Leaves [`Completed::fields`] empty.
    pub(super) fn complete_expanded(&self, context: &Context<'_>) -> Result<Completed, String> {
        let name = self.name(context)?;
        let (data, relative) = self
            .data(&name, context)
            .map_err(|rule| format!("'{}' is not valid {} data: {rule}", excerpt(&self.value), self.kind))?;
        check_policy(&name, &data)?;
        if is_text(self.kind) {
            placeholders::check_text(&self.value, context.domain())?;
        }
        let ttl = self.ttl.or(context.default_ttl).or(context.last_ttl.filter(|_| !self.is_from_table));
        Ok(Completed {
            name,
            ttl,
            data,
            relative,
            is_from_table: self.is_from_table,
            fields: Fields::default(),
        })
    }

    fn name(&self, context: &Context<'_>) -> Result<Name, String> {
        const ADVICE: &str = "write names relative to the zone, and @ for itself";
        let kind = self.kind;
        let zone = context.zone;
        let owner = match self.owner.as_str() {
            "" => "@".to_owned(),
            quoted if quoted.starts_with('"') => unquoted(quoted).replace(' ', "\\032"),
            owner => owner.to_owned(),
        };
        if self.is_from_table && owner.contains([' ', '(']) {
            return Err(format!("'{}' seems to describe a name; {ADVICE}", excerpt(&owner)));
        }
        if self.is_from_table && words::may_mean_apex(&owner) {
            return Err(empty_name_doubt(&owner));
        }
        // The zone's name after a word does not make that word a placeholder for a domain.
        let relative = owner.trim_end_matches('.').strip_suffix(&format!(".{}", context.domain()));
        let is_insisted = relative.is_some_and(placeholders::is_domain);
        if !is_insisted {
            placeholders::check_name(&owner, context.domain())?;
        }
        let owner = typed::owner(&owner, Some(kind), context.origin().as_str())?;
        let name = parse_owner(&owner, "name").map_err(|error| error.explain())?;
        if !name.is_within(zone) {
            return Err(format!("{name} is outside the zone {zone}; {ADVICE}"));
        }
        if name == *zone && matches!(kind, RecordType::Soa | RecordType::Ns | RecordType::Cname) {
            return Err(format!("a record of type {kind} cannot be added at the zone's apex"));
        }
        check_owner(kind, &name).and(check_creatable(kind, &name)).map_err(|error| error.to_string())?;
        Ok(name)
    }

    /// Returns [`Completed::data`] and [`Completed::relative`].
    fn data(&self, name: &Name, context: &Context<'_>) -> Result<(RData, Option<RData>), String> {
        let origin = context.origin();
        let kind = self.kind;
        let fields = split_record(&self.value).unwrap_or_default();
        if is_text(kind) && self.value.starts_with('"') && fields.iter().any(|field| !field.quoted) {
            return Err(format!("it has words outside its quotes; write NAME [TTL] {kind} \"TEXT\""));
        }
        let target = target_field(kind).and_then(|at| fields.get(at)).map_or("", |field| field.text);
        if target.contains("://") {
            return Err("the target is a URL; write only its host name".into());
        }
        placeholders::check_name(target, context.domain())?;
        let may_be_file = !self.is_from_table && !is_text(kind) && target.is_ascii();
        let in_file = RData::from_fields(kind, &fields, Some(origin)).ok().filter(|_| may_be_file);
        // A zone file also completes the names in other fields, such as the mailbox of RP.
        if let Some(data) = &in_file
            && (target.ends_with('.') || !target.contains('.'))
        {
            return Ok((check_record(kind, Some(name), &to_text(data))?, None));
        }
        let value = typed::record(kind, &self.value, origin.as_str()).map_err(|error| error.to_string())?;
        Ok((check_record(kind, Some(name), &value)?, in_file))
    }
}

/// The refusal or the warning for a name that may stand for an empty cell.
pub(super) fn empty_name_doubt(name: &str) -> String {
    let name = excerpt(name);
    format!(
        "'{name}' may be a word for an empty name; write @ for the zone itself, or {name}.{{zone}} for that name"
    )
}

/// Refuses a text that would spoil or replace a working policy.
fn check_policy(name: &Name, data: &RData) -> Result<(), String> {
    let Some(text) = text_of(data) else { return Ok(()) };
    if let Some((Code::InvalidSpf, harm, correction)) =
        spf::after_version(&text).and_then(|_| spf::flaw(&text, name))
    {
        return Err(format!("{harm}; {correction}"));
    }
    // The consent to another domain's DMARC reports is only a tag.
    if text.starts_with("v=") && !text.contains([';', ' ']) && !name.key().contains("._report._dmarc.") {
        return Err("the text is only a v= tag; quote the whole text, with its semicolons".into());
    }
    Ok(())
}
