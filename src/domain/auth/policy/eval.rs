//! Evaluates a compiled rule for a caller and a target.
//!
//! Invariants: evaluation short-circuits from left to right and allocates only for remote checks. It terminates because
//! references are resolved and checked for cycles at load time.

use super::Policy;
use super::parse::{Check, Subject, Value};
use super::question::Question;
use super::target::{Attribute, Target, bool_literal};
use crate::domain::auth::identity::{Identity, TokenScope};
use crate::domain::ids::ProjectId;

/// The inputs of an evaluation, including the remote check results known so far.
pub(super) struct EvalContext<'a> {
    pub(super) rule: &'a str,
    pub(super) caller: &'a Identity,
    pub(super) target: &'a Target<'a>,
    pub(super) answers: &'a dyn Fn(&Question) -> Option<bool>,
}

impl Policy {
    /// Evaluates `check`. Returns `Err` with the first remote check whose result is needed but not yet known.
    pub(super) fn evaluate(&self, check: &Check, context: &EvalContext<'_>) -> Result<bool, Box<Question>> {
        let EvalContext { rule, caller, target, answers } = *context;
        Ok(match check {
            Check::Always => true,
            Check::Never => false,
            Check::Role(role) => value(role, caller, target).is_some_and(|role| caller.has_role(role)),
            Check::Equal(Subject::Nothing, expected) => value(expected, caller, target).is_none(),
            Check::Equal(subject, expected) => {
                match (subject_value(subject, caller), value(expected, caller, target)) {
                    (Some(subject_value), Some(expected)) => subject_value == expected,
                    _ => false,
                }
            }
            Check::Remote(server) => {
                let question = server.question(rule, caller, target);
                return answers(&question).ok_or_else(|| Box::new(question));
            }
            Check::Rule(at) => match self.checks.get(*at) {
                Some(check) => self.evaluate(check, context)?,
                None => false,
            },
            Check::Not(check) => !self.evaluate(check, context)?,
            Check::And(all) => {
                for check in all {
                    if !self.evaluate(check, context)? {
                        return Ok(false);
                    }
                }
                true
            }
            Check::Or(any) => {
                for check in any {
                    if self.evaluate(check, context)? {
                        return Ok(true);
                    }
                }
                false
            }
        })
    }
}

fn subject_value<'a>(subject: &'a Subject, caller: &'a Identity) -> Option<&'a str> {
    match subject {
        Subject::Literal(text) => Some(text),
        Subject::Project => caller.project.as_ref().map(ProjectId::as_str),
        Subject::User => caller.user.as_deref(),
        Subject::IsAdmin => Some(bool_literal(caller.has_role("admin"))),
        Subject::SystemScope => (caller.scope == TokenScope::System).then_some("all"),
        Subject::Nothing => None,
    }
}

fn value<'a>(value: &'a Value, caller: &Identity, target: &Target<'a>) -> Option<&'a str> {
    match value {
        Value::Literal(text) => Some(text),
        Value::Attribute(Attribute::AllTenants) => Some(bool_literal(caller.flags.all_projects)),
        Value::Attribute(attribute) => attribute.of(target),
    }
}
