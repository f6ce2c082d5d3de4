//! Changes a recordset on the basis of its present values.
//!
//! Invariant: a write names the version that it was computed from. After a conflict it is computed again, so no value
//! of a concurrent writer is lost.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use hyper::{Method, StatusCode};
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::zonefile::read_stored;
use ordain_domain::zone::check::is_spf_policy;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::cli::client::api::refusal::{Refusal, is_conflict};
use crate::cli::client::api::reply::Reply;
use crate::cli::client::api::resources::{Applied, HasPath as _, Recordset, Zone};
use crate::cli::client::output::printable;
use crate::cli::client::{Client, names};

const MAX_RETRY_DELAY_MS: u64 = 100;

/// One recordset, which may not exist.
pub(in crate::cli::client) struct Target<'a> {
    pub(in crate::cli::client) zone: &'a Zone,
    pub(in crate::cli::client) name: String,
    pub(in crate::cli::client) kind: String,
}

/// A change to one recordset. Its records are as the user typed them, so their names may still be relative.
pub(in crate::cli::client) enum Edit {
    /// Replaces everything.
    Set {
        records: Vec<String>,
        ttl: Option<u32>,
        description: Option<String>,
        /// A TTL or a description that is not given stays as it is.
        keep: bool,
    },
    Add {
        records: Vec<String>,
        ttl: Option<u32>,
    },
    Remove {
        records: Vec<String>,
    },
}

impl Target<'_> {
    /// Returns the change set's result, and the recordset as it was before.
    pub(in crate::cli::client) async fn edit(
        &self,
        client: &Client,
        edit: &Edit,
    ) -> anyhow::Result<(Reply<Applied>, Option<Reply<Recordset>>)> {
        let deadline = Instant::now() + client.api.timeout();
        loop {
            let (item, old) = match (self.read(client).await, edit) {
                (Ok(old), _) => (self.item(edit, old.as_deref())?, old),
                // Policy may let the token write recordsets but not list them. `set` does not need the present values.
                (Err(error), Edit::Set { records, ttl, description, keep: false })
                    if is_forbidden(&error) =>
                {
                    (self.named("upsert", &self.completed(records)?, *ttl, description.as_deref()), None)
                }
                (Err(error), _) => return Err(error),
            };
            match self.send(client, item).await {
                Err(error) if is_conflict(&error) => {
                    if Instant::now() >= deadline {
                        return Err(error).context("other writers keep changing the recordset");
                    }
                    sleep(Duration::from_millis(rand::random_range(0..MAX_RETRY_DELAY_MS))).await;
                }
                done => return Ok((done?, old)),
            }
        }
    }

    /// Sends a change set of one item.
    async fn send(&self, client: &Client, item: Value) -> anyhow::Result<Reply<Applied>> {
        let url = format!("{}/changesets", self.zone.path());
        client.call(Method::POST, &url, Some(Value::from_iter([("changes", vec![item])]))).await
    }

    async fn read(&self, client: &Client) -> anyhow::Result<Option<Reply<Recordset>>> {
        // No recordset has an invalid name or type. The server explains what is wrong when it refuses the change set.
        let (Ok(name), Ok(kind)) = (Name::parse(&self.name), self.kind.parse::<RecordType>()) else {
            return Ok(None);
        };
        let (pattern, kind) = (name.as_str().replace('*', "\\*"), kind.to_string());
        let (list, filters) = (
            format!("{}/recordsets", self.zone.path()),
            [("name", Some(pattern.as_str())), ("type", Some(kind.as_str()))],
        );
        let found = client.list::<Recordset>(&list, &filters, "recordsets").await?;
        Ok(found.into_iter().find(|set| set.name.eq_ignore_ascii_case(name.as_str())))
    }

    fn named(&self, op: &str, records: &[String], ttl: Option<u32>, description: Option<&str>) -> Value {
        json!({
            "op": op, "name": self.name, "type": self.kind, "records": records, "ttl": ttl, "description": description,
        })
    }

    fn item(&self, edit: &Edit, old: Option<&Recordset>) -> anyhow::Result<Value> {
        let subject = printable(&format!("{} {}", self.name, self.kind));
        let Some(old) = old else {
            return match edit {
                Edit::Set { records, ttl, description, .. } => {
                    // The API does not report a concurrently created CNAME as a duplicate.
                    let op = if self.kind == "CNAME" { "upsert" } else { "create" };
                    Ok(self.named(op, &self.completed(records)?, *ttl, description.as_deref()))
                }
                Edit::Add { records, ttl } => {
                    Ok(self.named("create", &self.union(Vec::new(), &self.completed(records)?), *ttl, None))
                }
                Edit::Remove { .. } => anyhow::bail!("there is no recordset {subject}"),
            };
        };
        let held = old.records.clone();
        let (records, ttl, description) = match edit {
            Edit::Set { records, ttl, description, keep } => {
                let ttl = ttl.or(old.ttl.filter(|_| *keep));
                let description = if *keep && description.is_none() { &old.description } else { description };
                let records = self.completed_unless_held(records, &held)?;
                self.expect_spf_policy_stays(&held, &records)?;
                (records, ttl, description)
            }
            Edit::Add { records, ttl } => {
                let added = self.completed_unless_held(records, &held)?;
                (self.union(held, &added), ttl.or(old.ttl), &old.description)
            }
            Edit::Remove { records } => {
                let records = &self.completed_unless_held(records, &held)?;
                for record in records {
                    ensure!(
                        self.contains(&held, record),
                        "{subject} has no record {}; it has: {}",
                        printable(record),
                        printable(&held.join(", "))
                    );
                }
                let rest: Vec<String> = held.into_iter().filter(|one| !self.contains(records, one)).collect();
                if rest.is_empty() {
                    return Ok(json!({"op": "delete", "id": old.id, "if_match": old.version}));
                }
                (rest, old.ttl, &old.description)
            }
        };
        Ok(json!({
            "op": "replace", "id": old.id, "if_match": old.version,
            "records": records, "ttl": ttl, "description": description,
        }))
    }

    pub(in crate::cli::client) fn completed(&self, typed: &[String]) -> anyhow::Result<Vec<String>> {
        self.completed_unless_held(typed, &[])
    }

    /// Completes the typed records, except those that the recordset already has in exactly that form. An import can
    /// store a form that the API refuses for a new record, so such a record must be sent back unchanged.
    fn completed_unless_held(&self, typed: &[String], held: &[String]) -> anyhow::Result<Vec<String>> {
        let complete = |data: &String| {
            if held.contains(data) {
                Ok(data.clone())
            } else {
                names::record(&self.kind, data, &self.zone.name)
            }
        };
        let all: Vec<String> = typed.iter().map(complete).collect::<Result<_, _>>()?;
        let is_valid = |text: &str| self.kind.parse().is_ok_and(|kind| read_stored(kind, text).is_ok());
        let joined = typed.join(" ");
        ensure!(
            typed.len() < 2
                || all.iter().any(|one| is_valid(one))
                || !complete(&joined).is_ok_and(|one| is_valid(&one)),
            "each argument is one record, so put a value with spaces in quotes: '{}'",
            printable(&joined)
        );
        Ok(all)
    }

    /// A text that takes the place of an SPF policy was usually meant to be added.
    pub(in crate::cli::client) fn expect_spf_policy_stays(
        &self,
        old: &[String],
        new: &[String],
    ) -> anyhow::Result<()> {
        ensure!(
            !self.has_spf_policy(old) || self.has_spf_policy(new),
            "this would delete the SPF policy of {} TXT; use `ordain record add` to keep it, or first delete it with \
             `ordain record remove`",
            printable(&self.name)
        );
        Ok(())
    }

    fn has_spf_policy(&self, records: &[String]) -> bool {
        let is_policy =
            |text: &String| read_stored(RecordType::Txt, text).is_ok_and(|data| is_spf_policy(&data));
        self.kind.parse() == Ok(RecordType::Txt) && records.iter().any(is_policy)
    }

    fn union(&self, mut all: Vec<String>, more: &[String]) -> Vec<String> {
        for record in more {
            if !self.contains(&all, record) {
                all.push(record.clone());
            }
        }
        all
    }

    /// True if one of `all` has the same data as `record`, in any spelling.
    fn contains(&self, all: &[String], record: &str) -> bool {
        let data = |text: &str| read_stored(self.kind.parse().ok()?, text).ok();
        let wanted = data(record);
        all.iter().any(|other| other == record || wanted.is_some() && data(other) == wanted)
    }
}

pub(in crate::cli::client) fn is_forbidden(error: &anyhow::Error) -> bool {
    error.downcast_ref::<Refusal>().is_some_and(|refusal| refusal.status == StatusCode::FORBIDDEN)
}
