//! Generates the OpenAPI 3.1 document from the route table.
//!
//! The output is deterministic, and every response body has a schema.

use std::collections::{BTreeMap, BTreeSet};

use schemars::generate::{Contract, SchemaSettings};
use schemars::{Schema, SchemaGenerator};
use serde_json::{Map, Value, json};

use super::example::Example;
use super::names::{self, Components, pascal_case, reference};
use super::operation::{Body, BodySchema, Content, Count, DocumentedResponse, Operation};
use super::parameters::{Parameter, in_path};
use super::schemas;
use crate::http::extract::fields::Spec;
use crate::http::routes::Routes;

const SCHEMAS: &str = "/components/schemas";
/// Error statuses that the pipeline can return for any request.
const PIPELINE_ERRORS: [u16; 8] = [401, 403, 406, 413, 429, 500, 503, 504];

/// The configuration that affects the document.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DocOptions {
    /// Token authentication is enabled.
    pub(crate) by_token: bool,
}

struct Builder {
    generator: SchemaGenerator,
    components: Components,
    parameters: BTreeMap<&'static str, Value>,
    doc_options: DocOptions,
}

/// Builds the document without `servers`, which depends on the request.
pub(super) fn document(tables: &[Routes], doc_options: DocOptions) -> Value {
    let settings = SchemaSettings::draft2020_12().with(|settings| {
        settings.contract = Contract::Serialize;
        settings.definitions_path = SCHEMAS.into();
        settings.meta_schema = None;
    });
    let mut builder = Builder {
        generator: settings.into_generator(),
        components: Components::default(),
        parameters: BTreeMap::new(),
        doc_options,
    };
    let mut paths: BTreeMap<String, Map<String, Value>> = BTreeMap::new();
    let examples = Example::all();
    for (method, path, operation) in tables.iter().flat_map(Routes::operations) {
        let example = examples.iter().find(|example| example.operation == operation.id);
        let mut described = builder.operation(&path, operation);
        if let Some(example) = example {
            example.add_to(&mut described);
        }
        paths.entry(path).or_default().insert(method.as_str().to_ascii_lowercase(), described);
    }
    builder.finish(&paths)
}

impl Builder {
    fn operation(&mut self, path: &str, operation: Operation) -> Value {
        let in_pipeline = path.starts_with("/v2/") || path.starts_with("/admin");
        let tag = names::tag(path);
        let Operation { id, summary, mut parameters, body, answers, failures, .. } = operation;
        let mut listed: Vec<Value> = in_path(path).collect();
        // Generators rename both parameters if a filter has the name of one in the path.
        parameters
            .retain(|one| !matches!(one, Parameter::Filter(name) if path.contains(&format!("{{{name}}}"))));
        let mut failed: BTreeSet<u16> = failures.into_iter().collect();
        if in_pipeline {
            failed.extend(PIPELINE_ERRORS);
            if !listed.is_empty() {
                failed.extend([400, 404]);
            }
            parameters.extend([Parameter::AllProjects, Parameter::Sudo]);
            if !self.doc_options.by_token {
                parameters.extend([
                    Parameter::Claim("X-Auth-User-ID", "User"),
                    Parameter::Claim("X-Auth-Project-ID", "Project"),
                    Parameter::Claim("X-Roles", "Roles"),
                ]);
            }
        }
        listed.extend(parameters.iter().map(|parameter| self.parameter(&id, parameter)));
        let mut responses = Map::new();
        for answer in answers {
            responses.insert(answer.status.to_string(), self.answer(&id, answer, in_pipeline));
        }
        for status in failed {
            let status = status.to_string();
            responses
                .entry(status.clone())
                .or_insert_with(|| json!({"$ref": format!("#/components/responses/E{status}")}));
        }
        let mut described = json!({
            "operationId": id, "summary": summary, "tags": [tag], "parameters": listed, "responses": responses,
        });
        if let (Some(body), Value::Object(described)) = (body, &mut described) {
            described.insert("requestBody".to_owned(), self.body(&id, body));
        }
        if let (false, Value::Object(described)) = (in_pipeline, &mut described) {
            described.insert("security".to_owned(), json!([]));
        }
        described
    }

    fn parameter(&mut self, operation: &str, parameter: &Parameter) -> Value {
        let mut described = parameter.describe();
        let key = described.get("name").and_then(Value::as_str).unwrap_or_default();
        let own_name = pascal_case(&format!("{}_{key}", operation.trim_start_matches("list")));
        if let Some(schema) = described.get_mut("schema") {
            self.components.extract(parameter.shared().unwrap_or(&own_name), schema);
        }
        let Some(name) = parameter.shared() else { return described };
        self.parameters.insert(name, described);
        json!({"$ref": format!("#/components/parameters/{name}")})
    }

    fn answer(&mut self, operation: &str, answer: DocumentedResponse, in_pipeline: bool) -> Value {
        let description = match answer.status {
            200 => "Success.",
            201 => "Created.",
            202 => "Accepted for asynchronous processing.",
            204 => "Success, with no response body.",
            301 => "Moved permanently.",
            302 => "A browser is sent to the web console.",
            304 => "Not modified.",
            _ => "The health check failed.",
        };
        let mut described = Map::from_iter([("description".to_owned(), json!(description))]);
        let mut headers = Map::new();
        if in_pipeline {
            let request = json!({"$ref": "#/components/headers/RequestId"});
            headers.insert("X-Openstack-Request-Id".to_owned(), request);
        }
        if answer.located {
            headers.insert("Location".to_owned(), json!({"$ref": "#/components/headers/Location"}));
        }
        if !headers.is_empty() {
            described.insert("headers".to_owned(), Value::Object(headers));
        }
        let content: Map<String, Value> = answer
            .content
            .into_iter()
            .map(|(media, content)| (media.to_owned(), self.content(operation, &content)))
            .collect();
        if !content.is_empty() {
            described.insert("content".to_owned(), Value::Object(content));
        }
        Value::Object(described)
    }

    fn content(&mut self, operation: &str, content: &Content) -> Value {
        let schema = match content {
            Content::Text => json!({"type": "string"}),
            Content::Of(make) => make(&mut self.generator).to_value(),
            Content::List { collection, item, count } => {
                let item = item(&mut self.generator).to_value();
                list(collection, &item, *count)
            }
        };
        self.media(&format!("{}Result", pascal_case(operation)), schema)
    }

    fn body(&mut self, operation: &str, body: Body) -> Value {
        let mut content = Map::new();
        for (media, sent) in body.content {
            let schema = match sent {
                BodySchema::Text => json!({"type": "string"}),
                BodySchema::Of(make) => make(&mut self.generator).to_value(),
                BodySchema::Members { of, fields } => {
                    let response = of(&mut self.generator);
                    object(&fields, |spec| {
                        self.own_schema(spec)
                            .or_else(|| Some(with_limits(self.property(&response, spec.name)?, spec)))
                    })
                }
                BodySchema::Named { name, description, fields } => self.component(name, description, &fields),
            };
            content.insert(media.to_owned(), self.media(&names::of_body(operation), schema));
        }
        json!({"required": body.required, "content": content})
    }

    /// Builds a media type object. The schema gets `name` unless it has one.
    fn media(&mut self, name: &str, mut schema: Value) -> Value {
        self.components.extract(name, &mut schema);
        json!({"schema": schema})
    }

    /// Returns a property of the component that `reference` refers to.
    fn property(&mut self, reference: &Schema, name: &str) -> Option<&mut Value> {
        let component = reference.get("$ref")?.as_str()?.rsplit('/').next()?;
        self.generator.definitions_mut().get_mut(component)?.get_mut("properties")?.get_mut(name)
    }

    /// The schema that a field declares itself.
    fn own_schema(&mut self, spec: &Spec) -> Option<Value> {
        let (make, description) = spec.schema?;
        let mut schema = make(&mut self.generator).to_value();
        describe(&mut schema, description);
        Some(with_limits(&mut schema, spec))
    }

    /// Registers a component made of `fields` and returns the reference to it.
    fn component(&mut self, name: &str, description: &str, fields: &[Spec]) -> Value {
        let mut schema = object(fields, |spec| self.own_schema(spec));
        describe(&mut schema, description);
        self.generator.definitions_mut().insert(name.to_owned(), schema);
        reference(name)
    }

    fn finish(mut self, paths: &BTreeMap<String, Map<String, Value>>) -> Value {
        let mut definitions = self.generator.take_definitions(true);
        definitions.extend(schemas::errors().map(|(name, schema)| (name.to_owned(), schema)));
        let mut components = json!({
            "schemas": self.components.finish(definitions),
            "parameters": self.parameters,
            "responses": failures(),
            "headers": {
                "RequestId": {
                    "description": "The request ID, also shown in error bodies and in the service log.",
                    "schema": {"type": "string"},
                },
                "Location": {
                    "description": "The URL of the resource.",
                    "schema": {"type": "string", "format": "uri"},
                },
            },
        });
        let mut document = json!({
            "openapi": "3.1.0",
            "info": {
                "title": "Ordain",
                "summary": "DNS as a service, compatible with the OpenStack Designate API v2.",
                "description": DESCRIPTION,
                "version": env!("CARGO_PKG_VERSION"),
                "license": {"name": "Apache 2.0", "identifier": "Apache-2.0"},
            },
            "paths": paths,
        });
        if self.doc_options.by_token {
            let token = json!({"Token": {"type": "apiKey", "in": "header", "name": "X-Auth-Token"}});
            if let Value::Object(components) = &mut components {
                components.insert("securitySchemes".to_owned(), token);
            }
        }
        if let Value::Object(document) = &mut document {
            document.insert("components".to_owned(), components);
            if self.doc_options.by_token {
                document.insert("security".to_owned(), json!([{"Token": []}]));
            }
        }
        document
    }
}

const DESCRIPTION: &str = "Every response under /v2 and /admin has an X-Openstack-Request-Id header. Request \
schemas show the canonical types. As in Designate, other scalar types are converted where that \
is possible (\"300\" becomes 300), and a read-only field is accepted if it has its current value.";

/// Builds the schema of a request body from the fields for which `property` returns a schema.
fn object(fields: &[Spec], mut property: impl FnMut(&Spec) -> Option<Value>) -> Value {
    let properties: Map<String, Value> =
        fields.iter().filter_map(|spec| Some((spec.name.to_owned(), property(spec)?))).collect();
    let required: Vec<&str> = fields.iter().filter(|spec| spec.required).map(|spec| spec.name).collect();
    let mut schema = json!({"type": "object", "properties": properties, "additionalProperties": false});
    extend(&mut schema, "required", (!required.is_empty()).then(|| json!(required)));
    schema
}

/// Adds a field's limits and example to its schema, and returns a copy.
fn with_limits(schema: &mut Value, spec: &Spec) -> Value {
    extend(schema, "maxLength", spec.max_length.map(Value::from));
    extend(schema, "minimum", spec.range.map(|(min, _)| min.into()));
    extend(schema, "maximum", spec.range.map(|(_, max)| max.into()));
    extend(schema, "examples", spec.example.map(|example| json!([example])));
    schema.clone()
}

fn describe(schema: &mut Value, description: &str) {
    extend(schema, "description", (!description.is_empty()).then(|| description.into()));
}

fn extend(schema: &mut Value, key: &str, value: Option<Value>) {
    if let (Value::Object(schema), Some(value)) = (schema, value) {
        schema.insert(key.to_owned(), value);
    }
}

/// The schema of a list, named after its item.
fn list(collection: &str, item: &Value, count: Count) -> Value {
    let links = schemas::link_properties(&["self", "next"]);
    let links = json!({"title": "PageLinks", "type": "object", "properties": links, "required": ["self"]});
    let mut properties = json!({collection: {"type": "array", "items": item}, "links": links});
    let mut required = vec![collection, "links"];
    if let Count::Always | Count::UnlessHidden = count {
        let title = if count == Count::Always { "PageMetadata" } else { "OptionalPageMetadata" };
        let total = json!({"total_count": {"type": "integer", "minimum": 0, "examples": [1]}});
        let mut metadata = json!({"title": title, "type": "object", "properties": total});
        extend(&mut metadata, "required", (count == Count::Always).then(|| json!(["total_count"])));
        extend(&mut properties, "metadata", Some(metadata));
        required.push("metadata");
    }
    let title = item.get("$ref").and_then(|to| Some(format!("{}List", to.as_str()?.rsplit('/').next()?)));
    json!({"title": title, "type": "object", "properties": properties, "required": required})
}

/// Builds the shared error responses, keyed by status.
fn failures() -> Map<String, Value> {
    let json = |name: &str| ("application/json".to_owned(), json!({"schema": reference(name)}));
    [
        (400, "The request is malformed, or invalid in the current state.", vec![json("Error")]),
        (401, "Authentication failed, or the caller has no project.", Vec::new()),
        (403, "Denied by policy.", vec![json("Error")]),
        (404, "The resource does not exist or is not visible to the caller.", vec![json("Error")]),
        (406, "No available media type matches the Accept header.", vec![json("NotAcceptable")]),
        (408, "Timed out reading the request body.", vec![json("Error")]),
        (409, "The request conflicts with an existing resource.", vec![json("Error")]),
        (412, "A precondition failed because the resource has changed.", vec![json("Error")]),
        (413, "The body is too large, or a quota is exceeded.", vec![json("Error")]),
        (415, "The request's media type is not supported.", vec![json("Error")]),
        (429, "The project exceeded its rate limit, or its queue of requests is full.", vec![json("Error")]),
        (500, "Internal server error.", vec![json("Error")]),
        (503, "A dependency is unavailable or overloaded.", vec![json("Error")]),
        (504, "A dependency timed out.", vec![json("Error")]),
    ]
    .into_iter()
    .map(|(status, description, content)| {
        let mut content = Map::from_iter(content);
        if status == 401 {
            let either = ["Unauthorized", "Error"].map(reference);
            content.insert("application/json".to_owned(), json!({"schema": {"anyOf": either}}));
        }
        (format!("E{status}"), json!({"description": description, "content": content}))
    })
    .collect()
}
