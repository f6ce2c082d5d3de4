//! The web console: its embedded files, its sign-in, and the guard that keeps other sites' pages away from the API.
//!
//! The console is plain ES modules in `assets/`, embedded by the list in `files.rs`. There is no build step and no
//! third-party code. `lib/dom.js` builds every element, `lib/live.js` loads and polls each region of a page, and
//! `types.js` has the JSDoc types.
//!
//! Invariants: the console has no privileges and no server-side session. It calls `/v2` with the user's own token.

mod completion;
mod files;
pub(super) mod guard;
mod login;
pub(super) mod session;
mod single_sign_on;

use std::net::SocketAddr;
use std::sync::OnceLock;

use actix_web::http::header::LOCATION;
use actix_web::{HttpRequest, HttpResponse, web};
use ordain_config::Settings;
use ordain_remote::oidc::Provider;

use super::auth::noauth::header;
use super::routes::Routes;

/// The console's settings and state.
#[derive(Debug)]
pub(crate) struct Console {
    is_enabled: bool,
    /// `[api] browser_hosts`
    browser_hosts: Vec<String>,
    /// Where mdns accepts dynamic updates, as far as this process's configuration says.
    mdns: Option<SocketAddr>,
    /// Where this process's own mdns listens. It differs from `mdns` if the configured port is 0.
    pub(super) bound_mdns: OnceLock<SocketAddr>,
    logins: login::Limits,
    oidc: Option<Provider>,
}

impl Console {
    pub(crate) fn new(settings: &Settings, oidc: Option<Provider>) -> Self {
        Self {
            is_enabled: settings.api.console,
            browser_hosts: settings.api.browser_hosts.clone(),
            mdns: settings.mdns.listen.first().copied(),
            bound_mdns: OnceLock::new(),
            logins: login::Limits::default(),
            oidc,
        }
    }

    /// The response to a browser that opens `/`. `Accept` alone does not show one, because Java's default prefers HTML.
    pub(super) fn redirect_browser(&self, request: &HttpRequest) -> Option<HttpResponse> {
        let has =
            |name, part: &str| header(request.headers(), name).is_some_and(|value| value.contains(part));
        // Relative, so that it also works below a proxy's path prefix.
        (self.is_enabled && has("accept", "text/html") && has("user-agent", "Gecko"))
            .then(|| HttpResponse::Found().insert_header((LOCATION, "console/")).finish())
    }
}

/// Adds the documented routes that need no token.
pub(super) fn routes(routes: &mut Routes) {
    login::routes(routes);
    single_sign_on::routes(routes);
}

/// Mounts the completion and the files. Must follow [`routes`], whose paths the files also match.
pub(super) fn configure(config: &mut web::ServiceConfig) {
    completion::configure(config);
    config.service(web::resource(["/console", "/console/{file:.*}"]).to(files::serve));
}
