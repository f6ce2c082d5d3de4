//! Checks that the OpenID Connect provider answers, and has the configured issuer.

use ordain_config::Settings;
use ordain_domain::service::problems::check::Check;
use ordain_remote::oidc::Provider;
use ordain_runtime::clock::Clock;

use super::Report;
use crate::deployment::ServiceName;

const CHECK: Check = Check::SingleSignOn;

pub(super) async fn check(settings: &Settings, services: &[ServiceName]) -> Report {
    if !services.contains(&ServiceName::Api) {
        return Report::default();
    }
    let provider = match Provider::new(settings, Clock::system()) {
        Ok(Some(provider)) => provider,
        Ok(None) => return Report::default(),
        Err(error) => return Report::skipped(CHECK, error.to_string()),
    };
    if let Err(error) = provider.discover().await {
        let fix = "start the identity provider, or correct [auth.oidc] issuer and ca_file";
        return Report::problem(CHECK, error.to_string(), fix);
    }
    let (issuer, redirect_uri) = (&provider.config.issuer, &provider.redirect_uri);
    Report::from_iter([
        Report::passed(CHECK, format!("{issuer} has a valid discovery document")),
        Report::skipped(
            CHECK,
            format!("only a sign-in tries the client secret and the redirect URI {redirect_uri}"),
        ),
    ])
}
