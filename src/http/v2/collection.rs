//! Shared list handling for simple resources: sort keys, filters, pages and links. Unknown parameters are rejected.

use std::fmt;

use actix_web::HttpResponse;
use ordain_domain::page::{FEW_ITEMS, NamedSortKey, Page, PageRequest, PlainSortKey, cut};
use serde::Serialize;
use uuid::Uuid;

use crate::http::context::Ctx;
use crate::http::error::ApiError;
use crate::http::extract::paging::{Count, List, check_filters, page};

/// Sort keys for resources with a `name`.
pub(super) const BY_NAME: [(&str, NamedSortKey); 4] = named("name");
/// Sort keys for resources with a `pattern`.
pub(super) const BY_PATTERN: [(&str, NamedSortKey); 4] = named("pattern");
/// Sort keys for unnamed resources.
pub(super) const PLAIN: [(&str, PlainSortKey); 3] = [
    ("created_at", PlainSortKey::CreatedAt),
    ("id", PlainSortKey::Id),
    ("updated_at", PlainSortKey::UpdatedAt),
];

/// Timestamp sort keys only.
pub(super) const BY_TIME: [(&str, PlainSortKey); 2] =
    [("created_at", PlainSortKey::CreatedAt), ("updated_at", PlainSortKey::UpdatedAt)];

const fn named(name: &'static str) -> [(&'static str, NamedSortKey); 4] {
    [
        ("created_at", NamedSortKey::CreatedAt),
        ("id", NamedSortKey::Id),
        ("updated_at", NamedSortKey::UpdatedAt),
        (name, NamedSortKey::Name),
    ]
}

/// Parses the pagination parameters and rejects unknown filters.
pub(super) fn page_request<K: Copy>(
    ctx: &Ctx,
    keys: &[(&str, K)],
    default: K,
    filters: &[&'static str],
) -> Result<PageRequest<K>, ApiError> {
    let page = page(&ctx.query, &ctx.api.settings, keys, default)?;
    check_filters(&ctx.query, filters)?;
    Ok(page)
}

pub(super) fn filter(ctx: &Ctx, name: &str) -> Option<String> {
    ctx.query.get(name).map(str::to_owned)
}

/// A list's JSON key, its path, and whether it includes `total_count`.
pub(super) struct Collection<'a> {
    pub(super) collection: &'static str,
    pub(super) path: &'a dyn fmt::Display,
    pub(super) counted: bool,
}

impl Collection<'_> {
    /// Renders a page, converting each item with `view`. It ends early at its budget of bytes.
    pub(super) fn page<'i, T, V: Serialize>(
        &self,
        ctx: &Ctx,
        limit: u64,
        found: &'i Page<T>,
        id: impl Fn(&T) -> Uuid,
        view: impl Fn(&'i T) -> V,
    ) -> HttpResponse {
        let mut items: Vec<V> = found.items.iter().map(view).collect();
        let size = |item: &V| serde_json::to_vec(item).map_or(0, |json| json.len());
        let fitting = if items.len() as u64 > FEW_ITEMS { cut(items.iter().map(size)) } else { None };
        items.truncate(fitting.unwrap_or(usize::MAX));
        let last = found.items.iter().take(items.len()).next_back().map(id);
        let list = List {
            collection: self.collection,
            path: self.path,
            items,
            last: last.as_ref().map(|id| id as &dyn fmt::Display),
            limit: fitting.map_or(limit, |count| count as u64),
            count: found.total.filter(|_| self.counted).map_or(Count::Absent, Count::Total),
        };
        list.respond(ctx)
    }
}
