//! Evaluates a compiled rule for a caller and a target.
//!
//! Invariants: evaluation short-circuits from left to right and allocates only for remote checks, joined values,
//! names and the users of API tokens. It terminates because references are resolved and checked for cycles at load time.

use std::borrow::Cow;

use super::Policy;
use super::parse::{Check, Subject, Value};
use super::question::{Question, RemoteResult};
use super::target::{Attribute, Target, bool_literal};
use crate::auth::identity::{Identity, TokenScope};
use crate::ids::ProjectId;

/// The inputs of an evaluation, including the remote check results known so far.
pub(super) struct EvalContext<'a> {
    pub(super) rule: &'a str,
    pub(super) caller: &'a Identity,
    pub(super) target: &'a Target<'a>,
    pub(super) answers: &'a dyn Fn(&Question) -> Option<RemoteResult>,
}

impl Policy {
    /// Evaluates `check`. The result is `None` if it depends on a check that is not understood. Returns `Err` with the
    /// first remote check whose result is needed but not yet known.
    pub(super) fn evaluate(
        &self,
        check: &Check,
        context: &EvalContext<'_>,
    ) -> Result<Option<bool>, Box<Question>> {
        let EvalContext { rule, caller, target, answers } = *context;
        Ok(Some(match check {
            Check::Always => true,
            Check::Never => false,
            Check::Unclear => return Ok(None),
            Check::Role(role) => value(role, caller, target).is_some_and(|role| caller.has_role(&role)),
            Check::Equal(Subject::Literal(text), Value::Attribute(attribute)) if attribute.is_name() => {
                attribute.of(target).is_some_and(|name| name.eq_ignore_ascii_case(text))
            }
            Check::Equal(subject, expected) => {
                return Ok(equals(subject, caller, value(expected, caller, target).as_deref()));
            }
            Check::Remote(server) => {
                let question = server.question(rule, caller, target);
                return answers(&question).ok_or_else(|| Box::new(question));
            }
            Check::Rule(at) => {
                return self.checks.get(*at).map_or(Ok(None), |check| self.evaluate(check, context));
            }
            Check::Not(check) => return Ok(self.evaluate(check, context)?.map(|passes| !passes)),
            Check::And(all) => return self.until(false, all, context),
            Check::Or(any) => return self.until(true, any, context),
        }))
    }

    /// Evaluates checks until one has the `decisive` result.
    fn until(
        &self,
        decisive: bool,
        checks: &[Check],
        context: &EvalContext<'_>,
    ) -> Result<Option<bool>, Box<Question>> {
        let mut otherwise = Some(!decisive);
        for check in checks {
            match self.evaluate(check, context)? {
                Some(result) if result == decisive => return Ok(Some(decisive)),
                Some(_) => {}
                None => otherwise = None,
            }
        }
        Ok(otherwise)
    }
}

fn equals(subject: &Subject, caller: &Identity, expected: Option<&str>) -> Option<bool> {
    let Some(expected) = expected else { return Some(*subject == Subject::Nothing) };
    let actual = match subject {
        Subject::Literal(text) => Some(text.as_str()),
        Subject::Project => caller.project.as_ref().map(ProjectId::as_str),
        Subject::User if caller.policy_user().as_deref() == Some(expected) => return Some(true),
        // An API token's name proves nothing. False would make a rule that excludes the token by its name admit it.
        Subject::User => return (caller.user.as_deref() != Some(expected)).then_some(false),
        Subject::IsAdmin => Some(bool_literal(caller.has_role("admin"))),
        Subject::SystemScope => (caller.scope == TokenScope::System).then_some("all"),
        Subject::Roles => return Some(caller.roles.iter().any(|role| role == expected)),
        Subject::AllProjects => Some(bool_literal(caller.flags.all_projects)),
        Subject::Nothing => None,
    };
    Some(actual == Some(expected))
}

fn value<'a>(given: &'a Value, caller: &Identity, target: &Target<'a>) -> Option<Cow<'a, str>> {
    match given {
        Value::Literal(text) => Some(text.into()),
        Value::Attribute(Attribute::AllTenants) => Some(bool_literal(caller.flags.all_projects).into()),
        Value::Attribute(attribute) => attribute.normalized(target),
        Value::Joined(parts) => {
            parts.iter().map(|part| value(part, caller, target)).collect::<Option<String>>().map(Cow::Owned)
        }
    }
}
