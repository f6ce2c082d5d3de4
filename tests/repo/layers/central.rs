//! Checks that the parts of central depend on each other in one direction. A part is a file or folder directly in
//! `src/actors/central`.
//!
//! A part may use only those that precede it in `PARTS`, so add a new one to that list. If a lower part needs code
//! from a higher one, move that code down.
//!
//! Many parts add methods to `CentralService`, and calling one needs no import, so such calls are checked too. The
//! check does not see the fields of `CentralService`, nor a handler that calls another through `Handle::handle`.

use std::collections::BTreeMap;

use super::{is_test, module_of, paths, sources, text_of};

/// The parts from the bottom up. Each may use only those before it.
const PARTS: [&str; 27] = [
    // What all handlers share.
    "api",
    "refusals",
    "error",
    "wakeups",
    "policy",
    "idempotency",
    "notifications",
    "searches",
    "batching",
    "batched_reads",
    "zone_access",
    // What keeps a stored zone consistent and gets it published.
    "writer",
    "delegations",
    "aliases",
    "repair",
    "dnssec",
    "publishing",
    "work",
    // The resources of the API.
    "pools",
    "zones",
    "ledger",
    "recordsets",
    "zone_files",
    "ownership",
    "powerdns",
    "admin",
    "recovery",
];

/// A source file of a part.
struct Source {
    module: Vec<String>,
    text: String,
}

/// The part that a path leads into, or the item of central's root module that it names.
fn part_of(path: &[String]) -> Option<&str> {
    match path {
        [actors, central, part, ..] if actors == "actors" && central == "central" => Some(part),
        _ => None,
    }
}

fn rank(part: &str) -> Option<usize> {
    PARTS.iter().position(|listed| *listed == part)
}

/// The lines before the unit tests, without comment lines.
fn code_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().take_while(|line| *line != "mod tests {").filter(|line| !line.trim_start().starts_with("//"))
}

/// The methods of `CentralService` that a file defines and that are not private to it. Relies on rustfmt's layout.
fn shared_methods(text: &str) -> Vec<&str> {
    let mut methods = Vec::new();
    let mut is_in_impl = false;
    for line in code_lines(text) {
        if line == "impl CentralService {" {
            is_in_impl = true;
        } else if line == "}" {
            is_in_impl = false;
        } else if is_in_impl
            && line.starts_with("    pub")
            && let Some((_, signature)) = line.split_once(" fn ")
        {
            methods.extend(signature.split(['(', '<']).next());
        }
    }
    methods
}

/// Whether a file calls a method of this name. The type of the receiver is unknown, so any receiver counts.
fn calls(text: &str, method: &str) -> bool {
    let forms = [
        format!(".{method}("),
        format!(".{method}::<"),
        format!("Self::{method}("),
        format!("CentralService::{method}("),
    ];
    code_lines(text).any(|line| forms.iter().any(|form| line.contains(form.as_str())))
}

fn breaches(files: &[Source]) -> Vec<String> {
    let mut owners = BTreeMap::new();
    for file in files {
        let Some(part) = part_of(&file.module) else { continue };
        owners.extend(shared_methods(&file.text).into_iter().map(|method| (method, part)));
    }
    let mut found = Vec::new();
    for Source { module, text } in files {
        let Some(part) = part_of(module) else { continue };
        let name = module.join("::");
        let Some(own_rank) = rank(part) else {
            found.push(format!("{name} is in a new part: add {part} to PARTS"));
            continue;
        };
        for path in paths::find(text, module) {
            match part_of(&path).map(|used| (used, rank(used))) {
                None | Some(("CentralService", _)) => {}
                Some((_, Some(used_rank))) if used_rank <= own_rank => {}
                Some((used, Some(_))) => found.push(format!("{name} imports {used}, which is above {part}")),
                // A re-export of the root module would hide the part that the item comes from.
                Some((used, None)) => found.push(format!("{name} imports {used}, which is not in PARTS")),
            }
        }
        for (method, owner) in &owners {
            if rank(owner) > Some(own_rank) && calls(text, method) {
                found.push(format!("{name} calls {method} of {owner}, which is above {part}"));
            }
        }
    }
    found
}

#[test]
fn parts_of_central_depend_downward_only() {
    let mut files = Vec::new();
    for file in sources(&["src/actors/central"]) {
        let module = module_of(&file);
        if !is_test(&module) {
            files.push(Source { module, text: text_of(&file) });
        }
    }
    for part in PARTS {
        let exists = files.iter().any(|file| part_of(&file.module) == Some(part));
        assert!(exists, "{part} is in PARTS, but not in central");
    }
    let found = breaches(&files);
    assert!(found.is_empty(), "\n{}", found.join("\n"));
}

/// The breaches of one file, beside a file of `zones` that defines the methods `limits` and `private`.
fn breaches_of(module: &str, text: &str) -> Vec<String> {
    let source = |module: &str, text: &str| Source {
        module: format!("actors::central::{module}").split("::").map(String::from).collect(),
        text: text.to_owned(),
    };
    let zones = "impl CentralService {\n    pub(crate) fn limits(&self) {}\n    fn private(&self) {}\n}\n";
    breaches(&[source("zones::handlers", zones), source(module, text)])
}

#[test]
fn upward_dependencies_are_detected() {
    for (module, text, expected) in [
        ("zones::timers", "use crate::actors::central::recordsets::rules;", "imports recordsets"),
        ("pools::apply", "use super::super::{error, zones::writes};", "imports zones"),
        ("writer", "fn f() { super::dnssec::check_pool() }", "imports dnssec"),
        ("dnssec::steps", "fn f() { self.limits(); }", "calls limits of zones"),
        ("writer", "use super::ZoneWork;", "imports ZoneWork"),
        ("unlisted", "", "add unlisted to PARTS"),
    ] {
        let found = breaches_of(module, text);
        assert!(matches!(found.as_slice(), [one] if one.contains(expected)), "{module}: {found:?}");
    }
}

#[test]
fn downward_dependencies_are_allowed() {
    for (module, text) in [
        ("recordsets::batch", "use crate::actors::central::{CentralService, zones::lag};"),
        ("recordsets::batch", "fn f() { self.limits(); }"),
        ("zones::timers", "use super::handlers; fn f() { self.limits(); }"),
        ("writer", "// self.limits()\nfn f() { job.private(); }"),
    ] {
        assert_eq!(breaches_of(module, text), Vec::<String>::new(), "{module}: {text}");
    }
}
