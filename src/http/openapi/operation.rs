//! Builder for the OpenAPI description of one operation.
//!
//! Schemas are derived from the response types and field sets that the handlers use. The pipeline's error statuses are
//! added to every operation behind it.

use schemars::{JsonSchema, Schema, SchemaGenerator};

use super::parameters::Parameter;
use crate::http::extract::fields::{Access, SchemaFn, Spec};

pub(crate) struct Operation {
    pub(super) id: String,
    pub(super) summary: String,
    pub(super) parameters: Vec<Parameter>,
    pub(super) body: Option<Body>,
    pub(super) answers: Vec<DocumentedResponse>,
    pub(super) failures: Vec<u16>,
    /// Whether a token with rules may call it.
    pub(crate) is_within_rules: bool,
}

/// One documented response.
pub(super) struct DocumentedResponse {
    pub(super) status: u16,
    pub(super) located: bool,
    pub(super) content: Vec<(&'static str, Content)>,
}

/// The schema of a response body.
pub(super) enum Content {
    /// The schema of a Rust type.
    Of(SchemaFn),
    List {
        collection: &'static str,
        item: SchemaFn,
        count: Count,
    },
    Text,
}

/// Whether a list response includes `total_count`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Count {
    Never,
    Always,
    /// Included unless the client hides counts.
    UnlessHidden,
    /// The list has neither a count nor pagination.
    Unpaged,
}

/// A request body.
pub(crate) struct Body {
    pub(super) content: Vec<(&'static str, BodySchema)>,
    pub(super) required: bool,
}

/// The schema of a request body for one media type.
pub(super) enum BodySchema {
    /// These fields of the response `of`. Their limits are added to the response's schema too.
    Members {
        of: SchemaFn,
        fields: Vec<Spec>,
    },
    /// A component made of the fields that have their own schema.
    Named {
        name: &'static str,
        description: &'static str,
        fields: Vec<Spec>,
    },
    /// The schema of a Rust type.
    Of(SchemaFn),
    Text,
}

fn make<T: JsonSchema>(generator: &mut SchemaGenerator) -> Schema {
    generator.subschema_for::<T>()
}

impl Operation {
    pub(crate) fn new(id: &str, summary: &str) -> Self {
        Self {
            id: id.to_owned(),
            summary: summary.to_owned(),
            parameters: Vec::new(),
            body: None,
            answers: Vec::new(),
            failures: Vec::new(),
            is_within_rules: false,
        }
    }

    /// Opens the operation to tokens with rules. Central must allow them its messages too.
    pub(crate) const fn within_rules(mut self) -> Self {
        self.is_within_rules = true;
        self
    }

    /// Adds a JSON response of type `T`.
    pub(crate) fn answers<T: JsonSchema>(self, status: u16) -> Self {
        self.answer(status, vec![("application/json", Content::Of(make::<T>))])
    }

    /// Adds a response without a body.
    pub(crate) fn done(self, status: u16) -> Self {
        self.answer(status, Vec::new())
    }

    /// Adds a text response.
    pub(crate) fn text(self, status: u16, media: &'static str) -> Self {
        self.add(status, media, Content::Text)
    }

    /// Adds a list response and its pagination parameters.
    pub(crate) fn lists<T: JsonSchema>(self, collection: &'static str, count: Count) -> Self {
        let content = Content::List { collection, item: make::<T>, count };
        let mut list = self.answer(200, vec![("application/json", content)]);
        if count != Count::Unpaged {
            list.parameters.extend([Parameter::Limit, Parameter::Marker, Parameter::SortDirection]);
            list.failures.push(400);
        }
        if count == Count::UnlessHidden {
            list.parameters.push(Parameter::HideCounts);
        }
        list
    }

    /// Uses a numeric marker instead of a UUID.
    pub(crate) fn numbered(mut self) -> Self {
        self.parameters.retain(|parameter| *parameter != Parameter::Marker);
        self.with(Parameter::Number)
    }

    /// Adds a `Location` header to the most recently added response.
    pub(crate) fn located(mut self) -> Self {
        if let Some(answer) = self.answers.last_mut() {
            answer.located = true;
        }
        self
    }

    /// Adds the `sort_key` parameter.
    pub(crate) fn sorted<K>(mut self, keys: &[(&'static str, K)]) -> Self {
        self.parameters.push(Parameter::SortKey(keys.iter().map(|(name, _)| *name).collect()));
        self
    }

    /// Adds one filter parameter per name.
    pub(crate) fn filtered(mut self, names: &[&'static str]) -> Self {
        self.parameters.extend(names.iter().map(|name| Parameter::Filter(name)));
        self
    }

    /// Adds a request body and the errors that reading it can cause.
    pub(crate) fn takes(mut self, body: Body) -> Self {
        self.failures.extend([400, 408, 413, 415]);
        self.body = Some(body);
        self
    }

    /// Adds a header or query parameter.
    pub(crate) fn with(mut self, parameter: Parameter) -> Self {
        self.parameters.push(parameter);
        self
    }

    /// Adds error statuses.
    pub(crate) fn fails(mut self, statuses: &[u16]) -> Self {
        self.failures.extend(statuses);
        self
    }

    /// Adds a JSON representation of type `T` to the response with this status.
    pub(crate) fn or<T: JsonSchema>(self, status: u16) -> Self {
        self.add(status, "application/json", Content::Of(make::<T>))
    }

    fn add(mut self, status: u16, media: &'static str, content: Content) -> Self {
        match self.answers.iter_mut().find(|answer| answer.status == status) {
            Some(answer) => {
                answer.content.push((media, content));
                self
            }
            None => self.answer(status, vec![(media, content)]),
        }
    }

    fn answer(mut self, status: u16, content: Vec<(&'static str, Content)>) -> Self {
        self.answers.push(DocumentedResponse { status, located: false, content });
        self
    }
}

impl Body {
    /// A create body: the writable and immutable fields, with their schemas taken from the response `V`.
    pub(crate) fn create<V: JsonSchema>(fields: Vec<Spec>) -> Self {
        Self::members(make::<V>, fields, true)
    }

    /// An update body: the writable fields only, none of them required.
    pub(crate) fn changes<V: JsonSchema>(fields: Vec<Spec>) -> Self {
        Self::members(make::<V>, fields, false)
    }

    /// A body whose fields have their own schemas, as a component called `name`.
    pub(crate) fn named(name: &'static str, description: &'static str, fields: Vec<Spec>) -> Self {
        Self::json(BodySchema::Named { name, description, fields })
    }

    fn members(of: SchemaFn, mut fields: Vec<Spec>, is_new: bool) -> Self {
        fields.retain(|spec| spec.access == Access::Write || (is_new && spec.access == Access::Immutable));
        fields.iter_mut().for_each(|spec| spec.required &= is_new);
        Self::json(BodySchema::Members { of, fields })
    }

    /// A JSON body of type `T`.
    pub(crate) fn of<T: JsonSchema>() -> Self {
        Self::json(BodySchema::Of(make::<T>))
    }

    /// Also accepts a text body of this media type.
    pub(crate) fn or_text(mut self, media: &'static str) -> Self {
        self.content.push((media, BodySchema::Text));
        self
    }

    pub(crate) const fn optional(mut self) -> Self {
        self.required = false;
        self
    }

    fn json(sent: BodySchema) -> Self {
        Self { content: vec![("application/json", sent)], required: true }
    }
}
