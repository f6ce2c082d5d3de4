//! Authorization rules in the `oslo.policy` language.
//!
//! Invariants: every `Rule` is defined; a loaded policy has no unknown references or cycles, so checks cannot fail; a
//! policy is immutable and cheap to share.

mod eval;
mod in_force;
mod oslo;
mod parse;
mod question;
mod rules;
mod target;

use std::collections::BTreeMap;

use eval::EvalContext;
pub use in_force::PolicyInForce;
use parse::Check;
pub use parse::{ParseError, ParseErrorKind};
pub use question::Question;
pub use question::RemoteResult;
pub use rules::{Rule, UnknownRule};
pub use target::{Attribute, Target};

use super::identity::{Identity, TokenScope};
use super::roles::STANDARD;

/// The number of rules that precede the operator's own.
const BUILT_IN: usize = Rule::ALL.len();

/// A complete, compiled set of rules.
#[derive(Debug, Clone)]
pub struct Policy {
    /// The built-in rules in the order of `Rule::ALL`, followed by the operator's own.
    checks: Vec<Check>,
    /// Rule names and expressions, in the same order.
    texts: Vec<(String, String)>,
    enforce_scope: bool,
    /// True if any rule contains a remote (`http:` or `https:`) check.
    asks_others: bool,
}

/// The result of a policy check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    Allowed,
    Forbidden,
    /// The token's scope is not valid for the rule.
    WrongScope,
}

/// Options for the built-in rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Defaults {
    /// Rejects domain-scoped and system-scoped tokens for rules that require project scope.
    pub enforce_scope: bool,
    /// Distinguishes the reader and member roles (`enforce_new_defaults`). If false, any user of the owning project has
    /// full access.
    pub tell_roles_apart: bool,
}

impl Default for Defaults {
    fn default() -> Self {
        Self { enforce_scope: true, tell_roles_apart: true }
    }
}

/// An error in the operator's policy overrides.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum PolicyError {
    /// A rule's expression cannot be parsed.
    #[error("policy rule {rule}")]
    Syntax { rule: String, source: ParseError },
    /// A rule refers to an undefined rule.
    #[error("policy rule {rule} refers to the unknown rule {unknown}")]
    UnknownReference { rule: String, unknown: String },
    /// A rule is neither built in nor referenced, so its name is probably misspelled.
    #[error("policy rule {rule} is unknown: it is not a built-in rule and no other rule refers to it")]
    Unused { rule: String },
    /// Rule references form a cycle.
    #[error("policy rules refer to each other in a cycle: {}", path.join(" -> "))]
    Cycle {
        /// The rules in the cycle, with the first repeated at the end.
        path: Vec<String>,
    },
}

/// A doubtful rule in a policy file, which is loaded nevertheless.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PolicyWarning {
    pub rule: String,
    /// What is wrong, and its effect.
    pub problem: String,
}

impl PolicyError {
    /// The name of the offending rule.
    #[must_use]
    pub fn rule(&self) -> &str {
        match self {
            Self::Syntax { rule, .. } | Self::UnknownReference { rule, .. } | Self::Unused { rule } => rule,
            Self::Cycle { path } => path.first().map_or("", String::as_str),
        }
    }
}

impl Policy {
    /// Builds the policy without overrides.
    ///
    /// # Errors
    /// Does not fail in practice: a test compiles the built-in rules.
    pub fn defaults() -> Result<Self, PolicyError> {
        Self::with_overrides(std::iter::empty::<(&str, &str)>())
    }

    /// Builds the default policy with overrides and operator-defined helper rules. The last definition of a rule wins.
    ///
    /// # Errors
    /// Returns the first syntax error, unknown reference, cycle or unused rule.
    pub(crate) fn with_overrides<K, V>(
        overrides: impl IntoIterator<Item = (K, V)>,
    ) -> Result<Self, PolicyError>
    where
        K: AsRef<str>,
        V: AsRef<str>,
    {
        Self::new(Defaults::default(), overrides)
    }

    /// Like [`Self::with_overrides`], with explicit options for the built-in rules. Both are strict, for rules that a
    /// program supplies; policy files go through [`Self::from_files`].
    ///
    /// # Errors
    /// See [`Self::with_overrides`].
    pub fn new<K, V>(
        defaults: Defaults,
        overrides: impl IntoIterator<Item = (K, V)>,
    ) -> Result<Self, PolicyError>
    where
        K: AsRef<str>,
        V: AsRef<str>,
    {
        let Definitions { names, texts, index, .. } = Definitions::new(defaults, overrides);
        let mut checks = Vec::with_capacity(texts.len());
        for (name, text) in names.iter().zip(&texts) {
            checks.push(compile(name, text, &index)?);
        }
        if let Some(path) = find_cycle(&checks) {
            let path = path.into_iter().filter_map(|at| names.get(at).cloned()).collect();
            return Err(PolicyError::Cycle { path });
        }
        let mut referred = Vec::new();
        checks.iter().for_each(|check| check.references(&mut referred));
        let own = names.iter().enumerate().skip(BUILT_IN);
        if let Some((_, rule)) = own.into_iter().find(|(at, _)| !referred.contains(at)) {
            return Err(PolicyError::Unused { rule: rule.clone() });
        }
        let texts = names.into_iter().zip(texts).collect();
        let asks_others = checks.iter().any(Check::asks_others);
        Ok(Self { checks, texts, enforce_scope: defaults.enforce_scope, asks_others })
    }

    /// Builds the policy from the rules of policy files, as `oslo.policy` does. What [`Self::new`] refuses is a
    /// warning.
    pub fn from_files<K, V>(
        defaults: Defaults,
        rules: impl IntoIterator<Item = (K, V)>,
    ) -> (Self, Vec<PolicyWarning>)
    where
        K: AsRef<str>,
        V: AsRef<str>,
    {
        let Definitions { names, texts, index, has_own_default } = Definitions::new(defaults, rules);
        let fallback = has_own_default.then_some(Rule::Default as usize);
        let references = oslo::References { index: &|name| index.get(name).copied(), fallback };
        let mut warnings = Vec::new();
        let mut warn = |rule: &str, problem| warnings.push(PolicyWarning { rule: rule.to_owned(), problem });
        let compile = |(name, text): (&String, &String)| {
            oslo::compile(text, &references, &mut |problem| warn(name, problem))
        };
        let mut checks: Vec<Check> = names.iter().zip(&texts).map(compile).collect();
        let mut referred = Vec::new();
        checks.iter().for_each(|check| check.references(&mut referred));
        for (_, name) in names.iter().enumerate().skip(BUILT_IN).filter(|(at, _)| !referred.contains(at)) {
            warn(
                name,
                "is unknown and has no effect: it is not a built-in rule, and no rule refers to it".into(),
            );
        }
        while let Some(path) = find_cycle(&checks)
            && let [.., from, to] = path.as_slice()
            && let Some((check, name)) = checks.get_mut(*from).zip(names.get(*from))
        {
            check.cut(*to);
            let path: Vec<&str> = path.iter().filter_map(|at| names.get(*at)).map(String::as_str).collect();
            warn(name, format!("closes the cycle {}; that reference never grants access", path.join(" -> ")));
        }
        let texts = names.into_iter().zip(texts).collect();
        let asks_others = checks.iter().any(Check::asks_others);
        (Self { checks, texts, enforce_scope: defaults.enforce_scope, asks_others }, warnings)
    }

    /// Returns the name and expression of every rule, built-in rules first.
    pub fn texts(&self) -> impl Iterator<Item = (&str, &str)> {
        self.texts.iter().map(|(name, text)| (name.as_str(), text.as_str()))
    }

    /// Returns true if any rule contains a remote check, in which case [`Self::judge`] may need answers.
    #[must_use]
    pub const fn asks_others(&self) -> bool {
        self.asks_others
    }

    /// Returns a warning for each role that is not a standard one and that no rule can depend on.
    #[must_use]
    pub fn role_warnings(&self, roles: &[String]) -> Vec<String> {
        let is_known = |role: &str| {
            STANDARD.iter().any(|standard| standard.eq_ignore_ascii_case(role))
                || self.checks.iter().any(|check| check.may_depend_on_role(role))
        };
        let standard = STANDARD.join(", ");
        let warning = |role| {
            format!(
                "no policy rule mentions the role {role}, so it grants nothing; the standard roles are {standard}"
            )
        };
        roles.iter().filter(|role| !is_known(role)).map(warning).collect()
    }

    /// Evaluates `rule` for `caller` and `target`, taking remote check results from `answers`.
    ///
    /// # Errors
    /// Returns the remote check that must be made first if `answers` has no result for it.
    pub fn judge(
        &self,
        rule: Rule,
        caller: &Identity,
        target: &Target<'_>,
        answers: &dyn Fn(&Question) -> Option<RemoteResult>,
    ) -> Result<Decision, Box<Question>> {
        let wrong_scope = caller.scope != TokenScope::Project && rule.wants_project_scope();
        if caller.system {
            return Ok(Decision::Allowed);
        }
        if caller.restriction_on(rule).is_some() {
            return Ok(Decision::Forbidden);
        }
        if self.enforce_scope && wrong_scope {
            return Ok(Decision::WrongScope);
        }
        let context = EvalContext { rule: rule.name(), caller, target, answers };
        Ok(match self.checks.get(rule as usize) {
            Some(check) if self.evaluate(check, &context)? == Some(true) => Decision::Allowed,
            _ => Decision::Forbidden,
        })
    }

    /// True if `rule` allows `caller` to act on `target` without a remote check.
    #[must_use]
    pub fn allows(&self, rule: Rule, caller: &Identity, target: &Target<'_>) -> bool {
        matches!(self.judge(rule, caller, target, &|_| None), Ok(Decision::Allowed))
    }
}

/// The built-in rules with the operator's applied, in the order of [`Policy::checks`].
struct Definitions {
    names: Vec<String>,
    texts: Vec<String>,
    index: BTreeMap<String, usize>,
    has_own_default: bool,
}

impl Definitions {
    fn new(
        defaults: Defaults,
        overrides: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>,
    ) -> Self {
        let built_in = |rule: &Rule| match defaults.tell_roles_apart {
            true => rule.default_text().to_owned(),
            false => rule.legacy_text().to_owned(),
        };
        let mut names: Vec<String> = Rule::ALL.iter().map(|rule| rule.name().to_owned()).collect();
        let mut texts: Vec<String> = Rule::ALL.iter().map(built_in).collect();
        let mut index: BTreeMap<String, usize> =
            names.iter().enumerate().map(|(at, name)| (name.clone(), at)).collect();
        let mut has_own_default = false;
        for (name, text) in overrides {
            let (name, text) = (name.as_ref(), text.as_ref());
            has_own_default |= name == Rule::Default.name();
            match index.get(name).and_then(|at| texts.get_mut(*at)) {
                Some(slot) => text.clone_into(slot),
                None => {
                    index.insert(name.to_owned(), texts.len());
                    names.push(name.to_owned());
                    texts.push(text.to_owned());
                }
            }
        }
        Self { names, texts, index, has_own_default }
    }
}

fn compile(name: &str, text: &str, index: &BTreeMap<String, usize>) -> Result<Check, PolicyError> {
    parse::parse(text, &|reference| index.get(reference).copied()).map_err(|source| match source.kind {
        ParseErrorKind::UnknownRule => {
            PolicyError::UnknownReference { rule: name.to_owned(), unknown: source.near }
        }
        _ => PolicyError::Syntax { rule: name.to_owned(), source },
    })
}

/// Finds a reference cycle and returns it with its first element repeated at the end.
fn find_cycle(checks: &[Check]) -> Option<Vec<usize>> {
    fn visit(at: usize, checks: &[Check], done: &mut [bool], path: &mut Vec<usize>) -> Option<Vec<usize>> {
        if let Some(start) = path.iter().position(|seen| *seen == at) {
            return Some(path.iter().skip(start).copied().chain([at]).collect());
        }
        if done.get(at).copied().unwrap_or(true) {
            return None;
        }
        path.push(at);
        let mut references = Vec::new();
        if let Some(check) = checks.get(at) {
            check.references(&mut references);
        }
        let found = references.into_iter().find_map(|next| visit(next, checks, done, path));
        path.pop();
        if let Some(slot) = done.get_mut(at) {
            *slot = true;
        }
        found
    }
    let mut done = vec![false; checks.len()];
    (0..checks.len()).find_map(|at| visit(at, checks, &mut done, &mut Vec::new()))
}

#[cfg(test)]
mod tests;
