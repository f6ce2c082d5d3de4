//! The JSON that the control port takes and returns.

use std::collections::BTreeMap;
use std::time::Duration;

use actix_web::http::Method;
use ordain_domain::zone::publishing::Publishing;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use super::Command;
use crate::dns::fake_server::{FakeServer, ReceivedQuery, ServerBehaviour};
use crate::http::intercept::{Effect, Outcome, ReceivedRequest, Response, Selector, UnusedFault};

/// Ten years, so that many skips still give a date that the API can print.
const MAX_SKIP_SECONDS: f64 = 3650.0 * 86_400.0;
const MAX_DELAY_MS: u64 = 3_600_000;

/// A body's members. Each is read by itself, so that an error can name it.
struct Members(Map<String, Value>);

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Mode {
    Normal,
    Held,
    Failing,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Behaviour {
    Normal,
    Silent,
    Refusing,
    Failing,
}

impl Members {
    fn parse(body: &[u8], known: &[&str]) -> Result<Self, String> {
        let members: Map<String, Value> =
            serde_json::from_slice(body).map_err(|error| format!("the body is no JSON object: {error}"))?;
        if let Some(name) = members.keys().find(|name| !known.contains(&name.as_str())) {
            return Err(format!("the member {name:?} is unknown; there are {}", known.join(", ")));
        }
        Ok(Self(members))
    }

    fn optional<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, String> {
        Option::deserialize(self.0.get(name).unwrap_or(&Value::Null))
            .map_err(|error| format!("{name}: {error}"))
    }

    fn required<T: DeserializeOwned>(&self, name: &str) -> Result<T, String> {
        self.optional(name)?.ok_or_else(|| format!("{name} is missing"))
    }

    fn duration(&self, name: &str) -> Result<Option<Duration>, String> {
        match self.optional(name)? {
            Some(millis) if millis > MAX_DELAY_MS => Err(format!("{name} must be at most {MAX_DELAY_MS}")),
            millis => Ok(millis.map(Duration::from_millis)),
        }
    }
}

pub(super) fn fault(body: &[u8]) -> Result<(Selector, Effect), String> {
    let choice = ["method", "path", "project", "query", "body_contains", "times", "skip"];
    let outcome = ["status", "headers", "body", "carry_out", "delay_ms", "lose_response"];
    let members = Members::parse(body, &[choice.as_slice(), &outcome].concat())?;
    let method = members.optional::<String>("method")?.map(|method| {
        method
            .to_ascii_uppercase()
            .parse::<Method>()
            .map_err(|_| format!("method: {method:?} is no HTTP method"))
    });
    let selector = Selector {
        project: members.optional("project")?,
        query: members.optional::<BTreeMap<_, _>>("query")?.into_iter().flatten().collect(),
        body_contains: members.optional("body_contains")?,
        skip: members.optional("skip")?.unwrap_or(0),
        times: members.optional("times")?,
        ..Selector::of_route(method.transpose()?, &members.required::<String>("path")?)?
    };
    if selector.times == Some(0) {
        return Err("times must be at least 1".into());
    }
    Ok((selector, effect(&members)?))
}

fn effect(members: &Members) -> Result<Effect, String> {
    let status = members.optional("status")?;
    let headers = members.optional::<BTreeMap<String, String>>("headers")?;
    let body = members.optional::<String>("body")?;
    if status.is_none() && (headers.is_some() || body.is_some()) {
        return Err("headers and body need a status".into());
    }
    let delay = members.duration("delay_ms")?;
    let carries_out = members.optional("carry_out")?.unwrap_or(false);
    let outcome = match (status, members.optional("lose_response")?.unwrap_or(false)) {
        (Some(status @ 200..=599), false) => {
            let headers = headers.iter().flatten().map(|(name, value)| (name.as_str(), value.as_str()));
            Response::new(status, &Vec::from_iter(headers), body.as_deref())?.into_outcome(carries_out)
        }
        (Some(_), false) => return Err("status must be from 200 to 599".into()),
        (Some(_), true) => {
            return Err(
                "a lost response has no status; for an error after the write, give status and carry_out"
                    .into(),
            );
        }
        (None, true) => Outcome::LoseResponse,
        (None, false) if delay.is_some() => Outcome::Pass,
        (None, false) => return Err("give status, delay_ms or lose_response".into()),
    };
    Ok(Effect { outcome, delay: delay.unwrap_or_default() })
}

pub(super) struct NameserverChange {
    lag: Option<Duration>,
    behaviour: Option<Behaviour>,
}

impl NameserverChange {
    pub(super) fn parse(body: &[u8]) -> Result<Self, String> {
        let members = Members::parse(body, &["lag_ms", "behaviour"])?;
        match (members.duration("lag_ms")?, members.optional("behaviour")?) {
            (None, None) => Err("give lag_ms or behaviour".into()),
            (lag, behaviour) => Ok(Self { lag, behaviour }),
        }
    }

    pub(super) fn makes_trouble(&self) -> bool {
        self.lag.is_some_and(|lag| !lag.is_zero())
            || !matches!(self.behaviour, None | Some(Behaviour::Normal))
    }

    pub(super) fn apply(self, server: &FakeServer) {
        if let Some(lag) = self.lag {
            server.lag(lag);
        }
        if let Some(behaviour) = self.behaviour {
            server.behave(match behaviour {
                Behaviour::Normal => ServerBehaviour::Normal,
                Behaviour::Silent => ServerBehaviour::Silent,
                Behaviour::Refusing => ServerBehaviour::Refusing,
                Behaviour::Failing => ServerBehaviour::Failing,
            });
        }
    }
}

pub(super) fn publishing(body: &[u8]) -> Result<Command, String> {
    Ok(Command::SetPublishing(match Members::parse(body, &["mode"])?.required("mode")? {
        Mode::Normal => Publishing::Normal,
        Mode::Held => Publishing::Held,
        Mode::Failing => Publishing::Failing,
    }))
}

pub(super) fn skip(body: &[u8]) -> Result<Command, String> {
    let seconds: f64 = Members::parse(body, &["seconds"])?.required("seconds")?;
    if !(0.0..=MAX_SKIP_SECONDS).contains(&seconds) {
        return Err(format!("seconds must be from 0 to {MAX_SKIP_SECONDS}, which is ten years"));
    }
    Ok(Command::SkipTime(Duration::from_secs_f64(seconds)))
}

pub(super) fn faults(faults: &[UnusedFault]) -> Value {
    let faults = faults.iter().map(|fault| {
        let Selector { method, pattern, times, .. } = &fault.selector;
        let method = method.as_ref().map(Method::as_str);
        json!({ "method": method, "path": pattern, "times": times, "fired": fault.fired, "message": fault.to_string() })
    });
    json!({ "faults": Vec::from_iter(faults) })
}

pub(super) fn queries(queries: &[ReceivedQuery]) -> Value {
    let query = |query: &ReceivedQuery| json!({ "time_ms": query.time.millis(), "name": query.name, "type": query.kind.to_string() });
    json!({ "queries": Vec::from_iter(queries.iter().map(query)) })
}

pub(super) fn requests(requests: &[ReceivedRequest]) -> Value {
    json!({ "requests": Vec::from_iter(requests.iter().map(request)) })
}

fn request(request: &ReceivedRequest) -> Value {
    let headers = request.headers.keys().map(|name| {
        let values = request.headers.get_all(name).map(|value| String::from_utf8_lossy(value.as_bytes()));
        (name.as_str(), Vec::from_iter(values).join(", "))
    });
    json!({
        "time_ms": request.time.millis(),
        "method": request.method.as_str(),
        "path": request.path,
        "query": request.query,
        "headers": BTreeMap::from_iter(headers),
        "body": String::from_utf8_lossy(&request.body),
        "project": request.project,
        "user": request.user,
        "status": request.status,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_of_a_fault_names_its_cause() {
        for (rest, cause) in [
            (r#""status": 503, "time": 2"#, r#""time" is unknown"#),
            (r#""status": "503""#, "status: invalid type"),
            (r#""status": 100"#, "from 200 to 599"),
            (r#""status": 503, "times": 0"#, "at least 1"),
            (r#""status": 503, "skip": -1"#, "skip: invalid value"),
            (r#""status": 504, "lose_response": true"#, "give status and carry_out"),
            (r#""carry_out": true"#, "give status, delay_ms or lose_response"),
            (r#""status": 503, "query": "name=a""#, "query: invalid type"),
            (r#""delay_ms": 1, "body": "x""#, "need a status"),
            (r#""delay_ms": 3600001"#, "at most"),
            (r#""status": 429, "headers": {"Retry After": "1"}"#, "invalid header name"),
            (r#""status": 503,"#, "no JSON object"),
        ] {
            let body = format!(r#"{{"method": "get", "path": "/v2/zones", {rest}}}"#);
            let refusal = fault(body.as_bytes()).unwrap_err();
            assert!(refusal.contains(cause), "{rest}: {refusal}");
        }
    }
}
