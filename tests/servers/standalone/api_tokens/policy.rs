//! The user that policy rules see for an API token.

use std::process::Command;

use serde_json::json;

use crate::support::client::{Client as _, Scope as _};
use crate::support::doctor::Diagnosis;
use crate::support::part::program;
use crate::support::server::Server;
use crate::support::tokens::{BY_TOKEN, Holder};

#[test]
fn rules_trust_a_token_by_its_id_and_never_by_its_name() {
    let folder = tempfile::tempdir().unwrap();
    let (policy, config) = (folder.path().join("policy.yaml"), folder.path().join("ordain.toml"));
    let by_name = "all_tenants: 'role:admin or user_id:token:backup'\n\
                   create_zone: 'role:member and not user_id:token:backup'\n";
    std::fs::write(&policy, by_name).unwrap();
    let mut server = Server::serve_natively(folder.path(), &format!("{BY_TOKEN}policy.file = {policy:?}\n"));
    let [operator, tenant] =
        ["ops", "p2"].map(|project| Holder::of_static(server.api(), &config, project, "member"));
    let [backup, same_name] = [&operator, &tenant].map(|owner| owner.token(&json!({"name": "backup"})));
    let id = operator.read("/v2/tokens")["tokens"][0]["id"].clone();
    let named_like_the_id = tenant.token(&json!({"name": id}));
    let list_all = |holder: &Holder| {
        holder.with_headers(&[("X-Auth-All-Projects", "true")]).get("/v2/recordsets").status
    };
    assert_eq!([&backup, &same_name].map(list_all), [403, 403]);
    // The rule that excludes the token still does so, and excludes no other caller.
    backup.post("/v2/zones", json!({"name": "a.example.", "email": "a@example.org"})).is(403);
    named_like_the_id.zone("b.example.");

    let command = |arguments: &[&str]| {
        let mut command = Command::new(program());
        command.args(arguments).arg("--config").arg(&config);
        command
    };
    let warnings = || String::from_utf8(command(&["config", "check"]).output().unwrap().stderr).unwrap();
    let old_form = "line 1: rule all_tenants: user_id:token:backup grants nothing";
    assert!(warnings().contains(old_form), "{}", warnings());
    Diagnosis::of(&mut command(&["doctor", "--services", "api"])).finds("files", old_form, "correct it");

    std::fs::write(&policy, format!("all_tenants: 'user_id:token:{}'\n", id.as_str().unwrap())).unwrap();
    server.kill();
    server.start_again();
    assert_eq!([&backup, &same_name, &named_like_the_id].map(list_all), [200, 403, 403]);
    assert!(!warnings().contains("user_id"), "{}", warnings());
}
