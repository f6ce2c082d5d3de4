//! Serves the console's files, which are embedded from `assets/`.
//!
//! Invariants: the request's path is only compared with a fixed list, and every file carries the security headers.

use actix_web::http::Method;
use actix_web::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CROSS_ORIGIN_OPENER_POLICY, CROSS_ORIGIN_RESOURCE_POLICY, ETAG,
    IF_NONE_MATCH, LOCATION, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use actix_web::{HttpRequest, HttpResponse, web};
use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

use crate::http::Api;
use crate::http::root::{not_allowed, not_found_page};

/// Allows no inline code, no other origin and no framing. With Trusted Types and no policy, the browser also refuses
/// every API that turns a string into markup.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'";

macro_rules! embedded {
    ($($name:literal)+) => { &[$(($name, include_str!(concat!("assets/", $name)))),+] };
}

const FILES: &[(&str, &str)] = embedded! {
    "base.css"
    "icon.svg"
    "index.html"
    "main.js"
    "pages.css"
    "lib/alike.js"
    "lib/api.js"
    "lib/complete.js"
    "lib/copied.js"
    "lib/credential.js"
    "lib/diff.js"
    "lib/dom.js"
    "lib/edits.js"
    "lib/format.js"
    "lib/idn.js"
    "lib/live.js"
    "lib/order.js"
    "lib/resume.js"
    "lib/reverse.js"
    "lib/search.js"
    "lib/ui.js"
    "pages/apply.js"
    "pages/changes.js"
    "pages/charts.js"
    "pages/deleted.js"
    "pages/found.js"
    "pages/import.js"
    "pages/paste.js"
    "pages/plans.js"
    "pages/queries.js"
    "pages/quotas.js"
    "pages/reference.js"
    "pages/sign-in.js"
    "pages/status.js"
    "pages/ticked.js"
    "pages/token-form.js"
    "pages/tokens.js"
    "pages/zones.js"
    "zone/access.js"
    "zone/alias.js"
    "zone/apex.js"
    "zone/delegation.js"
    "zone/dnssec.js"
    "zone/draft.js"
    "zone/editor.js"
    "zone/health.js"
    "zone/history.js"
    "zone/keys.js"
    "zone/mail.js"
    "zone/page.js"
    "zone/record-types.js"
    "zone/records.js"
    "zone/review.js"
    "zone/selection.js"
    "zone/settings.js"
    "zone/values.js"
    "zone/warnings.js"
};

const SWITCHED_OFF: &str = "<!DOCTYPE html><title>Not Found</title><h1>404 Not Found</h1>\
    <p>The web console is off. To turn it on, set <code>console = true</code> under <code>[api]</code> and restart.";

fn media_type(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "text/javascript; charset=utf-8",
    }
}

pub(super) async fn serve(request: HttpRequest, api: web::Data<Api>) -> HttpResponse {
    if !api.console.is_enabled {
        return HttpResponse::NotFound().content_type(media_type("index.html")).body(SWITCHED_OFF);
    }
    if ![Method::GET, Method::HEAD].contains(request.method()) {
        return not_allowed("GET, HEAD");
    }
    let name = match request.match_info().get("file") {
        // Relative, so that it also works below a proxy's path prefix.
        None => return HttpResponse::Found().insert_header((LOCATION, "console/")).finish(),
        Some("") => "index.html",
        Some(name) => name,
    };
    let Some((_, content)) = FILES.iter().find(|(one, _)| *one == name) else {
        return not_found_page().await;
    };
    let digest = HEXLOWER.encode(Sha256::digest(content).get(..16).unwrap_or_default());
    let tag = format!("\"{digest}\"");
    let cached = request.headers().get(IF_NONE_MATCH).and_then(|value| value.to_str().ok());
    let is_cached = cached.is_some_and(|tags| tags.contains(&tag));
    let mut response = if is_cached { HttpResponse::NotModified() } else { HttpResponse::Ok() };
    response
        .insert_header((ETAG, tag))
        // Revalidated on each load, so that a browser never mixes the modules of two releases from its cache.
        .insert_header((CACHE_CONTROL, "no-cache"))
        .insert_header((CONTENT_SECURITY_POLICY, POLICY))
        .insert_header((X_CONTENT_TYPE_OPTIONS, "nosniff"))
        .insert_header((REFERRER_POLICY, "same-origin"))
        .insert_header((CROSS_ORIGIN_OPENER_POLICY, "same-origin"))
        .insert_header((CROSS_ORIGIN_RESOURCE_POLICY, "same-origin"));
    if is_cached { response.finish() } else { response.content_type(media_type(name)).body(*content) }
}
