//! `ordain token` over the API, and how it chooses between the API and the database.

use std::fs::{File, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::part::program;
use crate::support::server::Server;
use crate::support::tokens::{BY_TOKEN, Holder};

#[test]
fn tokens_are_managed_over_the_api_and_in_the_database() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), BY_TOKEN);
    let admin = Holder::of_static(server.api(), &folder.path().join("ordain.toml"), "p1", "admin");
    let (org, net) = (admin.zone("example.org."), admin.zone("example.net."));
    let run_with = |variables: &[(&str, &str)], code: i32, arguments: &str| {
        let mut command = Command::new(program());
        command.arg("token").args(arguments.split(' ')).current_dir(folder.path()).env_clear();
        command.env("ORDAIN_URL", format!("http://{}", server.api())).env("ORDAIN_TOKEN", &admin.secret);
        let output = command.envs(variables.iter().copied()).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{arguments}: {text}");
        text
    };
    let run = |code, arguments: &str| run_with(&[], code, arguments);

    let rule = "--zone example.org --zone example.net --names _acme-challenge.* --types txt";
    let secret = run(0, &format!("create certbot {rule} --days 30 --networks 127.0.0.1")).trim().to_owned();
    let certbot = Holder { api: server.api(), secret };
    certbot.recordset(&net, "_acme-challenge.example.net.", "TXT", "x");
    let shown: Value = serde_json::from_str(&run(0, "show certbot --json")).unwrap();
    assert_eq!(shown["rules"][0], json!({"zone_id": org, "names": ["_acme-challenge.*"], "types": ["TXT"]}));
    assert!(shown["expires_at"].is_string() && shown["networks"] == json!(["127.0.0.1/32"]), "{shown}");
    assert!(run(0, "show certbot").contains("example.net. (TXT at _acme-challenge.*)"));
    run(0, "create watcher --zone example.org --read-only");
    assert!(run(0, "show watcher").contains("example.org. (read only)"));
    run(2, "create x --types TXT");

    let both = "create home --zone example.org --zone example.net --names";
    assert!(run(1, &format!("{both} home.example.org.")).contains("matches a name in example.net."));
    assert!(run(1, &format!("{both} a.*,home.example.com.")).contains("'home.example.com.' in --names"));
    for names in ["shop", "shop.example.org", "a.*,shop"] {
        let refusal = run(1, &format!("create shop --zone example.org --names {names}"));
        assert!(refusal.contains("with its final dot, as in 'shop.example.org.'"), "{refusal}");
    }
    let home = run(0, &format!("{both} home.example.org.,home.example.net.,a.* --json"));
    assert_eq!(
        serde_json::from_str::<Value>(&home).unwrap()["rules"],
        json!([
            {"zone_id": org, "names": ["home.example.org.", "a.*"], "types": null},
            {"zone_id": net, "names": ["home.example.net.", "a.*"], "types": null},
        ])
    );
    run(0, "revoke home");

    run(0, &format!("create colleague --project p2 --url http://{}", server.api()));
    let listed = run(0, "list");
    assert!(listed.lines().count() == 4 && listed.contains("note: static tokens are not listed"), "{listed}");
    assert!(run(0, "list --all-projects").contains("colleague"));
    run(0, "revoke certbot");
    certbot.get("/v2/zones").is(401);
    run(1, "revoke --created-by p1-*");
    assert_eq!(run(0, "revoke --created-by p1-admin --all-projects").lines().count(), 3);
    let [own, _] = ["own", "later"].map(|name| admin.token(&json!({ "name": name })));
    let revoked = run_with(&[("ORDAIN_TOKEN", &own.secret)], 0, "revoke --created-by p1-admin");
    assert!(revoked.lines().last().unwrap().starts_with("own "), "{revoked}");
    assert_eq!(run(0, "list --all-projects").lines().count(), 1);

    // The released forms mean the database, although ORDAIN_TOKEN is set.
    let configured = [("ORDAIN_CONFIG", "ordain.toml")];
    let made = run_with(&configured, 0, "create typo --project p1 --roles memebr");
    assert!(made.contains("warning: no policy rule mentions the role memebr"), "{made}");
    assert!(!run(0, "create plain --project p1 --roles member --config ordain.toml").contains("warning"));
    assert!(run_with(&configured, 0, "list").contains("plain\tplain\tp1\tmember,reader\t"));
    let beside_a_test = [configured[0], ("ORDAIN_URL", "http://127.0.0.1:9")];
    for arguments in ["create stray --project p1", "revoke typo"] {
        assert!(run_with(&beside_a_test, 1, arguments).contains("choose one with --url or --config"));
    }
    run_with(&configured, 0, "revoke typo");
    // The shell that made a token over the API also lists and revokes it.
    run_with(&configured, 0, "create grace");
    let listed = run_with(&configured, 0, "list");
    assert!(listed.contains("plain\t") && !listed.contains("grace"), "{listed}");
    assert!(listed.contains("through the API are not listed; they need --url"), "{listed}");
    assert!(run_with(&configured, 0, &format!("list --url http://{}", server.api())).contains("\ngrace "));
    run_with(&configured, 1, "revoke grace --config ordain.toml");
    run_with(&configured, 0, "revoke grace");
    run_with(&configured, 1, "revoke grace");
    let refused = run_with(&[configured[0], ("ORDAIN_TOKEN", "wrong")], 0, "list");
    assert!(refused.contains("plain\t") && refused.contains("through the API are not listed"), "{refused}");
    assert!(
        run(1, "create x --project p1 --zone example.org --config ordain.toml").contains("static tokens")
    );
    assert!(run(1, "create x --config ordain.toml").contains("--project"));
    // Two tokens, and the database's name.
    assert_eq!(run(0, "list --config ordain.toml").lines().count(), 3);
}

#[test]
fn revocation_names_the_shared_and_offered_zones_of_the_project() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), BY_TOKEN);
    let admin = Holder::of_static(server.api(), &folder.path().join("ordain.toml"), "p1", "admin");
    let names = ["shared.example.", "offered.example.", "private.example."];
    let [shared, offered, private] = names.map(|name| admin.zone(name));
    let ada = admin.token(&json!({"name": "ada"}));
    ada.post(&format!("/v2/zones/{shared}/shares"), json!({"target_project_id": "p2"})).is(201);
    let bob = admin.token(&json!({"name": "bob"}));
    bob.post(&format!("/v2/zones/{offered}/tasks/transfer_requests"), json!({})).is(201);
    // The revocation withdraws the token's own offer.
    ada.post(&format!("/v2/zones/{private}/tasks/transfer_requests"), json!({})).is(201);
    for arguments in ["token revoke ada", "token revoke p1-admin --config ordain.toml"] {
        if arguments.contains("p1-admin") {
            admin.post(&format!("/v2/zones/{private}/tasks/transfer_requests"), json!({})).is(201);
        }
        let mut command = Command::new(program());
        command.args(arguments.split(' ')).current_dir(folder.path()).env_clear();
        command.env("ORDAIN_URL", format!("http://{}", server.api())).env("ORDAIN_TOKEN", &admin.secret);
        let warnings = String::from_utf8(command.output().unwrap().stderr).unwrap();
        assert_eq!(names.map(|name| warnings.contains(name)), [true, true, false], "{arguments}: {warnings}");
    }
}

#[test]
fn file_that_gets_a_secret_is_not_readable_by_everyone() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), BY_TOKEN);
    let admin = Holder::of_static(server.api(), &folder.path().join("ordain.toml"), "p1", "admin");
    admin.zone("example.org.");
    std::fs::write(folder.path().join("designate.conf"), "[DEFAULT]\n").unwrap();
    let path = folder.path().join("output");
    for (arguments, before, after) in [
        ("token create ada", 0o644, 0o600),
        ("token create bob --json", 0o664, 0o600),
        ("token create for-a-group", 0o640, 0o640),
        ("token create static --project p1 --config ordain.toml", 0o644, 0o600),
        ("zone update-key create example.org certbot --names a.* --types TXT --bind", 0o644, 0o600),
        ("zone transfer-key create example.org partner", 0o644, 0o600),
        ("pool generate --config ordain.toml", 0o644, 0o600),
        ("db backup - --config ordain.toml", 0o644, 0o600),
        ("config convert --config-file designate.conf", 0o644, 0o600),
        ("zone export example.org", 0o644, 0o644),
    ] {
        let file = File::create(&path).unwrap();
        file.set_permissions(Permissions::from_mode(before)).unwrap();
        let mut command = Command::new(program());
        command.args(arguments.split(' ')).current_dir(folder.path()).env_clear().stdout(file);
        command.env("ORDAIN_URL", format!("http://{}", server.api())).env("ORDAIN_TOKEN", &admin.secret);
        let output = command.output().unwrap();
        assert!(output.status.success(), "{arguments}: {}", String::from_utf8_lossy(&output.stderr));
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, after, "{arguments}");
    }
}
