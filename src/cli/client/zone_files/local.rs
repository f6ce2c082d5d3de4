//! A zone file on the client's machine: follows its `$INCLUDE` lines, checks it, and reports findings by its own lines.
//!
//! Invariant: only files below the zone file's folder or `--include-root` are included. A file that someone else wrote
//! could otherwise send any file of this machine to the server, or print it in a CI job's log.

use std::collections::HashSet;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use anyhow::{Context as _, anyhow, ensure};
use clap::Args;
use clap::builder::PossibleValuesParser;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::zonefile::import::{Apex, Import, ImportedSet, Rules, Size, WARNING_CODES};
use ordain_domain::dns::zonefile::{Finding, Findings, Joined, PROJECT_COMMENT, Report, decode};

use crate::cli::client::absolute;
use crate::cli::client::api::resources::ServerFindings;
use crate::cli::client::output::printable;
use crate::cli::read_text;

/// The value of `--allow` that stands for the warnings that have no code.
const UNCODED: &str = "file";
/// The system's links to files that the user's shell has opened.
const DESCRIPTORS: [&str; 3] = ["/dev/stdin", "/dev/fd", "/proc/self/fd"];
const ADDED_SOA: &str =
    "the file has no SOA record, so the zone gets the default timers and the contact hostmaster";
const COMPANIONS: [(&str, &str); 2] = [
    (
        ".jnl",
        "it may lack BIND's latest dynamic updates; take the zone with --from, or run `rndc sync -clean` first",
    ),
    (
        ".signed",
        "BIND signs the zone; import it with --from and --key-dir, or a DS record in its parent makes it fail",
    ),
];

/// How zone files are read, and what their warnings mean.
#[derive(Debug, Default, Args)]
pub(in crate::cli) struct Reading {
    /// Count a file or zone that has warnings as failed. Such a file is not sent.
    #[arg(long)]
    fail_on_warnings: bool,
    /// Leave out the warnings with this code, or with `file` those without one. Repeatable.
    #[arg(long, value_name = "CODE", hide_possible_values = true,
        value_parser = PossibleValuesParser::new(WARNING_CODES.iter().copied().chain([UNCODED])))]
    allow: Vec<String>,
    /// Let $INCLUDE read the files below this folder too, and look for relative names there.
    #[arg(long, value_name = "DIR")]
    include_root: Option<PathBuf>,
}

impl Reading {
    pub(super) fn including(root: Option<&Path>) -> Self {
        Self { include_root: root.map(Path::to_owned), ..Self::default() }
    }

    /// Whether a warning with this message is shown.
    pub(in crate::cli::client) fn shows(&self, message: &str) -> bool {
        let code = message
            .strip_suffix(']')
            .and_then(|rest| rest.rsplit_once(" ["))
            .map_or(UNCODED, |(_, code)| code);
        !self.allow.iter().any(|allowed| allowed == code)
    }

    pub(in crate::cli::client) const fn fails(&self, warnings: usize) -> bool {
        self.fail_on_warnings && warnings > 0
    }

    /// The folders whose files the zone file `main` may include or link to.
    fn roots(&self, main: &Path) -> Vec<PathBuf> {
        // Standard input and other pipes have no folder.
        let own_folder = main.is_file().then(|| folder(main));
        self.include_root.clone().into_iter().chain(own_folder).collect()
    }

    /// Whether the canonical path `target` is below one of the roots of `main`.
    fn allows(&self, main: &Path, target: &Path) -> bool {
        self.roots(main).iter().any(|root| root.canonicalize().is_ok_and(|root| target.starts_with(root)))
    }

    /// Fails if a zone file is a link to a file that it could not include.
    fn check_link(&self, file: &Path) -> anyhow::Result<()> {
        let is_descriptor = DESCRIPTORS.iter().any(|start| file.starts_with(start));
        if file.is_symlink() && file.is_file() && !is_descriptor {
            ensure!(
                self.allows(file, &file.canonicalize()?),
                "this is a link to a file outside its folder; allow it with --include-root"
            );
        }
        Ok(())
    }

    /// Reads an included file. BIND takes a relative name from its working folder, so the roots are searched first.
    fn include(&self, main: &Path, name: &str, from: &Path) -> anyhow::Result<(PathBuf, String)> {
        let mut places = self.roots(main).into_iter().chain([folder(from)]).map(|folder| folder.join(name));
        let path = places.find(|path| path.is_file()).with_context(|| {
            let advice = if Path::new(name).is_absolute() {
                ""
            } else {
                "; name the folder that it is relative to with --include-root"
            };
            format!("there is no file {}{advice}", printable(name))
        })?;
        let path = path.canonicalize()?;
        ensure!(
            self.allows(main, &path),
            "{} is outside the zone file's folder; allow it with --include-root",
            printable(name)
        );
        Ok((path.clone(), read_text(&path)?))
    }
}

pub(in crate::cli::client) struct LocalZone<'a> {
    pub(in crate::cli::client) path: &'a Path,
    /// The zone's name, if an option gives it or if it is taken from the file's name.
    pub(in crate::cli::client) name: Option<Name>,
    bytes: Vec<u8>,
    /// `Err` if the file is not text.
    joined: Result<Joined, Finding>,
    may_get_soa: bool,
    has_added_soa: bool,
    /// The text was made from a zone transfer, and `path` is the zone's name as it was typed.
    pub(in crate::cli::client) is_transferred: bool,
    reading: &'a Reading,
}

/// The findings about a file, as lines to print.
#[derive(Debug, Default)]
pub(in crate::cli::client) struct Remarks {
    pub(in crate::cli::client) errors: Vec<String>,
    pub(in crate::cli::client) warnings: Vec<String>,
}

impl Remarks {
    pub(in crate::cli::client) fn lines(&self) -> impl Iterator<Item = String> {
        let errors = self.errors.iter().map(|text| format!("error: {}", printable(text)));
        errors.chain(self.warnings.iter().map(|text| format!("warning: {}", printable(text))))
    }
}

fn folder(file: &Path) -> PathBuf {
    Path::new(".").join(file.parent().unwrap_or(file))
}

/// The last part of a path.
pub(in crate::cli::client) fn file_name(file: &Path) -> String {
    file.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

fn read(file: &Path) -> anyhow::Result<Vec<u8>> {
    if file.as_os_str() == "-" && !file.exists() {
        let mut bytes = Vec::new();
        return std::io::stdin()
            .read_to_end(&mut bytes)
            .map(|_| bytes)
            .context("failed to read standard input");
    }
    ensure!(!file.is_dir(), "this is a directory; name its files, as in {}", file.join("*").display());
    std::fs::read(file).with_context(|| format!("failed to read {}", file.display()))
}

impl<'a> LocalZone<'a> {
    pub(in crate::cli::client) fn read(
        path: &'a Path,
        given: Option<Name>,
        reading: &'a Reading,
    ) -> anyhow::Result<Self> {
        reading.check_link(path)?;
        Self::new(path, read(path)?, given, reading)
    }

    /// `text` has one record in each line, with its owner, TTL, class and type.
    pub(in crate::cli::client) fn transferred(
        typed: &'a Path,
        zone: Name,
        text: String,
        reading: &'a Reading,
    ) -> anyhow::Result<Self> {
        Ok(Self { is_transferred: true, ..Self::new(typed, text.into_bytes(), Some(zone), reading)? })
    }

    fn new(
        path: &'a Path,
        bytes: Vec<u8>,
        given: Option<Name>,
        reading: &'a Reading,
    ) -> anyhow::Result<Self> {
        let mut local = Self {
            path,
            name: given,
            bytes,
            joined: Ok(Joined::default()),
            may_get_soa: false,
            has_added_soa: false,
            is_transferred: false,
            reading,
        };
        let text = match decode(local.bytes.clone()) {
            Ok(text) => text,
            Err(finding) => return Ok(Self { joined: Err(finding), ..local }),
        };
        let naming_part = Joined::naming_part(&text);
        let from_file_name = Apex::name_from_file_name(naming_part, &file_name(path));
        // Without an SOA record, `hosts.include` is more likely a part of a zone than a zone of that name.
        let is_doubtful = local.name.is_none()
            && from_file_name
                .as_ref()
                .is_some_and(|name| name.key() == absolute(&file_name(path)).to_lowercase());
        local.name = local.name.or(from_file_name);
        let zone = local.name.clone().or_else(|| named_in(naming_part));
        let mut include = |name: &str, from: &Path| {
            reading.include(path, name, from).map_err(|error| crate::cli::format_error_chain(&error))
        };
        let joined = Joined::new(path, &text, zone.as_ref(), &mut include).map_err(|cause| anyhow!(cause))?;
        // An included file may set an origin before the SOA record, which must not be taken for the zone's name.
        if !joined.included().is_empty() || !joined.has_soa() {
            local.name = zone;
        }
        Ok(Self { joined: Ok(joined), may_get_soa: !is_doubtful, ..local })
    }

    /// Supplies the SOA record that some providers leave out of their exports.
    pub(in crate::cli::client) fn with_soa(mut self) -> Self {
        if let (Ok(joined), Some(zone), true) = (&mut self.joined, &self.name, self.may_get_soa) {
            self.has_added_soa = joined.add_missing_soa(zone);
        }
        self
    }

    /// Whether it has an SOA record, even a malformed one.
    pub(in crate::cli::client) fn has_soa(&self) -> bool {
        let is_soa = |line: &str| {
            let words = line.split([';', '#']).next().unwrap_or_default().split_whitespace();
            let mut data = words.skip_while(|word| !word.eq_ignore_ascii_case("SOA")).skip(1);
            // A sentence or a script that speaks of an SOA record has no two names after it.
            let is_name = |word: &str| word == "@" || word.trim_end_matches('.').contains('.');
            match (data.next(), data.next()) {
                (Some(server), Some(contact)) => server == "(" || is_name(server) && is_name(contact),
                (server, _) => server == Some("("),
            }
        };
        self.joined.as_ref().is_ok_and(|joined| joined.has_soa() || joined.text().lines().any(is_soa))
    }

    fn apex(&self) -> Option<Apex> {
        Apex::find_allowing(self.joined.as_ref().ok()?.text(), self.name.as_ref(), |_| true).ok()
    }

    /// The name that an import would give the zone.
    pub(in crate::cli::client) fn zone(&self) -> Option<Name> {
        self.apex().map(|apex| apex.name().clone())
    }

    /// In bytes, with the included files.
    pub(super) fn size(&self) -> usize {
        self.joined.as_ref().map_or(self.bytes.len(), |joined| joined.text().len())
    }

    /// The project that the file names, if it is from a name server's local copy.
    pub(super) fn project(&self) -> Option<&str> {
        let text = self.joined.as_ref().ok()?.text();
        text.lines().find_map(|line| line.strip_prefix(PROJECT_COMMENT)).filter(|id| !id.trim().is_empty())
    }

    /// The data of the DNSKEY records at the apex. `None` if the zone has errors.
    pub(in crate::cli::client) fn dnskeys(&self) -> Option<Vec<String>> {
        let (text, mut rules) = (self.joined.as_ref().ok()?.text(), Rules::default());
        rules.is_signed = true;
        Some(Import::check(text.to_owned(), &self.apex()?, &rules, &AtomicBool::new(false)).0?.dnskeys())
    }

    /// The zone's name and its recordsets. `None` if the zone has errors.
    pub(super) fn recordsets(&self, rules: &Rules) -> Option<(Name, Vec<ImportedSet>)> {
        let text = self.joined.as_ref().ok()?.text();
        let apex = self.apex()?;
        let mut import = Import::check(text.to_owned(), &apex, rules, &AtomicBool::new(false)).0?;
        Some((apex.name().clone(), import.next_sets(usize::MAX, usize::MAX)))
    }

    /// Warnings about the files in which BIND keeps what the zone file lacks.
    fn companions(&self) -> impl Iterator<Item = String> {
        let exists = |(suffix, _): &(&str, &str)| {
            let mut file = self.path.as_os_str().to_owned();
            file.push(suffix);
            !self.is_transferred && Path::new(&file).exists()
        };
        COMPANIONS
            .into_iter()
            .filter(exists)
            .map(|(suffix, advice)| format!("a {suffix} file lies beside the file, so {advice}"))
    }

    pub(in crate::cli::client) fn included(&self) -> &[PathBuf] {
        self.joined.as_ref().map(Joined::included).unwrap_or_default()
    }

    /// What is sent to the server. That is the file as it is, unless something had to be added.
    pub(in crate::cli::client) fn content(&self) -> Vec<u8> {
        match &self.joined {
            Ok(joined) if self.has_added_soa || !joined.included().is_empty() => joined.text().into(),
            _ => self.bytes.clone(),
        }
    }

    /// Checks the file as an import would. Returns the zone's name and size if it has no errors.
    pub(in crate::cli::client) fn check(
        &self,
        mut rules: Rules,
        is_allowed: impl Fn(&Name) -> bool,
    ) -> (Option<(Name, Size)>, Remarks) {
        let (mut report, mut verdict) = (Report::default(), None);
        let text = self.joined.as_ref().map(Joined::text).map_err(Finding::clone);
        rules.lists_all = true;
        match text.and_then(|text| Ok((text, Apex::find_allowing(text, self.name.as_ref(), is_allowed)?))) {
            Ok((text, apex)) => {
                let import;
                (import, report) = Import::check(text.to_owned(), &apex, &rules, &AtomicBool::new(false));
                verdict = import.map(|import| (apex.name().clone(), import.size()));
            }
            Err(error) => report.errors.add(error.line, error.message),
        }
        let listed = |findings: &Findings| findings.listed().to_vec();
        (verdict, self.remarks(&listed(&report.errors), &listed(&report.warnings)))
    }

    /// With `--fail-on-warnings`, prints the file's warnings, puts them into `found`, and fails if there are any.
    pub(in crate::cli::client) fn admit(&self, rules: Rules, found: &mut Vec<String>) -> anyhow::Result<()> {
        if !self.reading.fail_on_warnings {
            return Ok(());
        }
        let (_, mut remarks) = self.check(rules, |_| true);
        remarks.errors.clear();
        self.print(&remarks);
        let count = remarks.warnings.len();
        *found = remarks.warnings;
        ensure!(count == 0, "the file was not sent, because of --fail-on-warnings; warnings: {count}");
        Ok(())
    }

    /// The findings of an import or a plan. The server lists only the first ones, so if there are more, the client
    /// checks the file itself to find the others.
    pub(in crate::cli::client) fn remarks_in(
        &self,
        [errors, warnings]: [ServerFindings<'_>; 2],
        rules: Rules,
    ) -> Remarks {
        let mut remarks = self.remarks(errors.listed, warnings.listed);
        if errors.total > errors.listed.len() || warnings.total > warnings.listed.len() {
            let (_, own) = self.check(rules, |_| true);
            for (listed, more) in [(&mut remarks.errors, own.errors), (&mut remarks.warnings, own.warnings)] {
                let known: HashSet<String> = listed.iter().cloned().collect();
                listed.extend(more.into_iter().filter(|text| !known.contains(text)));
            }
        }
        remarks
    }

    fn remarks(&self, errors: &[Finding], warnings: &[Finding]) -> Remarks {
        let is_written = |line| self.joined.as_ref().is_ok_and(|joined| joined.source(line).is_some());
        let warnings = warnings.iter().filter(|warning| warning.line.is_none_or(is_written));
        let warnings = warnings.map(|warning| match self.is_transferred {
            true => self.localized(&warning.message),
            false => self.localized(&warning.to_string()),
        });
        let warnings = self
            .has_added_soa
            .then(|| ADDED_SOA.to_owned())
            .into_iter()
            .chain(self.companions())
            .chain(warnings);
        Remarks {
            errors: errors.iter().map(|error| self.localized(&error.to_string())).collect(),
            warnings: warnings.filter(|text| self.reading.shows(text)).collect(),
        }
    }

    /// Replaces each "line N" of the text that was sent by the line of the file that it came from. A transfer has no
    /// lines, so its record is named instead.
    pub(in crate::cli::client) fn localized(&self, message: &str) -> String {
        let Some(joined) =
            self.joined.as_ref().ok().filter(|joined| self.is_transferred || !joined.included().is_empty())
        else {
            return message.to_owned();
        };
        let mut parts = message.split("line ");
        let start = parts.next().unwrap_or_default().to_owned();
        parts.fold(start, |done, part| {
            let rest = part.trim_start_matches(|c: char| c.is_ascii_digit());
            match part.strip_suffix(rest).and_then(|digits| joined.source(digits.parse().ok()?)) {
                Some((_, line)) if self.is_transferred => {
                    let record =
                        joined.text().lines().nth((line as usize).saturating_sub(1)).unwrap_or_default();
                    format!("{done}'{}'{rest}", Vec::from_iter(record.split(' ').take(4)).join(" "))
                }
                Some((Some(file), line)) => format!("{done}line {line} of {}{rest}", file_name(file)),
                Some((None, line)) => format!("{done}line {line}{rest}"),
                None => format!("{done}line {part}"),
            }
        })
    }

    /// Prints on standard error, because scripts read the table.
    pub(in crate::cli::client) fn print(&self, remarks: &Remarks) {
        remarks
            .lines()
            .for_each(|line| crate::cli::client::note(format_args!("{}: {line}", self.path.display())));
    }
}

/// The files that are zones. A pattern such as `*.zone` also matches the parts that others include, and one of those
/// would become a zone that hides its parent's names.
pub(in crate::cli::client) fn without_parts(files: &[PathBuf], reading: &Reading) -> Vec<PathBuf> {
    let (mut included, mut lack_soa, mut has_failure) = (HashSet::new(), HashSet::new(), false);
    let mut lack_name = HashSet::new();
    // Only regular files are examined here. A pipe can be read only once, and the command itself must read it.
    for file in files.iter().filter(|file| files.len() > 1 && file.is_file()) {
        let local = LocalZone::read(file, None, reading);
        included.extend(local.iter().flat_map(LocalZone::included).cloned());
        has_failure |= local.is_err();
        // A shared header such as `soa.inc` has an SOA record, but only its bare file name would name a zone.
        if local.as_ref().is_ok_and(|local| !local.may_get_soa || local.zone().is_none()) {
            lack_name.insert(file);
        }
        if local.is_ok_and(|local| !local.has_soa()) {
            lack_soa.insert(file);
        }
    }
    // If a file cannot be read in full, its includes are unknown, so every file without an SOA record may be a part.
    // Skipping those hides nothing, because the unreadable file fails the command.
    let is_part = |file: &&PathBuf| {
        let is_included = file.canonicalize().is_ok_and(|path| included.contains(&path));
        if lack_soa.contains(file) {
            has_failure || is_included
        } else {
            is_included && lack_name.contains(file)
        }
    };
    let (parts, zones): (Vec<_>, Vec<_>) = files.iter().partition(is_part);
    let reason = if has_failure { "another file may include it" } else { "another file includes it" };
    for part in parts {
        crate::cli::client::note(format_args!("{}: not a zone of its own, because {reason}", part.display()));
    }
    zones.into_iter().cloned().collect()
}

/// The zone that a text names by itself.
fn named_in(text: &str) -> Option<Name> {
    Apex::find_allowing(text, None, |_| true).ok().map(|apex| apex.name().clone())
}
