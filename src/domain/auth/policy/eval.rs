//! Evaluates a compiled rule for one caller and one target.
//!
//! Invariants: total, and without allocation unless others are asked; references were resolved and found free of circles at load;
//! parts are looked at from left to right, and no further than needed.

use super::Policy;
use super::parse::{Check, Subject, Value};
use super::question::Question;
use super::target::{Attribute, Target, truth};
use crate::domain::auth::identity::{Identity, TokenScope};
use crate::domain::ids::ProjectId;

/// Who does what, and what is known of it from others.
pub(super) struct Case<'a> {
    pub(super) rule: &'a str,
    pub(super) caller: &'a Identity,
    pub(super) target: &'a Target<'a>,
    pub(super) answers: &'a dyn Fn(&Question) -> Option<bool>,
}

impl Policy {
    /// What a check says; or what has to be asked first, which is nothing that its other parts make needless.
    pub(super) fn holds(&self, check: &Check, case: &Case<'_>) -> Result<bool, Box<Question>> {
        let Case { rule, caller, target, answers } = *case;
        Ok(match check {
            Check::Always => true,
            Check::Never => false,
            Check::Role(role) => value(role, caller, target).is_some_and(|role| caller.has_role(role)),
            Check::Equal(Subject::Nothing, expected) => value(expected, caller, target).is_none(),
            Check::Equal(subject, expected) => {
                match (given(subject, caller), value(expected, caller, target)) {
                    (Some(given), Some(expected)) => given == expected,
                    _ => false,
                }
            }
            Check::Ask(server) => {
                let question = server.question(rule, caller, target);
                return answers(&question).ok_or_else(|| Box::new(question));
            }
            Check::Rule(at) => match self.checks.get(*at) {
                Some(check) => self.holds(check, case)?,
                None => false,
            },
            Check::Not(check) => !self.holds(check, case)?,
            Check::And(all) => {
                for check in all {
                    if !self.holds(check, case)? {
                        return Ok(false);
                    }
                }
                true
            }
            Check::Or(any) => {
                for check in any {
                    if self.holds(check, case)? {
                        return Ok(true);
                    }
                }
                false
            }
        })
    }
}

fn given<'a>(subject: &'a Subject, caller: &'a Identity) -> Option<&'a str> {
    match subject {
        Subject::Literal(text) => Some(text),
        Subject::Project => caller.project.as_ref().map(ProjectId::as_str),
        Subject::User => caller.user.as_deref(),
        Subject::IsAdmin => Some(truth(caller.has_role("admin"))),
        Subject::SystemScope => (caller.scope == TokenScope::System).then_some("all"),
        Subject::Nothing => None,
    }
}

fn value<'a>(value: &'a Value, caller: &Identity, target: &Target<'a>) -> Option<&'a str> {
    match value {
        Value::Literal(text) => Some(text),
        Value::Attribute(Attribute::AllTenants) => Some(truth(caller.flags.all_projects)),
        Value::Attribute(attribute) => attribute.of(target),
    }
}
