//! `ordain status --url`: reads the status over the API.

use std::path::PathBuf;

use anyhow::Context as _;
use clap::Args;
use hyper::StatusCode;
use ordain::internal::deployment::status::Status;
use ordain_net::http::{HttpError, ProxyError};

use super::api::refusal::Refusal;
use super::api::reply::Unread;
use super::output::text;
use super::{Connection, Projects};

const TIMEOUT_SECONDS: u32 = 40;

/// Unlike the other commands, this one ignores `ORDAIN_URL`, which is often set on the server itself.
#[derive(Debug, Args)]
#[command(next_help_heading = "Options for another machine")]
pub(in crate::cli) struct OverApi {
    /// Ask the API at this address instead of the database.
    #[arg(long)]
    pub(in crate::cli) url: Option<String>,
    /// An admin's token, for --url.
    #[arg(long, env = "ORDAIN_TOKEN", hide_env_values = true)]
    token: Option<String>,
    /// A file that holds the token, in place of --token.
    #[arg(long, value_name = "FILE", requires = "url")]
    token_file: Option<PathBuf>,
    /// PEM certificates to trust instead of the system's: authorities, or the server's self-signed certificate.
    #[arg(long, env = "ORDAIN_CA_FILE", value_name = "FILE")]
    ca_file: Option<PathBuf>,
}

impl OverApi {
    /// A server that fails has a status. A mistake on this side, such as a wrong token, is an error.
    pub(in crate::cli) async fn read(self, url: String) -> anyhow::Result<Status> {
        let Self { token, token_file, ca_file, .. } = self;
        let (url, timeout) = (Some(url), TIMEOUT_SECONDS);
        let connection =
            Connection { url, token, token_file, ca_file, timeout, json: false, projects: Projects::Own };
        // A failure is what the status is to report.
        let client = connection.client_with(|options| options.retries(0))?;
        let replies = tokio::try_join!(
            client.get::<Unread>("/status/findings"),
            client.get::<Unread>("/status/propagation")
        );
        let error = match replies {
            Ok((findings, propagation)) => {
                return Status::from_api(findings.json, propagation.json)
                    .context("the answer is not Ordain's");
            }
            Err(error) => error,
        };
        if error.downcast_ref::<ProxyError>().is_some_and(|proxy| proxy.status.is_server_error()) {
            return Ok(Status::from_api_failure("", error.to_string()));
        }
        match (error.downcast_ref::<Refusal>(), error.downcast_ref::<HttpError>()) {
            (Some(refusal), _) if refusal.status.is_server_error() => Ok(Status::from_api_failure(
                &text(&refusal.body, "type"),
                format!("the API answers {refusal}"),
            )),
            (Some(refusal), _) if refusal.status == StatusCode::FORBIDDEN => {
                Err(error.context("the status needs a token with the role admin"))
            }
            (
                _,
                Some(HttpError::Timeout { .. } | HttpError::NotConnected { .. } | HttpError::Failed { .. }),
            ) => Ok(Status::from_api_failure("", error.to_string())),
            _ => Err(error),
        }
    }
}
