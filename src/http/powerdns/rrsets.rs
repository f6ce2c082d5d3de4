//! Parses the `rrsets` of a request. Unknown members are ignored, and null counts as absent.

use std::collections::HashSet;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::violation::PathElement;
use ordain_domain::zone::powerdns::content;
use ordain_domain::zone::powerdns::patch::{RecordsChange, RrsetChange};
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::http::error::ApiError;
use crate::http::extract::value::{MAX_DESCRIPTION, integer};

#[derive(Deserialize)]
pub(super) struct RrsetBody {
    name: String,
    #[serde(rename = "type")]
    kind: String,
    changetype: Option<String>,
    /// Not parsed yet, because the tree of a long list would take many times its size.
    ttl: Option<Box<RawValue>>,
    records: Option<Vec<RecordBody>>,
    comments: Option<Vec<CommentBody>>,
}

#[derive(Deserialize)]
struct RecordBody {
    content: String,
    disabled: Option<bool>,
}

#[derive(Deserialize)]
struct CommentBody {
    content: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum ChangeType {
    Replace,
    Delete,
    Extend,
    Prune,
}

/// Parses the changes to `zone`. With `fixed`, each has that type whatever it says.
pub(super) fn changes(
    rrsets: &[RrsetBody],
    zone: &Name,
    supported: &[RecordType],
    fixed: Option<ChangeType>,
) -> Result<Vec<RrsetChange>, ApiError> {
    let mut seen = HashSet::new();
    let mut parse = |at: u32, rrset: &RrsetBody| {
        let change_type = fixed.map_or_else(|| rrset.change_type(), Ok)?;
        let change = rrset.change(at, change_type, zone, supported)?;
        let is_repeated = !seen.insert((change.name.clone(), change.kind, change_type));
        match is_repeated && matches!(change_type, ChangeType::Replace | ChangeType::Delete) {
            true => Err("an earlier element of rrsets has the same name, type and changetype".to_owned()),
            false => Ok(change),
        }
    };
    (0..)
        .zip(rrsets)
        .map(|(at, rrset)| parse(at, rrset).map_err(|reason| ApiError::bad_request(rrset.prefixed(&reason))))
        .collect()
}

/// Makes central's errors name their recordsets, which they give by index.
pub(super) fn locate(mut error: ApiError, rrsets: &[RrsetBody]) -> ApiError {
    if let ApiError::Fault(fault) = &mut error {
        for violation in &mut fault.details {
            if let Some(&PathElement::Index(at)) = violation.path.get(1)
                && let Some(rrset) = rrsets.get(at as usize)
            {
                violation.message = rrset.prefixed(&violation.message);
            }
        }
    }
    error
}

impl RrsetBody {
    fn prefixed(&self, reason: &str) -> String {
        format!("RRset {} IN {}: {reason}", self.name, self.kind)
    }

    fn change_type(&self) -> Result<ChangeType, String> {
        match self.changetype.as_deref().unwrap_or_default().to_ascii_uppercase().as_str() {
            "REPLACE" => Ok(ChangeType::Replace),
            "DELETE" => Ok(ChangeType::Delete),
            "EXTEND" => Ok(ChangeType::Extend),
            "PRUNE" => Ok(ChangeType::Prune),
            _ => Err("changetype must be REPLACE, DELETE, EXTEND or PRUNE".to_owned()),
        }
    }

    fn change(
        &self,
        at: u32,
        change_type: ChangeType,
        zone: &Name,
        supported: &[RecordType],
    ) -> Result<RrsetChange, String> {
        let name = Name::parse(&self.name).map_err(|error| format!("invalid name: {error}"))?;
        let kind: RecordType = self.kind.parse().map_err(|_| "unknown record type")?;
        let deletion = RrsetChange {
            at,
            name,
            kind,
            records: RecordsChange::Replace(Vec::new()),
            ttl: None,
            description: None,
        };
        if change_type == ChangeType::Delete {
            return Ok(deletion);
        }
        if !deletion.name.is_within(zone) {
            return Err(format!("the name is not in the zone {zone}"));
        }
        let (contents, description) = (self.contents(kind)?, self.description()?);
        let adds = change_type != ChangeType::Prune && contents.as_ref().is_some_and(|list| !list.is_empty());
        if adds && kind != RecordType::Soa && !kind.is_supported(supported) {
            return Err("this record type is not supported".to_owned());
        }
        let ttl = if adds { self.ttl()? } else { None };
        let records = match (change_type, contents) {
            (ChangeType::Replace, Some(_)) if adds && ttl.is_none() => {
                return Err("ttl is missing".to_owned());
            }
            (ChangeType::Replace, Some(contents)) => RecordsChange::Replace(contents),
            (ChangeType::Replace, None) if description.is_some() => RecordsChange::Keep,
            (ChangeType::Replace, None) => return Err("there are neither records nor comments".to_owned()),
            (ChangeType::Extend, Some(contents)) if contents.len() == 1 => RecordsChange::Extend(contents),
            (ChangeType::Prune, Some(contents)) if contents.len() == 1 => RecordsChange::Prune(contents),
            _ => return Err("EXTEND and PRUNE take exactly one record".to_owned()),
        };
        Ok(RrsetChange { records, ttl, description, ..deletion })
    }

    fn ttl(&self) -> Result<Option<Ttl>, String> {
        let Some(value) = &self.ttl else { return Ok(None) };
        let scalar = Some(value.get()).filter(|text| !text.starts_with(['[', '{']));
        let value = scalar.and_then(|text| serde_json::from_str(text).ok());
        let ttl = value.and_then(|value| Ttl::new(integer(&value, "ttl").ok()?).ok());
        ttl.map(Some).ok_or_else(|| format!("ttl must be a number from 0 to {}", i32::MAX))
    }

    fn contents(&self, kind: RecordType) -> Result<Option<Vec<String>>, String> {
        let Some(records) = &self.records else { return Ok(None) };
        let mut seen = HashSet::new();
        for RecordBody { content: text, disabled } in records {
            if *disabled == Some(true) {
                return Err(format!("disabled records are not supported; leave '{text}' out instead"));
            }
            if content::is_text(kind) && !text.starts_with('"') {
                return Err(format!("the content '{text}' must be enclosed in double quotes"));
            }
            if !seen.insert(text) {
                return Err(format!("the record '{text}' is given twice"));
            }
        }
        Ok(Some(records.iter().map(|record| record.content.clone()).collect()))
    }

    /// The first comment.
    fn description(&self) -> Result<Option<Option<String>>, String> {
        let Some(comments) = &self.comments else { return Ok(None) };
        let first =
            comments.first().and_then(|comment| comment.content.clone()).filter(|text| !text.is_empty());
        match first.as_ref().is_some_and(|text| text.chars().count() > MAX_DESCRIPTION || text.contains('\0'))
        {
            true => Err(format!("a comment has at most {MAX_DESCRIPTION} characters, and no U+0000")),
            false => Ok(Some(first)),
        }
    }
}
