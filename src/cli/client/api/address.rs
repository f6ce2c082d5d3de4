//! The API's address, and advice if it is wrong.

use std::path::PathBuf;

use ordain_config::designate::Needs;
use ordain_config::load::Sources;
use ordain_net::http::HttpError;

use crate::cli::default_files;
use crate::cli::init::from_here;

pub(in crate::cli::client) const DEFAULT_URL: &str = "http://127.0.0.1:9001";

/// The URL and the certificate file of this host's server, if its configuration is readable and turns on TLS.
///
/// The URL has the listener's address, because a name from the certificate may not resolve yet, or may lead to another
/// host. The client accepts that very certificate under any name.
pub(in crate::cli::client) fn of_local_tls_server() -> Option<(String, PathBuf)> {
    let file = default_files::variable("ORDAIN_CONFIG").unwrap_or_else(default_files::of_init);
    let settings = Sources::of_process(Some(&file)).settings(Needs::PRINT.ignoring_database()).ok()?;
    let listener = from_here(*settings.api.listen.first()?);
    Some((format!("https://{listener}"), settings.api.tls?.cert_file))
}

/// Adds the address to a failed request's error, and what to set if the address may be the cause.
pub(super) fn no_answer(error: HttpError, base: &str, is_given: bool) -> anyhow::Error {
    // This is how hyper reads the alert with which a TLS listener refuses plain HTTP.
    let advice = if base.starts_with("http:") && error.to_string().contains("invalid HTTP version") {
        "; if the API uses TLS, set ORDAIN_URL or --url to https://NAME:PORT, with a name from its certificate"
    } else if error.to_string().contains("InvalidContentType") {
        "; the listener speaks plain HTTP, so use http://, or restart Ordain if you have just turned on TLS"
    } else if is_given && error.to_string().contains("UnknownIssuer") {
        "; if a private CA has signed the certificate, name its file with --ca-file or ORDAIN_CA_FILE"
    } else if is_given {
        ""
    } else if error.to_string().contains("invalid peer certificate") {
        "; if the certificate has been renewed, run `systemctl reload ordain`"
    } else {
        "; if the API has another address, set ORDAIN_URL or --url"
    };
    let message = format!("no answer from {base}: {error}{advice}");
    anyhow::Error::new(error).context(message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advice_for_an_unknown_issuer_fits_the_address() {
        for (is_given, advice) in [(true, "--ca-file"), (false, "systemctl reload")] {
            let error = HttpError::Failed { reason: "invalid peer certificate: UnknownIssuer".into() };
            let message = no_answer(error, "https://dns.example.org", is_given).to_string();
            assert!(message.contains(advice), "{message}");
        }
    }
}
