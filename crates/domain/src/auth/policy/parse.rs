//! Parses the rule language: `role:x`, `project_id:%(key)s`, `'LITERAL':%(key)s`, `True:%(key)s`, `None:%(key)s`,
//! `rule:name`, `@`, `!`, parentheses, and `not`, `and`, `or` in order of decreasing precedence.
//!
//! Invariants: recursion depth is bounded; attributes and references are resolved during parsing, so evaluation never
//! sees an unknown one. An empty expression always allows, as in `oslo.policy`. This syntax is strict; `super::oslo`
//! reads policy files with the same operators.

use super::question::Template;
use super::target::Attribute;

/// Maximum nesting depth of parentheses and `not`.
const MAX_DEPTH: usize = 64;

/// A compiled rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Check {
    Always,
    Never,
    /// A check that is not understood. It is neither true nor false, so its negation does not grant access either.
    Unclear,
    Role(Value),
    Equal(Subject, Value),
    /// An `http:` or `https:` check, decided by a policy server.
    Remote(Template),
    /// A reference to another rule, by index.
    Rule(usize),
    Not(Box<Self>),
    And(Vec<Self>),
    Or(Vec<Self>),
}

impl Check {
    /// Returns true if this expression contains a remote check. Does not follow references.
    pub(super) fn asks_others(&self) -> bool {
        match self {
            Self::Remote(_) => true,
            Self::Not(check) => check.asks_others(),
            Self::And(checks) | Self::Or(checks) => checks.iter().any(Self::asks_others),
            Self::Always | Self::Never | Self::Unclear | Self::Role(_) | Self::Equal(..) | Self::Rule(_) => {
                false
            }
        }
    }

    /// Returns true if this expression names the role, or leaves the choice of roles to the target or a policy server.
    /// Does not follow references.
    pub(super) fn may_depend_on_role(&self, role: &str) -> bool {
        match self {
            Self::Role(Value::Literal(named)) | Self::Equal(Subject::Roles, Value::Literal(named)) => {
                named.eq_ignore_ascii_case(role)
            }
            Self::Role(_) | Self::Equal(Subject::Roles, _) | Self::Remote(_) => true,
            Self::Not(check) => check.may_depend_on_role(role),
            Self::And(checks) | Self::Or(checks) => checks.iter().any(|check| check.may_depend_on_role(role)),
            Self::Always | Self::Never | Self::Unclear | Self::Equal(..) | Self::Rule(_) => false,
        }
    }

    /// Collects the rules this one refers to.
    pub(super) fn references(&self, into: &mut Vec<usize>) {
        match self {
            Self::Rule(at) => into.push(*at),
            Self::Not(check) => check.references(into),
            Self::And(checks) | Self::Or(checks) => checks.iter().for_each(|check| check.references(into)),
            Self::Always
            | Self::Never
            | Self::Unclear
            | Self::Role(_)
            | Self::Equal(..)
            | Self::Remote(_) => {}
        }
    }

    /// Makes the references to a rule unclear.
    pub(super) fn cut(&mut self, rule: usize) {
        match self {
            Self::Rule(at) if *at == rule => *self = Self::Unclear,
            Self::Not(check) => check.cut(rule),
            Self::And(checks) | Self::Or(checks) => checks.iter_mut().for_each(|check| check.cut(rule)),
            _ => {}
        }
    }
}

/// The left side of a comparison.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Subject {
    Literal(String),
    /// The caller's project.
    Project,
    /// The caller's user id.
    User,
    /// `True` if the caller has the role admin.
    IsAdmin,
    /// `all` if the caller's token is system-scoped.
    SystemScope,
    /// Any of the caller's roles, in the same case.
    Roles,
    /// The caller's all-projects flag.
    AllProjects,
    /// `None`: equal to an unset attribute.
    Nothing,
}

/// The right side of a comparison.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Value {
    Literal(String),
    Attribute(Attribute),
    /// Literals and attributes, concatenated.
    Joined(Vec<Self>),
}

/// A syntax error in a rule expression.
#[derive(Debug, Clone, thiserror::Error, PartialEq, Eq)]
#[error("{kind} near {near:?}")]
pub struct ParseError {
    pub kind: ParseErrorKind,
    /// The offending token, or an empty string at the end of the input.
    pub near: String,
}

#[derive(Debug, Clone, Copy, thiserror::Error, PartialEq, Eq)]
pub enum ParseErrorKind {
    /// A quote or a `%(` is never closed.
    #[error("unclosed quote or attribute")]
    Unclosed,
    /// A word or parenthesis is not valid at this position.
    #[error("misplaced word or parenthesis")]
    Misplaced,
    #[error("unexpected end")]
    UnexpectedEnd,
    /// Neither a check nor an operator.
    #[error("not a check")]
    NotACheck,
    /// The check type, left of the colon, is unknown.
    #[error("unknown kind of check")]
    UnknownKind,
    /// `%(key)s` names an attribute that targets do not have.
    #[error("unknown attribute")]
    UnknownAttribute,
    /// `rule:name` refers to an undefined rule.
    #[error("unknown rule")]
    UnknownRule,
    /// The nesting depth exceeds 64.
    #[error("nested too deeply")]
    TooDeep,
}

/// Compiles `text`. `resolve` maps a rule name to its index.
pub(super) fn parse(text: &str, resolve: &dyn Fn(&str) -> Option<usize>) -> Result<Check, ParseError> {
    let tokens = tokens(text)?;
    if tokens.is_empty() {
        return Ok(Check::Always);
    }
    expression(&tokens, &mut |text| check(text, resolve))
}

/// Combines tokens by the operators. `check` compiles a single check.
pub(super) fn expression(
    tokens: &[Token<'_>],
    check: &mut dyn FnMut(&str) -> Result<Check, ParseError>,
) -> Result<Check, ParseError> {
    let mut parser = Parser { tokens, check };
    let check = parser.parse_or(0)?;
    match parser.tokens.first() {
        None => Ok(check),
        Some(token) => Err(error(ParseErrorKind::Misplaced, token.text())),
    }
}

pub(super) fn error(kind: ParseErrorKind, near: &str) -> ParseError {
    ParseError { kind, near: near.to_owned() }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Token<'t> {
    Open,
    Close,
    And,
    Or,
    Not,
    Check(&'t str),
}

impl<'t> Token<'t> {
    pub(super) fn word(text: &'t str) -> Self {
        if text.eq_ignore_ascii_case("and") {
            Self::And
        } else if text.eq_ignore_ascii_case("or") {
            Self::Or
        } else if text.eq_ignore_ascii_case("not") {
            Self::Not
        } else {
            Self::Check(text)
        }
    }

    fn text(self) -> &'t str {
        match self {
            Self::Open => "(",
            Self::Close => ")",
            Self::And => "and",
            Self::Or => "or",
            Self::Not => "not",
            Self::Check(text) => text,
        }
    }
}

fn tokens(text: &str) -> Result<Vec<Token<'_>>, ParseError> {
    let mut tokens = Vec::new();
    let mut rest = text.trim_start();
    while let Some(first) = rest.chars().next() {
        let taken = match first {
            '(' => {
                tokens.push(Token::Open);
                1
            }
            ')' => {
                tokens.push(Token::Close);
                1
            }
            _ => {
                let (word, _) = rest.split_at(word_length(rest)?);
                tokens.push(Token::word(word));
                word.len()
            }
        };
        rest = rest.split_at(taken).1.trim_start();
    }
    Ok(tokens)
}

/// Returns the byte length of the leading word, which ends at whitespace or a parenthesis outside quotes and `%(…)`.
fn word_length(text: &str) -> Result<usize, ParseError> {
    let mut closing = None;
    let mut previous = ' ';
    for (at, c) in text.char_indices() {
        match closing {
            Some(end) if c == end => closing = None,
            Some(_) => {}
            None if c == '\'' || c == '"' => closing = Some(c),
            None if c == '(' && previous == '%' => closing = Some(')'),
            None if c.is_whitespace() || c == '(' || c == ')' => return Ok(at),
            None => {}
        }
        previous = c;
    }
    if closing.is_some() { Err(error(ParseErrorKind::Unclosed, text)) } else { Ok(text.len()) }
}

struct Parser<'t, 'c> {
    tokens: &'t [Token<'t>],
    check: &'c mut dyn FnMut(&str) -> Result<Check, ParseError>,
}

impl<'t> Parser<'t, '_> {
    fn take(&mut self) -> Option<Token<'t>> {
        let (first, rest) = self.tokens.split_first()?;
        self.tokens = rest;
        Some(*first)
    }

    fn take_if(&mut self, token: Token<'_>) -> bool {
        let found = self.tokens.first() == Some(&token);
        if found {
            self.take();
        }
        found
    }

    fn parse_or(&mut self, depth: usize) -> Result<Check, ParseError> {
        let first = self.parse_and(depth)?;
        let mut alternatives = vec![first];
        while self.take_if(Token::Or) {
            alternatives.push(self.parse_and(depth)?);
        }
        Ok(single_or(alternatives, Check::Or))
    }

    fn parse_and(&mut self, depth: usize) -> Result<Check, ParseError> {
        let first = self.parse_operand(depth)?;
        let mut terms = vec![first];
        while self.take_if(Token::And) {
            terms.push(self.parse_operand(depth)?);
        }
        Ok(single_or(terms, Check::And))
    }

    fn parse_operand(&mut self, depth: usize) -> Result<Check, ParseError> {
        if depth > MAX_DEPTH {
            return Err(error(ParseErrorKind::TooDeep, self.tokens.first().map_or("", |token| token.text())));
        }
        match self.take() {
            Some(Token::Not) => Ok(Check::Not(Box::new(self.parse_operand(depth + 1)?))),
            Some(Token::Open) => {
                let inner = self.parse_or(depth + 1)?;
                match self.take() {
                    Some(Token::Close) => Ok(inner),
                    Some(token) => Err(error(ParseErrorKind::Misplaced, token.text())),
                    None => Err(error(ParseErrorKind::UnexpectedEnd, "")),
                }
            }
            Some(Token::Check(text)) => (self.check)(text),
            Some(token) => Err(error(ParseErrorKind::Misplaced, token.text())),
            None => Err(error(ParseErrorKind::UnexpectedEnd, "")),
        }
    }
}

fn single_or(mut checks: Vec<Check>, many: fn(Vec<Check>) -> Check) -> Check {
    match checks.pop() {
        Some(only) if checks.is_empty() => only,
        Some(last) => {
            checks.push(last);
            many(checks)
        }
        None => Check::Never,
    }
}

fn check(text: &str, resolve: &dyn Fn(&str) -> Option<usize>) -> Result<Check, ParseError> {
    match text {
        "@" => return Ok(Check::Always),
        "!" => return Ok(Check::Never),
        _ => {}
    }
    let (kind, expected) = split_at_colon(text).ok_or_else(|| error(ParseErrorKind::NotACheck, text))?;
    Ok(match kind {
        "rule" => Check::Rule(resolve(expected).ok_or_else(|| error(ParseErrorKind::UnknownRule, expected))?),
        "role" => Check::Role(value(expected)?),
        "http" | "https" => Check::Remote(Template::parse(kind, expected)?),
        "project_id" | "tenant_id" | "tenant" => Check::Equal(Subject::Project, value(expected)?),
        "user_id" | "user" => Check::Equal(Subject::User, value(expected)?),
        "system_scope" => Check::Equal(Subject::SystemScope, value(expected)?),
        "is_admin" => Check::Equal(Subject::IsAdmin, value(expected)?),
        "None" => Check::Equal(Subject::Nothing, value(expected)?),
        "True" | "False" => Check::Equal(Subject::Literal(kind.to_owned()), value(expected)?),
        _ => {
            let literal = unquoted(kind).ok_or_else(|| error(ParseErrorKind::UnknownKind, kind))?;
            Check::Equal(Subject::Literal(literal.to_owned()), value(expected)?)
        }
    })
}

/// Splits at the first colon outside quotes.
fn split_at_colon(text: &str) -> Option<(&str, &str)> {
    let mut closing = None;
    for (at, c) in text.char_indices() {
        match closing {
            Some(end) if c == end => closing = None,
            Some(_) => {}
            None if c == '\'' || c == '"' => closing = Some(c),
            None if c == ':' => return Some((text.get(..at)?, text.get(at + 1..)?)),
            None => {}
        }
    }
    None
}

pub(super) fn unquoted(text: &str) -> Option<&str> {
    ['\'', '"'].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote))
}

fn value(text: &str) -> Result<Value, ParseError> {
    let Some(key) = text.strip_prefix("%(") else {
        return if text.is_empty() || text.contains('%') {
            Err(error(ParseErrorKind::NotACheck, text))
        } else {
            Ok(Value::Literal(unquoted(text).unwrap_or(text).to_owned()))
        };
    };
    let key = key.strip_suffix(")s").ok_or_else(|| error(ParseErrorKind::NotACheck, text))?;
    Attribute::from_name(key)
        .map(Value::Attribute)
        .ok_or_else(|| error(ParseErrorKind::UnknownAttribute, key))
}
