//! `/v2/blacklists`: regular expressions that new zone names must not match.

use ordain_domain::dns::hostname::MAX_TEXT;
use ordain_domain::ids::BlacklistId;
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::tenancy::blacklist::is_pattern;
use ordain_domain::tenancy::blacklist_entry::{Blacklist, BlacklistChanges};
use schemars::JsonSchema;
use serde::Serialize;
use uuid::Uuid;

use super::collection::{BY_PATTERN, filter};
use super::crud::{self, Call, Resource};
use crate::actors::central::api::blacklists::{
    CreateBlacklist, DeleteBlacklist, FindBlacklists, GetBlacklist, UpdateBlacklist,
};
use crate::http::context::Ctx;
use crate::http::error::ApiError;
use crate::http::extract::fields::{FieldSet, Input, field, put};
use crate::http::extract::value::{MAX_DESCRIPTION, bad_value};
use crate::http::link::Links;
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;

pub(super) fn routes(routes: &mut Routes) {
    crud::routes::<Blacklist>(routes);
}

impl Resource for Blacklist {
    type Changes = BlacklistChanges;
    type View<'a> = View<'a>;

    const PATH: &'static str = "/v2/blacklists";
    const NOUNS: [&'static str; 2] = ["blacklist entry", "blacklist entries"];
    const FIELDS: FieldSet<BlacklistChanges> = FieldSet {
        resource: "blacklist",
        read_only: &["id", "created_at", "updated_at"],
        fields: &[
            field("pattern").required().max(MAX_TEXT).set(|to, input| put(&mut to.pattern, pattern(input))),
            field("description")
                .max(MAX_DESCRIPTION)
                .set(|to, input| put(&mut to.description, input.optional_string())),
        ],
    };
    const FILTERS: &'static [&'static str] = &["pattern"];
    const SORT_KEYS: [(&'static str, NamedSortKey); 4] = BY_PATTERN;

    fn id(&self) -> Uuid {
        self.id.uuid()
    }

    fn view<'a>(&'a self, links: Links<'a>) -> View<'a> {
        View {
            id: self.id,
            pattern: &self.pattern,
            description: self.description.as_deref(),
            created_at: ApiTime(self.created_at),
            updated_at: self.updated_at.map(ApiTime),
            links,
        }
    }

    fn create(given: BlacklistChanges) -> Option<impl Call<Self>> {
        Some(CreateBlacklist { pattern: given.pattern?, description: given.description.flatten() })
    }

    fn find(ctx: &Ctx, page: PageRequest<NamedSortKey>) -> impl Call<Page<Self>> {
        FindBlacklists { pattern: filter(ctx, "pattern"), page }
    }

    fn get(id: Uuid) -> impl Call<Self> {
        GetBlacklist { id: id.into() }
    }

    fn update(id: Uuid, changes: BlacklistChanges) -> impl Call<Self> {
        UpdateBlacklist { id: id.into(), changes }
    }

    fn delete(id: Uuid) -> impl Call<()> {
        DeleteBlacklist { id: id.into() }
    }
}

fn pattern(input: Input<'_>) -> Result<String, ApiError> {
    let pattern = input.string()?;
    if pattern.is_empty() || !is_pattern(&pattern) {
        return Err(bad_value(format_args!("{pattern} is not a valid regular expression")));
    }
    Ok(pattern)
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Blacklist")]
pub(super) struct View<'a> {
    id: BlacklistId,
    /// A regular expression.
    #[schemars(length(min = 1), example = "^bad\\.example\\.$")]
    pattern: &'a str,
    description: Option<&'a str>,
    created_at: ApiTime,
    updated_at: Option<ApiTime>,
    /// The link to this resource.
    links: Links<'a>,
}
