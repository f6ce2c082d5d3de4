//! OpenAPI descriptions of path, query and header parameters.

use serde_json::{Value, json};

/// A query or header parameter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Parameter {
    Limit,
    Marker,
    /// A numeric pagination marker.
    Number,
    /// A filter with its own name and description.
    Condition(&'static str, &'static str),
    /// A query parameter that must be given, with its name and description.
    Required(&'static str, &'static str),
    /// The optional members that a response can have.
    Include(&'static [&'static str]),
    SortKey(Vec<&'static str>),
    SortDirection,
    /// A wildcard filter on the named field.
    Filter(&'static str),
    Force,
    HardDelete,
    DeleteShares,
    EditManagedRecords,
    HideCounts,
    Sudo,
    AllProjects,
    Detail,
    /// A no-auth identity header: header name and component name.
    Claim(&'static str, &'static str),
}

impl Parameter {
    /// Returns the name under `components/parameters`, if the definition is the same for all operations.
    pub(super) const fn shared(&self) -> Option<&'static str> {
        Some(match self {
            Self::Limit => "Limit",
            Self::Marker => "Marker",
            Self::SortDirection => "SortDirection",
            Self::Force => "Force",
            Self::HardDelete => "HardDelete",
            Self::DeleteShares => "DeleteShares",
            Self::EditManagedRecords => "EditManagedRecords",
            Self::HideCounts => "HideCounts",
            Self::Sudo => "SudoProject",
            Self::AllProjects => "AllProjects",
            Self::Claim(_, name) => name,
            Self::SortKey(_)
            | Self::Include(_)
            | Self::Filter(_)
            | Self::Number
            | Self::Condition(..)
            | Self::Required(..)
            | Self::Detail => {
                return None;
            }
        })
    }

    /// Returns the OpenAPI parameter object.
    pub(super) fn describe(&self) -> Value {
        let flag = |name, description| header(name, description, json!({"type": "boolean"}));
        match self {
            Self::Limit => query(
                "limit",
                "Maximum number of items per page. `max` selects the configured maximum.",
                json!({"anyOf": [{"type": "integer", "minimum": 1}, {"const": "max"}]}),
            ),
            Self::Marker => query(
                "marker",
                "The ID of the last item on the previous page.",
                json!({"type": "string", "format": "uuid"}),
            ),
            Self::Number => query(
                "marker",
                "The number of the last item on the previous page.",
                json!({"type": "integer", "minimum": 0}),
            ),
            Self::Condition(name, description) => query(name, description, json!({"type": "string"})),
            Self::Required(name, description) => json!({
                "name": name, "in": "query", "description": description, "required": true, "schema": {"type": "string"},
            }),
            Self::Include(members) => {
                query("include", "Adds this member to each item.", json!({"type": "string", "enum": members}))
            }
            Self::SortKey(keys) => query(
                "sort_key",
                "The field to sort by (default: created_at). Ties are sorted by ID.",
                json!({"type": "string", "enum": keys}),
            ),
            Self::SortDirection => query(
                "sort_dir",
                "The sort direction.",
                json!({"type": "string", "enum": ["asc", "desc"], "default": "asc"}),
            ),
            Self::Filter(name) => query(
                name,
                "Filters by this field. `*` matches any characters and may occur up to 64 times.",
                json!({"type": "string"}),
            ),
            Self::Force => query(
                "force",
                "Goes on even if the zone would then lack the key that its parent's DS records name.",
                json!({"type": "boolean", "default": false}),
            ),
            Self::HardDelete => {
                flag("X-Designate-Hard-Delete", "Also deletes the zone's files on the name servers.")
            }
            Self::DeleteShares => flag("X-Designate-Delete-Shares", "Deletes the zone even if it is shared."),
            Self::EditManagedRecords => {
                flag("X-Designate-Edit-Managed-Records", "Allows changes to managed records.")
            }
            Self::HideCounts => flag("OpenStack-DNS-Hide-Counts", "Omits total_count from the response."),
            Self::Sudo => header(
                "X-Auth-Sudo-Project-ID",
                "Acts as this project, if policy allows. X-Auth-Sudo-Tenant-ID is an alias.",
                json!({"type": "string"}),
            ),
            Self::AllProjects => flag(
                "X-Auth-All-Projects",
                "Includes resources of all projects, if policy allows. Equivalent to the all_projects query parameter.",
            ),
            Self::Detail => {
                query("detail", "Ignored. Details are always included.", json!({"type": "string"}))
            }
            Self::Claim(name, _) => {
                header(name, "Caller identity in no-auth mode. Not verified.", json!({"type": "string"}))
            }
        }
    }
}

fn query(name: &str, description: &str, schema: Value) -> Value {
    parameter("query", name, description, schema)
}

fn header(name: &str, description: &str, schema: Value) -> Value {
    parameter("header", name, description, schema)
}

fn parameter(location: &str, name: &str, description: &str, schema: Value) -> Value {
    let mut parameter = json!({"name": name, "in": location, "description": description});
    if let Value::Object(members) = &mut parameter {
        members.insert("schema".to_owned(), schema);
    }
    parameter
}

/// Returns the parameter objects for a path template such as `/zones/{zone_id}`.
pub(super) fn in_path(path: &str) -> impl Iterator<Item = Value> {
    path.split('/').filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}')).map(|name| {
        let schema = match name {
            "project_id" => json!({"type": "string", "minLength": 1}),
            "what" => json!({"type": "string"}),
            "floatingip_id" => json!({"type": "string"}),
            _ => json!({"type": "string", "format": "uuid"}),
        };
        json!({"name": name, "in": "path", "required": true, "schema": schema})
    })
}
