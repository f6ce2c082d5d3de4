//! Every route of the PowerDNS API, with tokens that have rules or only read.

use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::dnssec::ORIGIN;
use crate::support::powerdns::{KeyHolder, SERVER, ZONES, contents, delete, replace, serve, with};

const OTHER: &str = "example.com.";
const GONE: &str = "gone.example.";
const CHALLENGE: &str = "_acme-challenge.example.org.";
const WWW: &str = "www.example.org.";

fn token(owner: &KeyHolder, body: &Value) -> KeyHolder {
    let key = owner.post("/v2/tokens", body).is(201)["token"].as_str().unwrap().to_owned();
    KeyHolder { key, ..owner.clone() }
}

fn limited_to(owner: &KeyHolder, zone: &str) -> KeyHolder {
    let id = &owner.read(&format!("/v2/zones?name={zone}"))["zones"][0]["id"];
    let rule = json!({"zone_id": id, "names": ["_acme-challenge.*"], "types": ["TXT"]});
    token(owner, &json!({"name": zone.replace('.', "-"), "rules": [rule]}))
}

#[test]
fn each_route_allows_only_what_the_token_does() {
    let folder = tempfile::tempdir().unwrap();
    let (_server, owner) = serve(folder.path(), None, "");
    for zone in [ORIGIN, OTHER, GONE] {
        owner.create(zone);
    }
    owner.patch_rrsets(ORIGIN, &[replace(WWW, "A", &["192.0.2.1"])]).is(204);
    let (limited, orphan) = (limited_to(&owner, ORIGIN), limited_to(&owner, GONE));
    let reader = token(&owner, &json!({"name": "reader", "roles": ["reader"]}));
    // A later zone of the same name is not the rule's.
    owner.delete(&format!("{ZONES}/{GONE}")).is(204);
    owner.create(GONE);

    let [zone, other, gone] = [ORIGIN, OTHER, GONE].map(|name| format!("{ZONES}/{name}"));
    let patch = |rrsets: &[Value]| Some(json!({"rrsets": rrsets}));
    let challenge = replace(CHALLENGE, "TXT", &["\"allowed\""]);
    let address = replace(WWW, "A", &["192.0.2.2"]);
    let comment = with(with(address.clone(), "records", Value::Null), "comments", json!([{"content": "x"}]));
    // The statuses of `limited`, `reader` and `orphan`.
    let cases = [
        ("GET", "/api".to_owned(), None, [200, 200, 200]),
        ("GET", "/api/v1/servers".to_owned(), None, [200, 200, 200]),
        ("GET", SERVER.to_owned(), None, [200, 200, 200]),
        ("GET", format!("{SERVER}/config"), None, [200, 200, 200]),
        ("GET", format!("{zone}/cryptokeys"), None, [403, 200, 403]),
        ("POST", format!("{zone}/cryptokeys"), Some(json!({"active": true})), [403, 403, 403]),
        ("POST", ZONES.to_owned(), Some(json!({"name": "new.example.", "kind": "Native"})), [403, 403, 403]),
        ("POST", ZONES.to_owned(), Some(json!({"name": OTHER, "kind": "Native"})), [403, 403, 403]),
        ("GET", zone.clone(), None, [200, 200, 404]),
        ("GET", format!("{zone}?rrset_name={WWW}"), None, [200, 200, 404]),
        ("GET", other.clone(), None, [404, 200, 404]),
        ("GET", gone.clone(), None, [404, 200, 404]),
        ("PUT", format!("{zone}/notify"), None, [200, 200, 404]),
        ("PUT", format!("{other}/notify"), None, [404, 200, 404]),
        ("PUT", zone.clone(), Some(json!({"account": "x"})), [403, 403, 403]),
        ("DELETE", zone.clone(), None, [403, 403, 403]),
        ("DELETE", other.clone(), None, [403, 403, 403]),
        ("PATCH", zone.clone(), patch(&[delete(CHALLENGE, "TXT")]), [204, 403, 404]),
        ("PATCH", zone.clone(), patch(&[challenge]), [204, 403, 404]),
        ("PATCH", zone.clone(), patch(&[delete(CHALLENGE, "TXT"), address]), [403, 403, 404]),
        ("PATCH", zone.clone(), patch(&[replace(CHALLENGE, "A", &["192.0.2.2"])]), [403, 403, 404]),
        ("PATCH", zone.clone(), patch(&[delete(WWW, "A")]), [403, 403, 404]),
        ("PATCH", zone.clone(), patch(&[comment]), [403, 403, 404]),
        // Outside the rules, even what would change nothing is refused.
        ("PATCH", zone.clone(), patch(&[delete(WWW, "TXT")]), [403, 403, 404]),
        (
            "PATCH",
            other,
            patch(&[replace("_acme-challenge.example.com.", "TXT", &["\"x\""])]),
            [404, 403, 404],
        ),
        (
            "PATCH",
            gone,
            patch(&[replace("_acme-challenge.gone.example.", "TXT", &["\"x\""])]),
            [404, 403, 404],
        ),
    ];
    for (method, path, body, statuses) in cases {
        for (api, status) in [&limited, &reader, &orphan].into_iter().zip(statuses) {
            api.request(method, &path, body.as_ref()).is(status);
        }
    }

    let listed = |api: &KeyHolder, query: &str| -> Vec<Value> {
        api.read(&format!("{ZONES}{query}"))
            .as_array()
            .unwrap()
            .iter()
            .map(|zone| zone["name"].clone())
            .collect()
    };
    assert_eq!(listed(&limited, ""), [ORIGIN]);
    assert_eq!(listed(&reader, ""), [OTHER, ORIGIN, GONE]);
    assert!(listed(&limited, "?zone=example.com.").is_empty() && listed(&orphan, "").is_empty());
    assert_eq!(contents(&owner.rrset(ORIGIN, CHALLENGE, "TXT")["records"]), ["\"allowed\""]);
    let www = owner.rrset(ORIGIN, WWW, "A");
    assert_eq!((contents(&www["records"]), &www["comments"]), (vec!["192.0.2.1".to_owned()], &json!([])));
    let stored = owner.read(&zone);
    assert_eq!((stored["rrsets"].as_array().unwrap().len(), &stored["account"]), (4, &json!("")));
}
