//! `/v2/pools`: name server pools. Their targets and nameservers are neither shown nor editable here.

use std::collections::BTreeMap;

use actix_web::http::StatusCode;
use ordain_domain::dns::hostname::{MAX_TEXT, parse_domain};
use ordain_domain::dns::name::Name;
use ordain_domain::ids::{PoolId, ProjectId};
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::pool::Pool;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;
use uuid::Uuid;

use super::collection::filter;
use super::crud::{self, Call, Resource};
use super::zones::body;
use crate::actors::central::api::pools::{
    CreatePool, DeletePool, FindPools, GetPool, PoolChanges, UpdatePool,
};
use crate::http::context::Ctx;
use crate::http::error::ApiError;
use crate::http::extract::body::Object;
use crate::http::extract::fields::{Access, FieldSet, field, put};
use crate::http::extract::value::{MAX_DESCRIPTION, MAX_PROJECT, bad_value, rejected, type_name};
use crate::http::link::Links;
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;

const MAX_NAME: usize = 50;
/// NS record priorities range from 1 to this value.
const MAX_PRIORITY: i64 = 10_000;

const NS_RECORD: FieldSet<(Option<Name>, Option<i64>)> = FieldSet {
    resource: "ns_record",
    read_only: &[],
    fields: &[
        field("priority").required().range(1, MAX_PRIORITY).set(|(_, to), input| put(to, input.integer())),
        field("hostname").required().max(MAX_TEXT).set(|(to, _), input| {
            put(to, parse_domain(&input.text()?, "hostname").map_err(|error| bad_value(error.explain())))
        }),
    ],
};

pub(super) fn routes(routes: &mut Routes) {
    crud::routes::<Pool>(routes);
}

impl Resource for Pool {
    type Changes = PoolChanges;
    type View<'a> = View<'a>;

    const PATH: &'static str = "/v2/pools";
    const NOUNS: [&'static str; 2] = ["pool", "pools"];
    const FIELDS: FieldSet<PoolChanges> = FieldSet {
        resource: "pool",
        read_only: &["id", "created_at", "updated_at"],
        fields: &[
            field("project_id")
                .access(Access::Immutable)
                .max(MAX_PROJECT)
                .set(|to, input| input.optional_string().map(|id| to.project = id.map(ProjectId::new))),
            field("name").required().max(MAX_NAME).set(|to, input| put(&mut to.name, input.string())),
            field("description")
                .max(MAX_DESCRIPTION)
                .set(|to, input| put(&mut to.description, input.optional_string())),
            field("attributes").set(|to, input| put(&mut to.attributes, body::attributes(input.value))),
            field("ns_records").set(|to, input| put(&mut to.ns_records, ns_records(input.value))),
        ],
    };
    const FILTERS: &'static [&'static str] = &["name"];
    const UPDATED: StatusCode = StatusCode::ACCEPTED;

    fn id(&self) -> Uuid {
        self.id.uuid()
    }

    fn view<'a>(&'a self, links: Links<'a>) -> View<'a> {
        let ns = |ns: &'a ordain_domain::pool::NsRecord| NsView {
            hostname: ns.hostname.as_str(),
            priority: ns.priority,
        };
        View {
            id: self.id,
            project_id: self.project_id.as_ref(),
            name: &self.name,
            description: self.description.as_deref(),
            attributes: &self.attributes,
            ns_records: self.ns_in_order().into_iter().map(ns).collect(),
            created_at: ApiTime(self.created_at),
            updated_at: self.updated_at.map(ApiTime),
            links,
        }
    }

    fn create(given: PoolChanges) -> Option<impl Call<Self>> {
        Some(CreatePool { name: given.name.clone()?, given })
    }

    fn find(ctx: &Ctx, page: PageRequest<NamedSortKey>) -> impl Call<Page<Self>> {
        FindPools { name: filter(ctx, "name"), page }
    }

    fn get(id: Uuid) -> impl Call<Self> {
        GetPool { id: id.into() }
    }

    fn update(id: Uuid, changes: PoolChanges) -> impl Call<Self> {
        UpdatePool { id: id.into(), changes }
    }

    fn delete(id: Uuid) -> impl Call<()> {
        DeletePool { id: id.into() }
    }
}

fn ns_records(value: &Value) -> Result<Vec<(Name, u16)>, ApiError> {
    let Value::Array(items) = value else {
        return Err(rejected(
            "TypeError",
            format_args!("ns_records must be a list, not '{}'", type_name(value)),
        ));
    };
    items.iter().map(ns_record).collect()
}

fn ns_record(value: &Value) -> Result<(Name, u16), ApiError> {
    let Value::Object(members) = value else {
        return Err(rejected(
            "TypeError",
            format_args!("an ns_record must be an object, not '{}'", type_name(value)),
        ));
    };
    let object = Object::of(members);
    let (hostname, priority) = NS_RECORD.read(&object)?;
    hostname
        .zip(priority.and_then(|number| u16::try_from(number).ok()))
        .ok_or_else(|| NS_RECORD.missing(&object))
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Pool")]
pub(super) struct View<'a> {
    id: PoolId,
    /// The project the pool was created for. Informational only: all projects can use every pool.
    project_id: Option<&'a ProjectId>,
    #[schemars(example = &"default")]
    name: &'a str,
    description: Option<&'a str>,
    #[schemars(title = "Attributes")]
    attributes: &'a BTreeMap<String, String>,
    ns_records: Vec<NsView<'a>>,
    created_at: ApiTime,
    updated_at: Option<ApiTime>,
    /// The link to this resource.
    links: Links<'a>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "NsRecord", deny_unknown_fields)]
struct NsView<'a> {
    #[schemars(length(max = MAX_TEXT), example = "ns1.example.org.")]
    hostname: &'a str,
    #[schemars(range(min = 1, max = MAX_PRIORITY))]
    priority: u16,
}
