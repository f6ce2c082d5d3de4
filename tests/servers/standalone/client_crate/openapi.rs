//! Compares the crate's types with `/openapi.json`.

use std::fmt::Debug;

use ordain::testing::conforms;
use ordain_client::{
    Action, Alias, Applied, AppliedChange, Change, ChangeSet, Effect, Export, Finding, Import, NewToken,
    NewZone, Recordset, RecordsetUpdate, Remark, Request, Status, Timestamp, Token, TokenRule, Zone,
    ZoneKind, ZoneUpdate,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{host, options};

struct Document(Value);

/// Which of the values that a schema allows a sample has.
#[derive(Clone, Copy, PartialEq)]
enum Sample {
    /// Every field, and none is null.
    Full,
    /// Only the required fields, and null wherever that is allowed.
    Least,
}

impl Document {
    async fn read() -> Self {
        let server = options().start().await.unwrap();
        Self(server.client().call(&Request::get("/openapi.json")).await.unwrap())
    }

    fn schema(&self, name: &str) -> &Value {
        &self.0["components"]["schemas"][name]
    }

    fn sample(&self, field: &str, schema: &Value, sample: Sample) -> Value {
        if sample == Sample::Least && conforms(&self.0, schema, &Value::Null).is_ok() {
            return Value::Null;
        }
        if let Some(reference) = schema["$ref"].as_str() {
            return self.sample(field, self.0.pointer(&reference[1..]).unwrap(), sample);
        }
        if let Some(first) = schema["anyOf"].get(0) {
            return self.sample(field, first, sample);
        }
        let is_wanted = |name: &str| {
            sample == Sample::Full || schema["required"].to_string().contains(&format!("\"{name}\""))
        };
        match schema["type"].get(0).unwrap_or(&schema["type"]).as_str().unwrap() {
            _ if schema["enum"].is_array() => schema["enum"][0].clone(),
            "string" if field.ends_with("_at") => json!("2026-01-01T00:00:00.000000"),
            "string" => json!("text"),
            "integer" => json!(u32::MAX),
            "boolean" => json!(true),
            "array" => json!([self.sample(field, &schema["items"], sample)]),
            _ => {
                let fields = schema["properties"]
                    .as_object()
                    .into_iter()
                    .flatten()
                    .filter(|(name, _)| is_wanted(name));
                Value::Object(
                    fields.map(|(name, schema)| (name.clone(), self.sample(name, schema, sample))).collect(),
                )
            }
        }
    }

    /// The type reads whatever the schema allows, and has no field that the schema lacks.
    fn check_reply<T: Serialize + DeserializeOwned>(&self, name: &str) {
        for sample in [Sample::Full, Sample::Least] {
            let json = self.sample("", self.schema(name), sample);
            let read = T::deserialize(&json).unwrap_or_else(|error| panic!("{name}: {error} in {json}"));
            for field in json!(read).as_object().unwrap().keys() {
                assert!(self.schema(name)["properties"].get(field).is_some(), "{name} has no field {field}");
            }
        }
    }

    fn check_enum<T: DeserializeOwned + Debug>(&self, name: &str) {
        for value in self.schema(name)["enum"].as_array().unwrap() {
            assert!(!format!("{:?}", T::deserialize(value).unwrap()).starts_with("Other"), "{name}: {value}");
        }
        assert!(format!("{:?}", T::deserialize(json!("LATER")).unwrap()).starts_with("Other"), "{name}");
    }

    fn check_request(&self, name: &str, body: &impl Serialize) {
        let body = json!(body);
        assert_eq!(
            conforms(&self.0, self.schema(name), &body).map_err(|why| why.to_string()),
            Ok(()),
            "{body}"
        );
        for field in body.as_object().unwrap().keys() {
            assert!(self.schema(name)["properties"].get(field).is_some(), "{name} has no field {field}");
        }
    }
}

#[tokio::test]
async fn types_fit_the_document() {
    let document = Document::read().await;
    document.check_reply::<Zone>("Zone");
    document.check_reply::<Recordset>("Recordset");
    document.check_reply::<Alias>("AliasState");
    document.check_reply::<Applied>("Changeset");
    document.check_reply::<AppliedChange>("ChangesetResult");
    document.check_reply::<Remark>("ZoneWarning");
    document.check_reply::<Import>("Import");
    document.check_reply::<Finding>("ImportFinding");
    document.check_reply::<Export>("Export");
    document.check_reply::<Token>("Token");

    document.check_enum::<Status>("PropagationStatus");
    document.check_enum::<Status>("TaskStatus");
    document.check_enum::<Action>("PendingAction");
    document.check_enum::<ZoneKind>("ZoneType");
    document.check_enum::<Effect>("ChangeEffect");

    let recordset = || host("www", "192.0.2.1").ttl(60).description("web");
    let primary =
        NewZone::primary("example.org.", "a@example.org").ttl(60).description("ours").attribute("a", "b");
    document.check_request("NewZone", &primary);
    document.check_request("NewZone", &NewZone::secondary("example.org.", ["192.0.2.1"]));
    let update = ZoneUpdate::new().email("a@example.org").ttl(60).description(None).masters(["192.0.2.1"]);
    document.check_request("ZoneUpdate", &update);
    document.check_request("NewRecordset", &recordset());
    document.check_request(
        "RecordsetUpdate",
        &RecordsetUpdate::new().records(["192.0.2.1"]).ttl(None).description(None),
    );
    let changes =
        [Change::create, Change::replace, Change::upsert].map(|change| change(recordset()).if_match(1));
    for change in changes.iter().chain([&Change::delete("www.example.org.", "A")]) {
        document.check_request("ChangesetItem", change);
    }
    document.check_request("NewChangeset", &ChangeSet::new(changes).if_serial(1).dry_run());
    let rule =
        TokenRule::zone("0c9c3a51-5d3e-4b0e-9a57-0b8f6f7d2f10").names(["www.example.org."]).types(["A"]);
    document.check_request("TokenRule", &rule);
    let token = NewToken::new("robot").roles(["member"]).rule(rule).networks(["192.0.2.0/24"]);
    document.check_request("NewToken", &token.expires_at(Timestamp::now()));
}
