//! The credentials of a user who leaves are found by name, and revoked.

use std::process::Command;

use serde_json::{Value, json};

use super::{SignOnServer, token};
use crate::support::client::Client as _;
use crate::support::oidc::Provider;
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::tokens::Holder;

fn sign_in(site: &SignOnServer, provider: &Provider, subject: &str, name: &str) -> Holder {
    let claims = json!({"sub": subject, "preferred_username": name});
    provider.script(json!({"id_token": claims, "userinfo": claims}));
    Holder { api: site.server.api(), secret: token(&site.sign_in(provider, None)) }
}

/// Runs the client with the holder's token, and returns all that it prints.
#[track_caller]
fn run(holder: &Holder, code: i32, arguments: &str) -> String {
    let mut command = Command::new(program());
    command.args(arguments.split(' ')).env_clear();
    command.env("ORDAIN_URL", format!("http://{}", holder.api)).env("ORDAIN_TOKEN", &holder.secret);
    let output = command.output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{arguments}: {text}");
    text
}

fn key(holder: &Holder, zone: &str, body: &Value) -> Value {
    holder.post(&format!("/v2/zones/{zone}/update_keys"), body).is(201).body
}

#[test]
fn tokens_and_keys_are_revoked_by_their_creators_name() {
    let provider = Provider::start(free_port(), None);
    let site = SignOnServer::start(&provider.issuer, "");
    let admin = Holder::of_static(site.server.api(), site.config().as_ref(), "ops", "admin");
    let (ada, bob) = (sign_in(&site, &provider, "u-1", "ada"), sign_in(&site, &provider, "u-2", "bob"));
    let id = format!("{}#u-1", provider.issuer);
    let (org, net) = (ada.zone("example.org."), ada.zone("example.net."));
    let (ci, kept) = (ada.token(&json!({"name": "ci"})), bob.token(&json!({"name": "kept"})));
    assert_eq!(ada.read("/v2/tokens?name=ci")["tokens"][0]["created_by_name"], "ada");

    let creator = |key: &Value| json!([key["created_by"], key["created_by_name"], key["token_created_by"]]);
    let direct = key(&ada, &org, &json!({"name": "direct"}));
    assert_eq!(creator(&direct), json!([id, "ada", null]));
    assert_eq!(creator(&key(&ci, &net, &json!({"name": "by-token"}))), json!(["token:ci", "ada", id]));
    key(&bob, &net, &json!({"name": "direct", "same_as": direct["id"]}));
    // What she makes under a new name has the same id.
    let renamed = sign_in(&site, &provider, "u-1", "lovelace");
    let later = renamed.token(&json!({"name": "later"}));

    // The keys of a sign-in that has ended are left for the last command.
    let earlier = sign_in(&site, &provider, "u-1", "ada");
    let old = key(&earlier, &org, &json!({"name": "old"}));
    key(&bob, &net, &json!({"name": "old", "same_as": old["id"]}));
    earlier.delete("/console/login").is(204);

    for (command, deleted) in [
        ("token revoke --sign-ins", ["direct of example.org.", "direct of example.net."].as_slice()),
        ("token revoke", &["by-token of example.net."]),
    ] {
        let revoked = run(&admin, 0, &format!("{command} --created-by ada --all-projects"));
        assert!(revoked.lines().count() == 3 + deleted.len() && revoked.contains(&id), "{revoked}");
        assert!(
            deleted.iter().all(|key| revoked.contains(&format!("deleted the update key {key}"))),
            "{revoked}"
        );
    }
    let statuses = [&ada, &renamed, &ci, &later, &bob, &kept].map(|one| one.get("/v2/zones").status);
    assert_eq!(statuses, [401, 401, 401, 401, 200, 200]);

    let keys = "zone update-key delete --created-by";
    assert!(run(&admin, 1, &format!("{keys} ada")).contains("no update key"));
    run(&admin, 2, &format!("{keys}= --all-projects"));
    assert_eq!(run(&bob, 0, "zone update-key list example.org --created-by ada").lines().count(), 2);
    let deleted = run(&admin, 0, &format!("{keys} ada --all-projects"));
    assert!(
        deleted.contains("example.org.") && deleted.contains("key old of example.net. stays"),
        "{deleted}"
    );
    let left = bob.read("/v2/update_keys")["update_keys"].take();
    assert_eq!((left.as_array().unwrap().len(), &left[0]["created_by_name"]), (1, &json!("bob")));
}

#[test]
fn name_of_two_users_revokes_nothing_and_own_sign_in_goes_last() {
    let provider = Provider::start(free_port(), None);
    let site = SignOnServer::start(&provider.issuer, "");
    let [first, own, last, other] =
        ["u-1", "u-1", "u-1", "u-2"].map(|subject| sign_in(&site, &provider, subject, "ada"));
    let refusal = run(&own, 1, "token revoke --sign-ins --created-by ada");
    assert!(refusal.contains("#u-1") && refusal.contains("#u-2"), "{refusal}");

    run(&own, 0, &format!("token revoke --sign-ins --created-by {}#u-1", provider.issuer));
    assert_eq!([first, own, last, other].map(|one| one.get("/v2/zones").status), [401, 401, 401, 200]);
}
