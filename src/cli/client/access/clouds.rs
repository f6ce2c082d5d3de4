//! The `clouds.yaml` with which OpenStack's clients sign in at `/identity`.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use ordain_client::Request;
use serde_json::{Value, json};

use crate::cli::client::Client;

pub(in crate::cli::client) struct Cloud {
    auth_url: String,
    ca_file: Option<PathBuf>,
}

impl Cloud {
    /// Reads the public URL of the server's sign-in. Fails if there is none, so call it before creating a token.
    pub(in crate::cli::client) async fn discover(
        client: &Client,
        ca_file: Option<&Path>,
    ) -> anyhow::Result<Self> {
        let url = format!("{}/identity/v3", client.api.url());
        let version = client.explain(client.api.call::<Value>(&Request::get("/identity/v3")).await);
        let version = version.with_context(|| format!("clients cannot sign in at {url}"))?;
        let link = version.pointer("/version/links/0/href").and_then(Value::as_str);
        let auth_url =
            link.with_context(|| format!("{url} is not a version document"))?.trim_end_matches('/');
        ensure!(
            auth_url.starts_with("https://") || !url.starts_with("https://"),
            "the server would send clients from HTTPS to HTTP; its proxy must be trusted, and send X-Forwarded-Proto"
        );
        // Without --url, this client accepts the local server's certificate under any name. Other clients do not.
        let is_local_tls = !client.is_url_given && url.starts_with("https://");
        ensure!(
            !is_local_tls || auth_url != url,
            "--clouds-yaml needs --url https://NAME:PORT, with a name from the server's certificate"
        );
        Ok(Self { auth_url: auth_url.to_owned(), ca_file: ca_file.map(std::path::absolute).transpose()? })
    }

    /// The values are JSON strings, which YAML reads too.
    pub(in crate::cli::client) fn yaml(&self, secret: &str) -> String {
        let mut lines = vec![
            String::from("clouds:"),
            String::from("  ordain:"),
            String::from("    auth_type: v3applicationcredential"),
            String::from("    auth:"),
            format!("      auth_url: {}", json!(self.auth_url)),
            String::from("      application_credential_id: ordain"),
            format!("      application_credential_secret: {}", json!(secret)),
        ];
        lines
            .extend(self.ca_file.iter().map(|file| format!("    cacert: {}", json!(file.to_string_lossy()))));
        lines.join("\n") + "\n"
    }
}
