//! Compiles a rule from a policy file as `oslo.policy` does: nothing is an error, and doubtful checks get a warning.
//!
//! Invariant: a rule decides as in `oslo.policy`, except that a check that is not understood never contributes to
//! granting access. There it is false, so its negation is true.

use super::parse::{Check, Subject, Token, Value, expression, unquoted};
use super::question::Template;
use super::target::Attribute;
use crate::auth::api_token::USER_PREFIX;
use crate::ids::StaticTokenId;

/// Credentials that OpenStack services have, and that an [`super::Identity`] does not carry.
#[rustfmt::skip]
const UNAVAILABLE: &[&str] = &[
    "abandon", "auth_token", "delete_shares", "domain", "domain_id", "domain_name", "edit_managed_records",
    "hard_delete", "hide_counts", "is_admin_project", "original_project_id", "project", "project_domain",
    "project_domain_id", "project_domain_name", "project_name", "read_only", "request_id", "service_project_domain_id",
    "service_project_id", "service_roles", "service_user_domain_id", "service_user_id", "show_deleted", "system",
    "token", "user_domain", "user_domain_id", "user_domain_name", "user_identity", "user_name",
];

/// The rules that a check can refer to.
pub(super) struct References<'a> {
    pub(super) index: &'a dyn Fn(&str) -> Option<usize>,
    /// The rule `default`, if the operator defined it. It stands in for undefined rules.
    pub(super) fallback: Option<usize>,
}

/// Compiles `text`, and passes each problem to `warn`.
pub(super) fn compile(text: &str, references: &References<'_>, warn: &mut dyn FnMut(String)) -> Check {
    if text.is_empty() {
        return Check::Always;
    }
    let mut single = |text: &str| {
        let (check, problem) = check(text, references);
        problem.into_iter().for_each(|problem| warn(format!("{text} {problem}")));
        Ok(check)
    };
    let compiled =
        tokens(text).and_then(|tokens| expression(&tokens, &mut single).map_err(|error| error.to_string()));
    compiled.unwrap_or_else(|problem| {
        warn(format!("cannot be parsed and never grants access: {problem}"));
        Check::Unclear
    })
}

/// Splits at whitespace. Parentheses count only at the start and end of a word.
fn tokens(text: &str) -> Result<Vec<Token<'_>>, String> {
    let mut tokens = Vec::new();
    for word in text.split_whitespace() {
        let opened = word.trim_start_matches('(');
        let inner = opened.trim_end_matches(')');
        if unquoted(opened).is_some() {
            return Err(format!("{opened} is a quoted string and not a check"));
        }
        tokens.extend(std::iter::repeat_n(Token::Open, word.len() - opened.len()));
        tokens.extend((!inner.is_empty()).then(|| Token::word(inner)));
        tokens.extend(std::iter::repeat_n(Token::Close, opened.len() - inner.len()));
    }
    Ok(tokens)
}

fn check(text: &str, references: &References<'_>) -> (Check, Option<String>) {
    let unclear = |reason: &str| (Check::Unclear, Some(format!("{reason} and never grants access")));
    let (kind, expected) = match (text, text.split_once(':')) {
        ("@", _) => return (Check::Always, None),
        ("!", _) => return (Check::Never, None),
        (_, None) => return unclear("is not a check"),
        (_, Some(parts)) => parts,
    };
    match (kind, (references.index)(expected), references.fallback) {
        ("rule", Some(at), _) => return (Check::Rule(at), None),
        ("rule", None, Some(at)) => {
            return (Check::Rule(at), Some("is undefined, so the rule default applies".into()));
        }
        ("rule", None, None) => return unclear("is undefined"),
        ("http" | "https", ..) => {
            let remote = Template::parse(kind, expected).map(|server| (Check::Remote(server), None));
            return remote.unwrap_or_else(|error| unclear(&format!("is not a usable URL ({error})")));
        }
        _ => {}
    }
    let expected = match value(expected) {
        Ok(value) => value,
        Err(reason) => return unclear(&reason),
    };
    let is_number = kind.parse::<i64>().is_ok_and(|number| number.to_string() == kind);
    let is_plain = |text: &&str| !text.contains(['\\', '\'', '"']);
    let subject = match kind {
        "role" => return (Check::Role(expected), None),
        "project_id" | "tenant_id" | "tenant" => Subject::Project,
        "user_id" | "user" => Subject::User,
        "system_scope" => Subject::SystemScope,
        "is_admin" => Subject::IsAdmin,
        "roles" => Subject::Roles,
        "all_tenants" => Subject::AllProjects,
        "None" if !matches!(expected, Value::Literal(_)) => Subject::Nothing,
        _ if is_number || matches!(kind, "True" | "False" | "None") => Subject::Literal(kind.to_owned()),
        _ => match unquoted(kind).filter(is_plain) {
            Some(literal) => Subject::Literal(literal.to_owned()),
            None if !kind.split('.').all(is_identifier) => return unclear("is not a check"),
            None if kind.split('.').next().is_some_and(|first| UNAVAILABLE.contains(&first)) => {
                return unclear(&format!("needs the caller's {kind}, which is not available,"));
            }
            None => {
                return (
                    Check::Never,
                    Some(format!("is always false, because callers have no attribute {kind}")),
                );
            }
        },
    };
    let problem = (subject == Subject::User && names_a_token(&expected)).then(|| {
        format!(
            "grants nothing to an API token of that name, because any project can choose it; write \
             {kind}:{USER_PREFIX}ID with the id that `ordain token show` prints"
        )
    });
    (Check::Equal(subject, expected), problem)
}

/// Whether a user id has the form `token:NAME` and not `token:ID`.
fn names_a_token(user: &Value) -> bool {
    let is_id = |text: &str| text.parse::<StaticTokenId>().is_ok_and(|id| id.to_string() == text);
    match user {
        Value::Literal(user) => user.strip_prefix(USER_PREFIX).is_some_and(|rest| !is_id(rest)),
        Value::Joined(parts) => parts.first().is_some_and(names_a_token),
        Value::Attribute(_) => false,
    }
}

fn is_identifier(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && text.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_')
}

/// Parses the right side of a check, in which `%(key)s` is an attribute of the target and `%%` is `%`.
fn value(mut text: &str) -> Result<Value, String> {
    let mut parts = Vec::new();
    while let Some((literal, rest)) = text.split_once('%') {
        parts.extend((!literal.is_empty()).then(|| Value::Literal(literal.to_owned())));
        let placeholder = rest.strip_prefix('(').and_then(|rest| rest.split_once(")s"));
        let (part, after) = match (rest.strip_prefix('%'), placeholder) {
            (Some(after), _) => (Value::Literal("%".into()), after),
            (_, Some((key, after))) => {
                let attribute =
                    Attribute::from_name(key).ok_or_else(|| format!("uses the unknown attribute {key}"))?;
                (Value::Attribute(attribute), after)
            }
            _ => return Err("has a malformed placeholder".into()),
        };
        parts.push(part);
        text = after;
    }
    parts.extend((!text.is_empty() || parts.is_empty()).then(|| Value::Literal(text.to_owned())));
    Ok(<[Value; 1]>::try_from(parts).map_or_else(Value::Joined, |[only]| only))
}

#[cfg(test)]
mod tests {
    use super::super::{Defaults, Policy, Rule, Target};
    use crate::auth::identity::Identity;
    use crate::ids::ProjectId;

    /// Whether `get_zone` allows a member of the owning project, and the rules that have warnings.
    fn load(rules: &[(&str, &str)]) -> (bool, Vec<String>) {
        let (policy, warnings) = Policy::from_files(Defaults::default(), rules.iter().copied());
        let roles = vec!["Member".into(), "p1-dns".into()];
        let caller = Identity { project: Some(ProjectId::new("p1")), roles, ..Identity::default() };
        let target = Target { project_id: Some("p1"), zone_type: Some("SECONDARY"), ..Target::default() };
        (
            policy.allows(Rule::GetZone, &caller, &target),
            warnings.into_iter().map(|warning| warning.rule).collect(),
        )
    }

    /// The decisions are those of oslo.policy 6.0.
    #[test]
    fn decides_as_oslo_policy() {
        for (text, allowed, warnings) in [
            ("", true, 0),
            (" ", false, 1),
            ("role:member", true, 0),
            ("roles:member", false, 0),
            ("roles:Member", true, 0),
            ("role:%(project_id)s-dns", true, 0),
            ("project_id:'p1'", false, 0),
            ("('SECONDARY':%(zone_type)s)", true, 0),
            ("1:1 and None:None", true, 0),
            ("target.zone_type:SECONDARY", false, 1),
            ("not target.zone_type:SECONDARY", true, 1),
            ("'@'", false, 1),
            ("'@' or @", false, 1),
            ("admin or role:member", true, 1),
            ("(role:member)and(@)", false, 0),
            ("role:member role:member", false, 1),
            ("project_id:%(colour)s or @", true, 1),
        ] {
            let (decision, found) = load(&[("get_zone", text)]);
            assert_eq!((decision, found.len()), (allowed, warnings), "{text:?}");
        }
    }

    #[test]
    fn what_is_not_understood_never_grants_access() {
        for text in [
            "admin",
            "rule:missing",
            "domain_id:default",
            "role:%(colour)s",
            "role:5%",
            "rule:broken",
            "http:x",
        ] {
            for rule in [
                text.to_owned(),
                format!("not {text}"),
                format!("not ({text} or !)"),
                format!("@ and {text}"),
            ] {
                let (allowed, warnings) = load(&[("get_zone", &rule), ("broken", "(@")]);
                assert!(!allowed && !warnings.is_empty(), "{rule}");
            }
        }
    }

    #[test]
    fn retired_rules_and_cycles_are_warnings() {
        let rules =
            [("get_zone", "role:member or rule:a"), ("a", "rule:get_zone"), ("old_1", "@"), ("old_2", "!")];
        assert_eq!(load(&rules), (true, vec!["old_1".into(), "old_2".into(), "a".into()]));
        assert!(!load(&[("get_zone", "not rule:get_zone")]).0);
    }

    #[test]
    fn the_operators_default_rule_stands_in_for_undefined_ones() {
        assert!(load(&[("get_zone", "rule:missing"), ("default", "role:member")]).0);
        assert!(!load(&[("get_zone", "rule:missing"), ("default", "rule:missing")]).0);
    }
}
