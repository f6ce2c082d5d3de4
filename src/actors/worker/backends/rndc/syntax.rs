//! Parser for named.conf syntax: words, quoted strings, braces, semicolons, and C, C++ and shell comments.
//!
//! Invariant: malformed text never panics. The error gives the line number but quotes no input, which may contain
//! secrets.

use std::collections::HashMap;

use thiserror::Error;

/// An unterminated string, comment or statement, or unbalanced braces.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("malformed near line {line}")]
pub struct SyntaxError {
    /// Line at which parsing stopped, starting at 1.
    pub line: usize,
}

pub(crate) fn parse(text: &str) -> Result<Vec<Statement>, SyntaxError> {
    statements(&tokens(text)?)
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Token {
    kind: Kind,
    line: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Kind {
    Word(String),
    Open,
    Close,
    End,
}

fn tokens(text: &str) -> Result<Vec<Token>, SyntaxError> {
    let mut tokens = Vec::new();
    let (mut rest, mut line) = (text, 1);
    loop {
        let before = rest;
        rest = rest.trim_start();
        line += lines(before, rest);
        let (start, malformed) = (rest, SyntaxError { line });
        let Some(first) = rest.chars().next() else { return Ok(tokens) };
        if first == '#' || rest.starts_with("//") {
            rest = rest.split_once('\n').map_or("", |(_, after)| after);
        } else if let Some(comment) = rest.strip_prefix("/*") {
            (_, rest) = comment.split_once("*/").ok_or(malformed)?;
        } else if let Some(quoted) = rest.strip_prefix('"') {
            let (word, after) = quoted.split_once('"').ok_or(malformed)?;
            tokens.push(Token { kind: Kind::Word(word.to_owned()), line });
            rest = after;
        } else if let Some(kind) = punctuation(first) {
            tokens.push(Token { kind, line });
            rest = rest.get(1..).unwrap_or_default();
        } else {
            let end = rest
                .find(|c: char| c.is_whitespace() || c == '"' || c == '#' || punctuation(c).is_some())
                .unwrap_or(rest.len());
            let (word, after) = rest.split_at(end);
            tokens.push(Token { kind: Kind::Word(word.to_owned()), line });
            rest = after;
        }
        line += lines(start, rest);
    }
}

/// Counts the newlines in `text` before its suffix `rest`.
fn lines(text: &str, rest: &str) -> usize {
    let passed = text.len().saturating_sub(rest.len());
    text.bytes().take(passed).filter(|byte| *byte == b'\n').count()
}

fn punctuation(c: char) -> Option<Kind> {
    match c {
        '{' => Some(Kind::Open),
        '}' => Some(Kind::Close),
        ';' => Some(Kind::End),
        _ => None,
    }
}

/// A semicolon-terminated statement with an optional block in braces.
#[derive(Debug, Default)]
pub(crate) struct Statement {
    /// The words outside the block.
    pub(crate) words: Vec<String>,
    block: Vec<Token>,
}

impl Statement {
    pub(crate) fn inner(&self) -> Result<Vec<Self>, SyntaxError> {
        statements(&self.block)
    }

    /// Maps the first word of each statement in the block to its second word.
    pub(crate) fn settings(&self) -> Result<HashMap<String, String>, SyntaxError> {
        let pairs = self.inner()?.into_iter().filter_map(|statement| {
            let mut words = statement.words.into_iter();
            Some((words.next()?, words.next()?))
        });
        Ok(pairs.collect())
    }
}

fn statements(tokens: &[Token]) -> Result<Vec<Statement>, SyntaxError> {
    let mut statements = Vec::new();
    let mut current = Statement::default();
    let mut depth = 0_usize;
    for token in tokens {
        match &token.kind {
            Kind::Close if depth == 0 => return Err(SyntaxError { line: token.line }),
            Kind::Open if depth == 0 => depth = 1,
            Kind::Close if depth == 1 => depth = 0,
            Kind::End if depth == 0 => statements.push(std::mem::take(&mut current)),
            Kind::Word(word) if depth == 0 => current.words.push(word.clone()),
            inner => {
                match inner {
                    Kind::Open => depth += 1,
                    Kind::Close => depth -= 1,
                    _ => {}
                }
                current.block.push(token.clone());
            }
        }
    }
    if depth == 0 && current.words.is_empty() {
        Ok(statements)
    } else {
        Err(SyntaxError { line: tokens.last().map_or(1, |token| token.line) })
    }
}
