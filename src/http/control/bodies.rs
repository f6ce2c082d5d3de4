//! The JSON that the control port takes and returns.

use std::collections::BTreeMap;
use std::time::Duration;

use actix_web::http::Method;
use ordain_domain::zone::publishing::Publishing;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use super::Command;
use crate::http::intercept::{Effect, ReceivedRequest, Selector};
use crate::http::path_pattern;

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
}

pub(super) fn fault(body: &[u8]) -> Result<(Selector, Effect), String> {
    let known = ["method", "path", "times", "skip", "status", "headers", "body", "delay_ms", "lose_response"];
    let members = Members::parse(body, &known)?;
    let method = members.required::<String>("method")?.to_ascii_uppercase();
    let selector = Selector {
        method: method.parse::<Method>().map_err(|_| format!("method: {method:?} is no HTTP method"))?,
        pattern: members.required("path")?,
        skip: members.optional("skip")?.unwrap_or(0),
        times: members.optional("times")?.unwrap_or(usize::MAX),
    };
    if selector.times == 0 {
        return Err("times must be at least 1".into());
    }
    path_pattern::check_route(&selector.method, &selector.pattern)?;
    Ok((selector, effect(&members)?))
}

fn effect(members: &Members) -> Result<Effect, String> {
    let status = members.optional("status")?;
    let headers = members.optional::<BTreeMap<String, String>>("headers")?;
    let body = members.optional::<String>("body")?;
    if status.is_none() && (headers.is_some() || body.is_some()) {
        return Err("headers and body need a status".into());
    }
    let loses_response = members.optional("lose_response")?.unwrap_or(false);
    match (status, members.optional("delay_ms")?, loses_response) {
        (Some(status @ 200..=599), None, false) => {
            let headers = headers.iter().flatten().map(|(name, value)| (name.as_str(), value.as_str()));
            Effect::respond(status, &Vec::from_iter(headers), body.as_deref())
        }
        (Some(_), None, false) => Err("status must be from 200 to 599".into()),
        (None, Some(millis @ 0..=MAX_DELAY_MS), false) => Ok(Effect::Delay(Duration::from_millis(millis))),
        (None, Some(_), false) => Err(format!("delay_ms must be at most {MAX_DELAY_MS}")),
        (None, None, true) => Ok(Effect::LoseResponse),
        _ => Err("give exactly one of status, delay_ms and lose_response".into()),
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

pub(super) fn faults(faults: &[Selector]) -> Value {
    let faults = faults.iter().map(|fault| json!({ "method": fault.method.as_str(), "path": fault.pattern }));
    json!({ "faults": Vec::from_iter(faults) })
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
            (r#""status": 503, "delay_ms": 1"#, "exactly one"),
            (r#""lose_response": false"#, "exactly one"),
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
