//! Parser and printer for `table.txt`: one line per operation, followed by an indented line per relation of the caller
//! to the zone.
//!
//! An operation is `METHOD PATH [Header: value] [JSON]`, with placeholders in braces. A `+` after a status code means
//! that the list contains the fixture's zone or floating IP, a `-` that it does not. A line `given NAME METHOD PATH
//! JSON` is run first by an admin of the zone's project; `{NAME}` is then the ID in its response and `{NAME.key}` the
//! `key` field.

use std::collections::{BTreeMap, BTreeSet};

/// The caller's relation to the zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Relation {
    /// The caller's project owns the zone.
    Own,
    /// The zone is shared with the caller's project.
    Shared,
    /// As `Shared`, and the caller's project created the recordset.
    Guest,
    /// Another project owns the zone.
    Foreign,
}

impl Relation {
    const ALL: [(Self, &str); 4] =
        [(Self::Own, "own"), (Self::Shared, "shared"), (Self::Guest, "guest"), (Self::Foreign, "foreign")];
}

#[derive(Debug)]
pub(crate) struct Operation {
    /// The original line.
    pub(crate) line: String,
    pub(crate) method: String,
    pub(crate) path: String,
    pub(crate) header: Option<(String, String)>,
    pub(crate) body: Option<String>,
    /// Setup requests, each with its placeholder name.
    pub(crate) given: Vec<(String, Self)>,
    /// Expected status codes by relation.
    pub(crate) expected: BTreeMap<Relation, Vec<String>>,
}

pub(crate) fn parse(text: &str) -> Vec<Operation> {
    let mut operations: Vec<Operation> = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if let Some(given) = line.strip_prefix("  given ") {
            let (name, how) = given.split_once(' ').unwrap();
            operations.last_mut().unwrap().given.push((name.to_owned(), operation(how)));
        } else if let Some(cells) = line.strip_prefix("  ") {
            let mut words = cells.split_whitespace().map(str::to_owned);
            let name = words.next().unwrap();
            let (relation, _) = Relation::ALL.into_iter().find(|(_, word)| *word == name).unwrap();
            operations.last_mut().unwrap().expected.insert(relation, words.collect());
        } else {
            operations.push(operation(line));
        }
    }
    operations
}

/// The distinct [`kind`]s of `operations`.
pub(crate) fn kinds(operations: &[Operation]) -> BTreeSet<String> {
    operations.iter().map(|operation| kind(&operation.method, &operation.path)).collect()
}

/// Method and path, without the query and with placeholders reduced to `{}`.
pub(crate) fn kind(method: &str, path: &str) -> String {
    let path = path.split('?').next().unwrap();
    let steps: Vec<&str> = path.split('/').map(|step| if step.contains('{') { "{}" } else { step }).collect();
    format!("{method} {}", steps.join("/"))
}

fn operation(line: &str) -> Operation {
    let (asked, body) = match line.find(" {\"") {
        Some(at) => (&line[..at], Some(line[at + 1..].to_owned())),
        None => (line, None),
    };
    let mut words = asked.splitn(3, ' ').map(str::to_owned);
    let (method, path) = (words.next().unwrap(), words.next().unwrap());
    let header = words.next().map(|header| {
        let (name, value) = header.split_once(": ").unwrap();
        (name.to_owned(), value.to_owned())
    });
    Operation {
        line: line.to_owned(),
        method,
        path,
        header,
        body,
        given: Vec::new(),
        expected: BTreeMap::new(),
    }
}

/// Renders the table with the observed codes instead of the expected ones.
pub(crate) fn print(
    text: &str,
    operations: &[Operation],
    found: &BTreeMap<(usize, Relation), Vec<String>>,
) -> String {
    let comments: Vec<&str> = text.lines().take_while(|line| line.starts_with('#')).collect();
    let mut out = comments.join("\n") + "\n";
    for (at, operation) in operations.iter().enumerate() {
        out += &format!("\n{}\n", operation.line);
        for (name, how) in &operation.given {
            out += &format!("  given {name} {}\n", how.line);
        }
        for (relation, word) in Relation::ALL {
            if let Some(codes) = found.get(&(at, relation)) {
                let cells: String = codes.iter().map(|code| format!(" {code:<6}")).collect();
                out += &format!("  {word:<8}{}\n", cells.trim_end());
            }
        }
    }
    out
}
