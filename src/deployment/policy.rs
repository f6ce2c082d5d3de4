//! Loads the access policy: the built-in rules, overridden by the operator's policy files.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

use ordain_config::Settings;
use ordain_config::files::policy_file::{self, RuleLine};
use ordain_domain::auth::policy::{Defaults, Policy, PolicyWarning};
use ordain_domain::service::problems::setup;

use super::StartError;

/// The location at which a rule is defined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Origin {
    /// Path of the policy file.
    pub file: PathBuf,
    /// Line number, starting at 1.
    pub line: usize,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, line {}", self.file.display(), self.line)
    }
}

/// Loads the configured policy.
///
/// # Errors
/// If a file cannot be read or is not a YAML or JSON map. Doubtful rules are loaded; see [`warnings`].
pub fn load(config: &Settings) -> Result<Policy, StartError> {
    load_with_origins(config).map(|(policy, _)| policy)
}

/// Like [`load`], but also returns the origin of each rule that comes from a file.
///
/// # Errors
/// See [`load`].
pub fn load_with_origins(config: &Settings) -> Result<(Policy, BTreeMap<String, Origin>), StartError> {
    read(config).map(|loaded| (loaded.policy, loaded.origins))
}

/// Like [`load`], with a digest of what the operator has set. The built-in rules, which differ between releases, and the
/// layout of the files do not count.
pub(super) fn load_with_digest(config: &Settings) -> Result<(Policy, String), StartError> {
    read(config).map(|loaded| (loaded.policy, loaded.digest))
}

/// Returns everything doubtful in the policy files, each with its file and line.
///
/// # Errors
/// See [`load`].
pub fn warnings(config: &Settings) -> Result<Vec<String>, StartError> {
    read(config).map(|loaded| loaded.warnings)
}

struct Loaded {
    policy: Policy,
    origins: BTreeMap<String, Origin>,
    warnings: Vec<String>,
    digest: String,
}

fn read(config: &Settings) -> Result<Loaded, StartError> {
    let (mut texts, mut origins, mut warnings) = (Vec::new(), BTreeMap::new(), Vec::new());
    for file in files(config)? {
        let text = std::fs::read_to_string(&file).map_err(|source| unreadable(&file, source))?;
        let (rules, odd) = policy_file::read(&text)
            .map_err(|source| StartError::PolicyFileForm { path: file.display().to_string(), source })?;
        warnings.extend(odd.iter().map(|warning| format!("{}, {warning}", file.display())));
        for RuleLine { name, text, line } in rules {
            origins.insert(name.clone(), Origin { file: file.clone(), line });
            texts.push((name, text));
        }
    }
    let Defaults { enforce_scope, tell_roles_apart } = config.policy.defaults;
    let rules: BTreeMap<&str, &str> =
        texts.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect();
    let digest = setup::digest(&serde_json::json!([enforce_scope, tell_roles_apart, rules]).to_string());
    let (policy, doubtful) = Policy::from_files(config.policy.defaults, texts);
    // A value that is not an expression has its warning already.
    for PolicyWarning { rule, problem } in
        doubtful.iter().filter(|one| !one.problem.starts_with(policy_file::UNCLEAR))
    {
        let at = origins.get(rule).map_or_else(|| String::from("built in"), Origin::to_string);
        warnings.push(format!("{at}: rule {rule}: {problem}"));
    }
    Ok(Loaded { policy, origins, warnings, digest })
}

/// Lists the policy files in load order.
fn files(config: &Settings) -> Result<Vec<PathBuf>, StartError> {
    let mut files: Vec<PathBuf> = config.policy.file.iter().cloned().collect();
    for folder in &config.policy.dirs {
        let entries = std::fs::read_dir(folder).and_then(Iterator::collect::<io::Result<Vec<_>>>);
        let entries = entries.map_err(|source| unreadable(folder, source))?;
        let mut found: Vec<PathBuf> = entries.into_iter().map(|entry| entry.path()).collect();
        found.retain(|path| is_policy(path));
        found.sort();
        files.append(&mut found);
    }
    Ok(files)
}

fn is_policy(path: &Path) -> bool {
    let hidden = path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
    let known = path.extension().is_some_and(|end| ["yaml", "yml", "json"].iter().any(|known| end == *known));
    known && !hidden && path.is_file()
}

fn unreadable(path: &Path, source: io::Error) -> StartError {
    StartError::PolicyFile { path: path.display().to_string(), source }
}

#[cfg(test)]
mod tests {
    use ordain_config::PolicyConfig;
    use ordain_domain::auth::identity::Identity;
    use ordain_domain::auth::policy::{Rule, Target};

    use super::*;

    fn with(folder: &Path, files: &[(&str, &str)]) -> Settings {
        let dir = folder.join("policy.d");
        std::fs::create_dir_all(&dir).unwrap();
        for (name, text) in files {
            std::fs::write(folder.join(name), text).unwrap();
        }
        let file = Some(folder.join("policy.yaml"));
        let policy = PolicyConfig { file, dirs: vec![dir], ..Settings::default().policy };
        let mut settings = Settings::default();
        settings.policy = policy;
        settings
    }

    #[test]
    fn policy_dirs_load_after_the_file_in_name_order() {
        let folder = tempfile::tempdir().unwrap();
        let files = [
            ("policy.yaml", "get_zone: '!'\nget_tld: '!'\nfind_zones:\n"),
            ("policy.d/20.yaml", "get_zone: 'rule:helper'\nhelper: 'role:x'\n"),
            ("policy.d/10.json", "{\"get_zone\": \"!\", \"create_zone\": \"@\"}"),
            ("policy.d/.hidden.yaml", "[broken"),
            ("policy.d/notes.txt", "[broken"),
        ];
        let (policy, origins) = load_with_origins(&with(folder.path(), &files)).unwrap();
        let x = Identity { roles: vec!["x".into()], ..Identity::default() };
        let allows = |rule| policy.allows(rule, &x, &Target::default());
        assert!(allows(Rule::GetZone) && allows(Rule::CreateZone) && !allows(Rule::GetTld));
        assert!(!allows(Rule::FindZones));
        assert_eq!(
            origins["get_zone"].to_string(),
            format!("{}, line 1", folder.path().join("policy.d/20.yaml").display())
        );
    }

    #[test]
    fn warnings_include_file_and_line() {
        for (text, line, expected) in [
            ("get_zone: '@'\n\nget_tld: 'role'\n", "line 3", "get_tld"),
            ("get_tld: 'rule:absent'\n", "line 1", "absent"),
            ("a: 'rule:b'\nb: 'rule:a'\n", "line 2", "cycle"),
            ("get_zone: '@'\nget_zoone: '@'\n", "line 2", "get_zoone: is unknown"),
            ("get_zone: '@'\nget_zone: '@'\n", "line 2", "twice"),
            ("get_zone: {role: admin}\n", "line 1", "quoted string"),
            ("get_zone: # role:admin\n", "line 1", "has no value and never grants access"),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let found = warnings(&with(folder.path(), &[("policy.yaml", text)])).unwrap();
            let [message] = found.as_slice() else { panic!("{text}: {found:?}") };
            assert!(
                message.contains(line) && message.contains(expected) && message.contains("policy.yaml"),
                "{message}"
            );
        }
    }
}
