//! A client of a running server that authenticates with a token.

use std::net::SocketAddr;
use std::path::Path;

use serde_json::{Value, json};

use super::client::{Client, Request};
use super::reply::Reply;
use super::server::run;

/// The setting that makes a server require tokens.
pub(crate) const BY_TOKEN: &str = "auth.strategy = \"token\"\n";

#[derive(Debug, Clone)]
pub(crate) struct Holder {
    pub(crate) api: SocketAddr,
    pub(crate) secret: String,
}

impl Client for Holder {
    type Sent<T> = T;

    fn exchange<T>(&self, request: Request, then: impl FnOnce(Reply) -> T + 'static) -> T {
        self.api.exchange(request.with(&[("X-Auth-Token", &self.secret)]), then)
    }
}

impl Holder {
    /// Makes a static token, named `PROJECT-ROLE`, in the database of the configuration.
    pub(crate) fn of_static(api: SocketAddr, config: &Path, project: &str, role: &str) -> Self {
        let (name, config) = (format!("{project}-{role}"), config.to_str().unwrap());
        let secret =
            run(&["token", "create", &name, "--project", project, "--roles", role, "--config", config]);
        Self { api, secret: secret.unwrap().trim().to_owned() }
    }

    /// Makes a token through the API.
    #[track_caller]
    pub(crate) fn token(&self, body: &Value) -> Self {
        let token = self.post("/v2/tokens", body).is(201).body;
        Self { api: self.api, secret: token["token"].as_str().unwrap().to_owned() }
    }

    /// Creates a zone and returns its id.
    #[track_caller]
    pub(crate) fn zone(&self, name: &str) -> String {
        self.post("/v2/zones", json!({"name": name, "email": "a@example.org"})).is(202).id()
    }

    /// Creates a recordset with one record and returns its id.
    #[track_caller]
    pub(crate) fn recordset(&self, zone: &str, name: &str, kind: &str, record: &str) -> String {
        let set = json!({"name": name, "type": kind, "records": [record]});
        self.post(&format!("/v2/zones/{zone}/recordsets"), set).is(202).id()
    }
}
