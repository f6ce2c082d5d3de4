//! The calls of a server's control port.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Fault, Server};
use crate::{Error, Method, Request, Result};

/// What happens to changes on their way to the name servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Publishing {
    /// They are published, also those that were held or have failed.
    Normal,
    /// They stay PENDING, and DNS does not serve them.
    Held,
    /// They reach ERROR.
    Failing,
}

/// How a fake name server behaves. Unless it is normal, it takes no changes either.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Behaviour {
    /// It answers from its copy of each zone.
    Normal,
    /// It does not answer.
    Silent,
    /// It answers REFUSED.
    Refusing,
    /// It answers SERVFAIL.
    Failing,
}

/// A request that the API has received.
#[derive(Debug, Clone, Deserialize)]
#[non_exhaustive]
pub struct ReceivedRequest {
    /// The arrival, in milliseconds since 1970.
    pub time_ms: u64,
    /// The method.
    pub method: String,
    /// The path, without the query.
    pub path: String,
    /// The query as it was sent, without the `?`.
    pub query: String,
    /// The headers, with their names in lower case.
    pub headers: BTreeMap<String, String>,
    /// The first 64 KiB of the body.
    pub body: String,
    /// `None` if the request was not authenticated, as when a fault has answered it.
    pub project: Option<String>,
    /// `None` if the response was lost, or has not been sent yet.
    pub status: Option<u16>,
}

/// A query that a fake name server has received.
#[derive(Debug, Clone, Deserialize)]
#[non_exhaustive]
pub struct ReceivedQuery {
    /// The arrival, in milliseconds since 1970.
    pub time_ms: u64,
    /// The absolute name, in lower case.
    pub name: String,
    /// The type, such as `TXT`.
    #[serde(rename = "type")]
    pub kind: String,
}

#[derive(Deserialize)]
struct UnusedFaults {
    faults: Vec<UnusedFault>,
}

#[derive(Deserialize)]
struct UnusedFault {
    message: String,
}

#[derive(Deserialize)]
struct Requests {
    requests: Vec<ReceivedRequest>,
}

#[derive(Deserialize)]
struct Queries {
    queries: Vec<ReceivedQuery>,
}

impl Server {
    /// Adds a fault. The oldest one that matches a request applies. Fails if the API has no such route.
    pub async fn add_fault(&self, fault: &Fault) -> Result<()> {
        self.control(Request::new(Method::POST, "/faults").json(fault)?).await
    }

    /// Fails if a fault has never fired, or less often than its [`Fault::times`].
    pub async fn check_faults_used(&self) -> Result<()> {
        let UnusedFaults { faults } = self.controls.call(&Request::get("/faults/unused")).await?;
        let messages = Vec::from_iter(faults.into_iter().map(|fault| fault.message));
        if messages.is_empty() { Ok(()) } else { Err(Error::Ephemeral(messages.join("; "))) }
    }

    /// Removes all faults.
    pub async fn clear_faults(&self) -> Result<()> {
        self.control(Request::new(Method::DELETE, "/faults")).await
    }

    /// Lists the requests to the API, in their order of arrival.
    pub async fn requests(&self) -> Result<Vec<ReceivedRequest>> {
        Ok(self.controls.call::<Requests>(&Request::get("/requests")).await?.requests)
    }

    /// Empties the list of requests.
    pub async fn clear_requests(&self) -> Result<()> {
        self.control(Request::new(Method::DELETE, "/requests")).await
    }

    /// Ends the sessions that clients have got at [`Self::auth_url`]. Their credentials stay valid. Fails if no client
    /// has ever signed in.
    pub async fn end_sessions(&self) -> Result<()> {
        self.control(Request::new(Method::DELETE, "/sessions")).await
    }

    /// Holds the publishing of changes, makes it fail, or releases it.
    pub async fn set_publishing(&self, mode: Publishing) -> Result<()> {
        self.control(Request::new(Method::PUT, "/publishing").json(&json!({"mode": mode}))?).await
    }

    /// Waits until the name servers serve all changes. Fails if publishing is held or failing, or after a minute.
    pub async fn wait_until_served(&self) -> Result<()> {
        self.control(Request::new(Method::POST, "/publishing/wait")).await
    }

    /// Makes a fake name server serve each later change this late. Numbers start at 1.
    pub async fn set_nameserver_lag(&self, number: usize, lag: Duration) -> Result<()> {
        let request = Request::new(Method::PATCH, format!("/nameservers/{number}"));
        self.control(request.json(&json!({"lag_ms": u64::try_from(lag.as_millis()).unwrap_or(u64::MAX)}))?)
            .await
    }

    /// Makes a fake name server fail, or work again. Numbers start at 1.
    pub async fn set_nameserver_behaviour(&self, number: usize, behaviour: Behaviour) -> Result<()> {
        let request = Request::new(Method::PATCH, format!("/nameservers/{number}"));
        self.control(request.json(&json!({"behaviour": behaviour}))?).await
    }

    /// Lists the queries to a fake name server, without Ordain's own.
    pub async fn queries(&self, number: usize) -> Result<Vec<ReceivedQuery>> {
        Ok(self
            .controls
            .call::<Queries>(&Request::get(format!("/nameservers/{number}/queries")))
            .await?
            .queries)
    }

    /// Empties the list of a fake name server's queries.
    pub async fn clear_queries(&self, number: usize) -> Result<()> {
        self.control(Request::new(Method::DELETE, format!("/nameservers/{number}/queries"))).await
    }

    /// Advances the server's clock and runs each periodic task, so that tokens expire and zones are purged.
    pub async fn skip_time(&self, time: Duration) -> Result<()> {
        let request = Request::new(Method::POST, "/time/skip");
        self.control(request.json(&json!({"seconds": time.as_secs_f64()}))?).await
    }

    /// Keeps the present data, such as zones, tokens and quotas, for [`Self::reset`].
    pub async fn save_seed(&self) -> Result<()> {
        self.control(Request::new(Method::POST, "/seed")).await
    }

    /// Returns to the saved data, or to that of the start, and undoes all controls. It closes all connections.
    pub async fn reset(&self) -> Result<()> {
        self.control(Request::new(Method::POST, "/reset")).await
    }

    async fn control(&self, request: Request) -> Result<()> {
        self.controls.call::<IgnoredAny>(&request).await.map(drop)
    }
}
