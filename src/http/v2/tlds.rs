//! `/v2/tlds`: the top-level domains under which zones may be created.

use ordain_domain::dns::hostname::{MAX_TEXT, check_tld};
use ordain_domain::ids::TldId;
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::tenancy::tld::{Tld, TldChanges};
use schemars::JsonSchema;
use serde::Serialize;
use uuid::Uuid;

use super::collection::filter;
use super::crud::{self, Call, Resource};
use crate::actors::central::api::tlds::{CreateTld, DeleteTld, FindTlds, GetTld, UpdateTld};
use crate::http::context::Ctx;
use crate::http::error::ApiError;
use crate::http::extract::fields::{FieldSet, Input, field, put};
use crate::http::extract::value::{MAX_DESCRIPTION, bad_value};
use crate::http::link::Links;
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;

pub(super) fn routes(routes: &mut Routes) {
    crud::routes::<Tld>(routes);
}

impl Resource for Tld {
    type Changes = TldChanges;
    type View<'a> = View<'a>;

    const PATH: &'static str = "/v2/tlds";
    const NOUNS: [&'static str; 2] = ["top-level domain", "top-level domains"];
    const FIELDS: FieldSet<TldChanges> = FieldSet {
        resource: "tld",
        read_only: &["id", "created_at", "updated_at"],
        fields: &[
            field("name").required().max(MAX_TEXT).set(|to, input| put(&mut to.name, name(input))),
            field("description")
                .max(MAX_DESCRIPTION)
                .set(|to, input| put(&mut to.description, input.optional_string())),
        ],
    };
    const FILTERS: &'static [&'static str] = &["name"];

    fn id(&self) -> Uuid {
        self.id.uuid()
    }

    fn view<'a>(&'a self, links: Links<'a>) -> View<'a> {
        View {
            id: self.id,
            name: &self.name,
            description: self.description.as_deref(),
            created_at: ApiTime(self.created_at),
            updated_at: self.updated_at.map(ApiTime),
            links,
        }
    }

    fn create(given: TldChanges) -> Option<impl Call<Self>> {
        Some(CreateTld { name: given.name?, description: given.description.flatten() })
    }

    fn find(ctx: &Ctx, page: PageRequest<NamedSortKey>) -> impl Call<Page<Self>> {
        FindTlds { name: filter(ctx, "name"), page }
    }

    fn get(id: Uuid) -> impl Call<Self> {
        GetTld { id: id.into() }
    }

    fn update(id: Uuid, changes: TldChanges) -> impl Call<Self> {
        UpdateTld { id: id.into(), changes }
    }

    fn delete(id: Uuid) -> impl Call<()> {
        DeleteTld { id: id.into() }
    }
}

fn name(input: Input<'_>) -> Result<String, ApiError> {
    let name = input.string()?;
    check_tld(&name).map_err(|error| bad_value(error.explain()))?;
    Ok(name)
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Tld")]
pub(super) struct View<'a> {
    id: TldId,
    #[schemars(length(min = 1), example = &"example")]
    name: &'a str,
    description: Option<&'a str>,
    created_at: ApiTime,
    updated_at: Option<ApiTime>,
    /// The link to this resource.
    links: Links<'a>,
}
