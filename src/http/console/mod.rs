//! The web console: its embedded files, its sign-in, and the guard that keeps other sites' pages away from the API.
//!
//! The console is plain ES modules in `assets/`, embedded by the list in `files.rs`. There is no build step and no
//! third-party code. `lib/dom.js` builds every element, `lib/live.js` loads and polls each region of a page, and
//! `types.js` has the JSDoc types.
//!
//! Invariants: the console has no privileges and no server-side session. It calls `/v2` with the user's own token.

mod files;
pub(super) mod guard;
mod login;
pub(super) mod session;
mod single_sign_on;

use std::net::SocketAddr;

use actix_web::web;

use super::routes::Routes;
use crate::config::{ConsoleConfig, Settings};
use crate::remote::oidc::Provider;

/// The console's settings and state.
#[derive(Debug)]
pub(crate) struct Console {
    config: ConsoleConfig,
    /// Where mdns accepts dynamic updates, as far as this process's configuration says.
    mdns: Option<SocketAddr>,
    logins: login::Limits,
    oidc: Option<Provider>,
}

impl Console {
    pub(crate) fn new(settings: &Settings, oidc: Option<Provider>) -> Self {
        let (config, mdns) = (settings.console.clone(), settings.mdns.listen.first().copied());
        Self { config, mdns, logins: login::Limits::default(), oidc }
    }
}

/// Adds the documented routes that need no token.
pub(super) fn routes(routes: &mut Routes) {
    login::routes(routes);
    single_sign_on::routes(routes);
}

/// Mounts the files. Must follow [`routes`], whose paths it also matches.
pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource(["/console", "/console/{file:.*}"]).to(files::serve));
}
