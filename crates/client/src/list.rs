//! Reads the pages of a list as a stream of its items.
//!
//! Invariant: a stream ends only after the last page or after an error, so a list is never silently incomplete.

use std::collections::BTreeMap;
use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt as _, TryStreamExt as _};
use ordain_net::http::encoded;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::{Client, Request, Result};

/// The items of a list, as a [`Stream`]. A page is requested when its first item is needed.
#[must_use = "a list sends no request until it is read"]
pub struct List<T> {
    pages: Pages,
    items: Option<BoxStream<'static, Result<T>>>,
}

#[derive(Debug, Clone)]
struct Pages {
    client: Client,
    path: String,
    key: &'static str,
    /// The names and values are percent-encoded.
    query: BTreeMap<String, String>,
}

impl Client {
    /// Lists any route, such as `/v2/pools`, whose pages have their items in the member `key`. The path may have a
    /// percent-encoded query.
    pub fn list<T>(&self, path: impl Into<String>, key: &'static str) -> List<T> {
        let path = path.into();
        let (route, query) = path.split_once('?').unwrap_or((&path, ""));
        let parameters = query.split('&').filter(|parameter| !parameter.is_empty());
        let parameters = parameters.map(|parameter| parameter.split_once('=').unwrap_or((parameter, "")));
        let query = parameters.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        List { pages: Pages { client: self.clone(), path: route.to_owned(), key, query }, items: None }
    }
}

impl<T: DeserializeOwned + Send + 'static> List<T> {
    /// Sets a parameter of the query, such as `name`, `type`, `status` or `sort_key`. In a filter, `*` is a wildcard.
    /// The list then starts again.
    pub fn with(mut self, parameter: &str, value: &str) -> Self {
        self.pages.query.insert(encoded(parameter), encoded(value));
        Self { items: None, ..self }
    }

    /// Sets the number of items that one request asks for.
    pub fn page_size(self, items: usize) -> Self {
        self.with("limit", &items.to_string())
    }

    /// Asks for the largest pages that the server allows. The lists of zones and the other resources do so by default.
    pub fn largest_pages(self) -> Self {
        self.with("limit", "max")
    }

    /// Returns the next item, or `None` after the last.
    pub async fn try_next(&mut self) -> Result<Option<T>> {
        self.next().await.transpose()
    }

    /// Reads all remaining items.
    pub async fn to_vec(self) -> Result<Vec<T>> {
        self.try_collect().await
    }
}

impl<T: DeserializeOwned + Send + 'static> Stream for List<T> {
    type Item = Result<T>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Self { pages, items } = self.get_mut();
        items.get_or_insert_with(|| pages.clone().into_items()).poll_next_unpin(cx)
    }
}

impl<T> fmt::Debug for List<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("List").field(&self.pages.request()).finish()
    }
}

impl Pages {
    fn into_items<T: DeserializeOwned + Send + 'static>(self) -> BoxStream<'static, Result<T>> {
        let pages = stream::try_unfold(Some(self), |rest| async move {
            match rest {
                Some(pages) => pages.read_first().await.map(Some),
                None => Ok(None),
            }
        });
        pages.map_ok(|items: Vec<T>| stream::iter(items).map(Ok)).try_flatten().fuse().boxed()
    }

    fn request(&self) -> Request {
        let query = Vec::from_iter(self.query.iter().map(|(name, value)| format!("{name}={value}")));
        Request::get(format!("{}?{}", self.path, query.join("&")))
    }

    /// Returns the items of the first page, and the pages after it.
    async fn read_first<T: DeserializeOwned>(mut self) -> Result<(Vec<T>, Option<Self>)> {
        let request = self.request();
        let mut page: Map<String, Value> = self.client.call(&request).await?;
        let missing = || request.unexpected(format_args!("missing field `{}`", self.key));
        let items = request.read(page.remove(self.key).ok_or_else(missing)?)?;
        let Some(marker) = next_marker(&page).map_err(|cause| request.unexpected(cause))? else {
            return Ok((items, None));
        };
        if self.query.insert(String::from("marker"), marker.clone()) == Some(marker) {
            return Err(request.unexpected("the page names itself as the next one"));
        }
        Ok((items, Some(self)))
    }
}

/// The encoded marker of the next page. It is taken out of the link, because the link's host may be wrong behind a proxy.
fn next_marker(page: &Map<String, Value>) -> Result<Option<String>, &'static str> {
    if let Some(marker) = page.get("marker") {
        return Ok(marker.as_str().map(encoded));
    }
    let links = page.get("links").ok_or("missing field `links`")?;
    let Some(link) = links.get("next").and_then(Value::as_str) else { return Ok(None) };
    let marker = link.split(['?', '&']).find_map(|parameter| parameter.strip_prefix("marker="));
    Ok(Some(marker.ok_or("the link to the next page has no marker")?.to_owned()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn page_must_say_whether_it_is_the_last() {
        for (page, expected) in [
            (json!({"links": {"self": "a"}}), Ok(None)),
            (
                json!({"links": {"next": "http://other.example/v2/zones?limit=2&marker=a%2Bb&c=d"}}),
                Ok(Some("a%2Bb")),
            ),
            (json!({"marker": "a&b"}), Ok(Some("a%26b"))),
            (json!({"marker": null}), Ok(None)),
            (json!({"links": {"next": "http://other.example/v2/zones"}}), Err(())),
            (json!({}), Err(())),
        ] {
            let marker = next_marker(page.as_object().unwrap()).map_err(drop);
            assert_eq!(marker, expected.map(|marker| marker.map(str::to_owned)), "{page}");
        }
    }
}
