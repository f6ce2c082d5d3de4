//! Name templates in Designate's syntax, such as `%(hostname)s.%(zone)s`.
//!
//! Invariants: a rendered name lies inside the zone. A field's value is never expanded again, and cannot produce a
//! wildcard, an escape or the zone's apex.

use std::fmt;
use std::str::FromStr;

use thiserror::Error;

use crate::dns::hostname::{MAX_TEXT, parse_host};
use crate::dns::idna::to_ascii;
use crate::dns::name::Name;

/// Maximum characters of a field's value that an error quotes.
const MAX_QUOTED: usize = 80;

/// A template for record names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Template {
    text: String,
    parts: Vec<Part>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Part {
    Literal(String),
    Field(String),
    Zone,
}

/// A template is malformed, or yields no usable name for an event.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("template {template:?}: {problem}")]
pub struct TemplateError {
    template: String,
    problem: String,
}

impl FromStr for Template {
    type Err = TemplateError;

    fn from_str(text: &str) -> Result<Self, TemplateError> {
        let invalid = |problem: &str| TemplateError { template: text.into(), problem: problem.into() };
        let (mut parts, mut rest) = (Vec::new(), text);
        while !rest.is_empty() {
            let (literal, tail) = rest.split_at(rest.find('%').unwrap_or(rest.len()));
            if !literal.is_empty() {
                parts.push(Part::Literal(literal.to_owned()));
                rest = tail;
                continue;
            }
            let field = tail.strip_prefix("%(").and_then(|tail| tail.split_once(')'));
            let field = field.and_then(|(name, tail)| Some((name, tail.strip_prefix(['s', 'd'])?)));
            let (name, tail) = field
                .filter(|(name, _)| !name.is_empty())
                .ok_or_else(|| invalid("a field is written %(name)s"))?;
            parts.push(if name == "zone" { Part::Zone } else { Part::Field(name.to_owned()) });
            rest = tail;
        }
        let template = Self { text: text.to_owned(), parts };
        if !text.ends_with('.') && template.parts.last() != Some(&Part::Zone) {
            return Err(invalid("must end with %(zone)s"));
        }
        template.name("example.", |_| Some(String::from("x")))?;
        Ok(template)
    }
}

impl fmt::Display for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Template {
    /// Builds a name in `zone`. `field` returns the value of a field. Names are lowercased and converted to IDNA.
    ///
    /// # Errors
    /// If a field is missing, or the result is not a host name inside `zone`.
    pub fn render(&self, zone: &Name, field: impl Fn(&str) -> Option<String>) -> Result<Name, TemplateError> {
        let name = self.name(zone.as_str(), field)?;
        let has_fields = self.parts.iter().any(|part| matches!(part, Part::Field(_)));
        if name.is_below(zone) || (name == *zone && !has_fields) {
            return Ok(name);
        }
        Err(self.error(format!("{} is not below the zone {}", name.as_str(), zone.as_str())))
    }

    fn name(&self, zone: &str, field: impl Fn(&str) -> Option<String>) -> Result<Name, TemplateError> {
        let mut text = String::new();
        for part in &self.parts {
            match part {
                Part::Literal(literal) => text.push_str(literal),
                Part::Zone => text.push_str(zone),
                Part::Field(name) => {
                    let value = field(name)
                        .ok_or_else(|| self.error(format!("the field {name} is missing or null")))?;
                    let is_allowed =
                        |c: char| !c.is_ascii() || c.is_ascii_alphanumeric() || "-_.".contains(c);
                    if value.len() > MAX_TEXT || !value.chars().all(is_allowed) {
                        let value: String = value.chars().take(MAX_QUOTED).collect();
                        return Err(self.error(format!("{name} = {value:?} cannot be part of a host name")));
                    }
                    text.push_str(&value);
                }
            }
        }
        let text = text.to_lowercase();
        let ascii = match text.is_ascii() {
            true => text,
            false => {
                to_ascii(&text).map_err(|why| self.error(format!("{text:?} has no IDNA form: {why}")))?
            }
        };
        parse_host(&ascii, "name").map_err(|error| self.error(error.to_string()))
    }

    fn error(&self, problem: String) -> TemplateError {
        TemplateError { template: self.text.clone(), problem }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn render(template: &str, value: &str) -> Result<String, String> {
        let (template, zone) = (template.parse::<Template>().unwrap(), "vm.example.".parse().unwrap());
        let name = template.render(&zone, |name| (name != "absent").then(|| value.to_owned()));
        name.map(|name| name.as_str().to_owned()).map_err(|error| error.to_string())
    }

    #[test]
    fn fields_become_labels() {
        assert_eq!(render("%(a)s-%(b)d.%(zone)s", "Web").unwrap(), "web-web.vm.example.");
        assert_eq!(render("%(a)s.vm.example.", "cmp.rack").unwrap(), "cmp.rack.vm.example.");
        assert_eq!(render("*.%(a)s.%(zone)s", "web").unwrap(), "*.web.vm.example.");
        assert_eq!(render("%(a)s.%(zone)s", "Bücher").unwrap(), "xn--bcher-kva.vm.example.");
        assert_eq!(render("%(zone)s", "").unwrap(), "vm.example.");
    }

    #[test]
    fn a_field_cannot_leave_the_zone_or_add_syntax() {
        for value in ["", "*", "a.", "other.example.", "a b", "a\\046", "%(zone)s", "a\n", "\u{ff0a}", "-a"] {
            assert!(render("%(a)s.%(zone)s", value).is_err(), "{value:?}");
        }
        for (template, value) in [("%(a)s%(zone)s", "x"), ("%(a)s%(zone)s", ""), ("%(a)s.", "a.example")] {
            assert!(render(template, value).unwrap_err().contains("is not below the zone"), "{template}");
        }
        assert!(render("%(absent)s.%(zone)s", "").unwrap_err().contains("the field absent is missing"));
    }

    #[test]
    fn malformed_templates_are_rejected() {
        for text in
            ["", "%(a)s", "%(a).%(zone)s", "%s.%(zone)s", "%()s.%(zone)s", "a b.%(zone)s", "%(zone)s."]
        {
            assert!(text.parse::<Template>().is_err(), "{text:?}");
        }
    }
}
