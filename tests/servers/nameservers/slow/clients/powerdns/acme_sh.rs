//! Replays acme.sh's `dns_pdns` for a wildcard certificate. It searches the text of responses instead of parsing them.

use fancy_regex::Regex;
use serde_json::json;

use super::super::setup::Setup;
use crate::support::client::Client as _;
use crate::support::dnssec::ORIGIN;
use crate::support::powerdns::{KeyHolder, ZONES, delete, replace, with};

const CHALLENGE: &str = "_acme-challenge.example.org.";

/// The longest suffix of the challenge's name that occurs as a name in the list of zones.
fn find_zone(api: &KeyHolder) -> &'static str {
    let list = api.get(ZONES).text;
    let mut suffixes = std::iter::successors(Some(CHALLENGE), |name| Some(name.split_once('.')?.1));
    suffixes.find(|name| list.contains(&format!("\"name\":\"{name}\""))).unwrap()
}

/// The values between the challenge's name and the next closing bracket.
fn values(api: &KeyHolder, zone: &str) -> Vec<String> {
    let text = api.get(&format!("{ZONES}/{zone}")).text;
    let Some((_, rest)) = text.split_once(&format!("\"name\":\"{CHALLENGE}")) else { return Vec::new() };
    let value = Regex::new(r#"content":"\\"([^\\]*)"#).unwrap();
    value.captures_iter(rest.split(']').next().unwrap()).map(|found| found.unwrap()[1].to_owned()).collect()
}

fn write(api: &KeyHolder, zone: &str, values: &[String]) {
    let quoted: Vec<String> = values.iter().map(|value| format!("\"{value}\"")).collect();
    let quoted: Vec<&str> = quoted.iter().map(String::as_str).collect();
    api.patch_rrsets(zone, &[with(replace(CHALLENGE, "TXT", &quoted), "ttl", 60)]).is(204);
}

#[test]
fn keeps_both_challenges_and_removes_each() {
    let (setup, api) = Setup::with_token("acme", &[ORIGIN], "");
    let zone = find_zone(&api);
    let notify =
        || assert!(api.request("PUT", &format!("{ZONES}/{zone}/notify"), None).is(200)["result"].is_string());
    let served = |values: &[&str]| {
        let records: Vec<_> = values.iter().map(|value| format!("{CHALLENGE} 60 TXT \"{value}\"")).collect();
        setup.assert_publishes(ORIGIN, &records);
    };
    for value in ["first_-1", "second"] {
        write(&api, zone, &[vec![value.to_owned()], values(&api, zone)].concat());
        notify();
        // A comment must not hide the values.
        let comment = json!({"name": CHALLENGE, "type": "TXT", "changetype": "REPLACE", "comments": [{"content": "x"}]});
        api.patch_rrsets(zone, &[comment]).is(204);
    }
    served(&["first_-1", "second"]);

    for (value, left) in [("first_-1", &["second"][..]), ("second", &[])] {
        let mut others = values(&api, zone);
        others.retain(|other| other != value);
        api.patch_rrsets(zone, &[delete(CHALLENGE, "TXT")]).is(204);
        if !others.is_empty() {
            write(&api, zone, &others);
        }
        notify();
        served(left);
    }
}
