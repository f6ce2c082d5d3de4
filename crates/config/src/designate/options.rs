//! The options of all files, with oslo.config's rules for precedence, environment variables and `$` substitution.
//!
//! Invariant: reading an option marks it as used.

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::path::{Path, PathBuf};

use super::{Files, Input};
use crate::load::{ConfigError, host_name};
use crate::parse::ini::{self, Assignment};

pub(super) const DEFAULT: &str = "DEFAULT";
pub(super) const DEFAULT_STATE_PATH: &str = "/var/lib/designate";
/// Maximum substitutions for one value, since references can be circular.
const MAX_SUBSTITUTIONS: usize = 64;

/// An option's value and where it was set.
#[derive(Clone)]
pub(super) struct Given {
    pub(super) place: String,
    /// The value after substitution, or the reason why that failed.
    pub(super) value: Result<String, String>,
}

pub(super) struct Options {
    assignments: Vec<(PathBuf, Assignment)>,
    environment: HashMap<String, String>,
    used: BTreeSet<(String, String)>,
    /// The directories in which a relative file name is looked up, in order.
    pub(super) search_path: Vec<PathBuf>,
}

impl Options {
    pub(super) fn read(files: &Files, environment: &HashMap<String, String>) -> Result<Self, ConfigError> {
        let has_file = files.inputs.iter().any(|input| matches!(input, Input::File(_)));
        let has_directory = files.inputs.iter().any(|input| matches!(input, Input::Directory(_)));
        let default =
            |name, given: bool| Some(files.default_directory.join(name)).filter(|at| !given && at.exists());
        let defaults = [
            default("designate.conf", has_file).map(Input::File),
            default("designate.conf.d", has_directory).map(Input::Directory),
        ];
        let (mut assignments, mut directories, mut parents) = (Vec::new(), Vec::new(), Vec::new());
        for input in defaults.iter().flatten().chain(&files.inputs) {
            let paths = match input {
                Input::File(path) => {
                    parents.insert(0, path.parent().unwrap_or(path).to_owned());
                    vec![path.clone()]
                }
                Input::Directory(path) => {
                    directories.push(path.clone());
                    conf_files(path)
                        .map_err(|source| ConfigError::Unreadable { path: path.clone(), source })?
                }
            };
            for path in paths {
                assignments
                    .extend(read_file(&path)?.into_iter().map(|assignment| (path.clone(), assignment)));
            }
        }
        let search_path = [directories, parents, vec![files.default_directory.clone()]].concat();
        Ok(Self { assignments, environment: environment.clone(), used: BTreeSet::new(), search_path })
    }

    /// All values of an option, in order. An environment variable replaces those in the files.
    pub(super) fn all(&mut self, section: &str, key: &str) -> Vec<Given> {
        let raw = self.raw(section, key);
        let given = |(place, text): (String, String)| {
            let mut budget = MAX_SUBSTITUTIONS;
            Given { place, value: self.substitute(section, &text, &mut budget) }
        };
        raw.into_iter().map(given).collect()
    }

    /// The keys that the files set in `section`.
    pub(super) fn keys(&self, section: &str) -> BTreeSet<String> {
        let assignments = self.assignments.iter().filter(|(_, one)| one.section == section);
        assignments.map(|(_, one)| one.key.clone()).collect()
    }

    /// The section, key and place of each option that was never read.
    pub(super) fn unused(&self) -> impl Iterator<Item = (&str, &str, String)> {
        let mut seen = self.used.clone();
        let unused = self
            .assignments
            .iter()
            .filter(move |(_, one)| seen.insert((one.section.clone(), one.key.clone())));
        unused.map(|(file, one)| (one.section.as_str(), one.key.as_str(), place(file, one)))
    }

    /// The places and unsubstituted values of an option.
    fn raw(&mut self, section: &str, key: &str) -> Vec<(String, String)> {
        self.used.insert((section.to_owned(), key.to_owned()));
        let variable = format!("OS_{section}__{key}").to_uppercase();
        if let Some(value) = self.environment.get(&variable) {
            return vec![(variable, value.clone())];
        }
        let found = self.assignments.iter().filter(|(_, one)| one.section == section && one.key == key);
        found.map(|(file, one)| (place(file, one), one.value.clone())).collect()
    }

    /// Replaces `$name`, `${name}` and `${section.name}`. The error omits the name, which may be part of a password.
    fn substitute(&mut self, section: &str, text: &str, budget: &mut usize) -> Result<String, String> {
        let text = text.replace("\\$", "$$");
        let (mut result, mut rest) = (String::new(), text.as_str());
        while let Some((before, after)) = rest.split_once('$') {
            result.push_str(before);
            let Some((name, tail)) = reference(after) else {
                result.push('$');
                rest = after.strip_prefix('$').unwrap_or(after);
                continue;
            };
            *budget = budget.checked_sub(1).ok_or("its $ references are circular or too many")?;
            let candidates = match name.split_once('.') {
                Some((section, key)) => vec![(section, key)],
                None => vec![(section, name), (DEFAULT, name)],
            };
            let found = candidates.into_iter().find_map(|(section, key)| {
                let value = self.raw(section, key).pop().map(|(_, value)| value);
                value.or_else(|| default_of(section, key)).map(|value| (section, value))
            });
            let (section, value) =
                found.ok_or("a $ refers to an option that is not set; write $$ for a literal $")?;
            result.push_str(&self.substitute(section, &value, budget)?);
            rest = tail;
        }
        Ok(result + rest)
    }
}

/// Splits the text after a `$` into the option's name and the rest.
fn reference(text: &str) -> Option<(&str, &str)> {
    let is_name_char = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '.';
    let (name, tail) = match text.strip_prefix('{') {
        Some(braced) => braced.split_once('}').filter(|(name, _)| name.chars().all(is_name_char))?,
        None => text.split_at(text.find(|c| !is_name_char(c)).unwrap_or(text.len())),
    };
    name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_').then_some((name, tail))
}

/// The defaults of the options that other values commonly refer to.
fn default_of(section: &str, key: &str) -> Option<String> {
    match (section, key) {
        (DEFAULT, "state_path") => Some(DEFAULT_STATE_PATH.to_owned()),
        (DEFAULT, "control_exchange") => Some(String::from("designate")),
        (DEFAULT, "host") => host_name(),
        _ => None,
    }
}

fn place(file: &Path, Assignment { section, key, line, .. }: &Assignment) -> String {
    // A wrapped line of a URL is read as a key, and may hold a password.
    let is_plain = key.chars().all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c));
    format!("{}:{line}: [{section}] {}", file.display(), if is_plain { key } else { "(a malformed key)" })
}

fn conf_files(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name();
        if name.as_encoded_bytes().ends_with(b".conf") && !name.as_encoded_bytes().starts_with(b".") {
            paths.push(entry.path());
        }
    }
    paths.sort();
    Ok(paths)
}

fn read_file(path: &Path) -> Result<Vec<Assignment>, ConfigError> {
    let bytes =
        std::fs::read(path).map_err(|source| ConfigError::Unreadable { path: path.to_owned(), source })?;
    let syntax =
        |(line, problem)| ConfigError::Syntax { message: format!("{}:{line}: {problem}", path.display()) };
    let not_utf8 = |at: usize| {
        let line = 1 + bytes.iter().take(at).filter(|byte| **byte == b'\n').count();
        syntax((line, "the file is not UTF-8 text"))
    };
    if let Some(at) = bytes.iter().position(|byte| *byte == 0) {
        return Err(not_utf8(at));
    }
    ini::parse(str::from_utf8(&bytes).map_err(|error| not_utf8(error.valid_up_to()))?).map_err(syntax)
}
