//! What an operator sees and does when a static token or one of the API expires.

use std::process::{Command, Output};

use ordain_store::Store;
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::metrics::Scrape;
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::server::Server;
use crate::support::tokens::{BY_TOKEN, Holder};
use crate::support::wait::until;

const STATIC: &str = "token create robot --project p1 --days 90 --config ordain.toml";
const OVER_API: &str = "token create ci --days 90";

struct Site {
    server: Server,
    admin: Holder,
    folder: tempfile::TempDir,
}

impl Site {
    fn start() -> Self {
        Self::with("")
    }

    fn with(settings: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let server = Server::serve_natively(folder.path(), &format!("{BY_TOKEN}{settings}"));
        let admin = Holder::of_static(server.api(), &folder.path().join("ordain.toml"), "p1", "admin");
        Self { server, admin, folder }
    }

    /// Returns the standard output.
    #[track_caller]
    fn run(&self, code: i32, arguments: &str) -> String {
        String::from_utf8(self.output(code, arguments).stdout).unwrap()
    }

    #[track_caller]
    fn output(&self, code: i32, arguments: &str) -> Output {
        let mut command = Command::new(program());
        command.args(arguments.split(' ')).current_dir(self.folder.path()).env_clear();
        command.env("ORDAIN_URL", format!("http://{}", self.server.api()));
        let output = command.env("ORDAIN_TOKEN", &self.admin.secret).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{arguments}: {output:?}");
        output
    }

    #[track_caller]
    fn create(&self, arguments: &str) -> Holder {
        Holder { api: self.server.api(), secret: self.run(0, arguments).trim().to_owned() }
    }

    /// Makes the tokens older. The API's cache does not notice, so a test presents a token only afterwards.
    fn age_tokens(&self, days: u64) {
        let micros = days * 86_400_000_000;
        for table in ["api_tokens", "static_tokens"] {
            self.execute(&format!(
                "UPDATE {table} SET created_at = created_at - {micros}, expires_at = expires_at - {micros}"
            ));
        }
    }

    fn execute(&self, sql: &str) {
        let url = format!("sqlite:{}", self.folder.path().join("ordain.db").display());
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            let store = Store::open(&url).await.unwrap();
            store.transact(|tx| tx.execute(sql.to_owned().into(), Vec::new())).await.unwrap();
        });
    }
}

#[test]
fn static_token_is_renewed_before_and_after_its_expiry() {
    let site = Site::start();
    let names = || {
        let listed = site.run(0, "token list --config ordain.toml");
        let of_robot = listed.lines().filter(|line| line.split('\t').nth(1) == Some("robot"));
        Vec::from_iter(of_robot.map(|line| line.split('\t').next().unwrap().to_owned()))
    };
    site.create(STATIC);
    site.run(1, STATIC);
    site.age_tokens(91);
    let old = site.create(STATIC);
    assert_eq!(names(), ["robot"]);

    site.age_tokens(61);
    site.run(1, &STATIC.replace("p1", "p2"));
    let new = site.create(STATIC);
    assert_eq!(names(), ["robot,renewed", "robot"]);
    old.get("/v2/zones").is(200);
    new.get("/v2/zones").is(200);

    site.run(0, "token revoke robot --config ordain.toml");
    assert!(names().is_empty());
}

#[test]
fn name_of_a_renewed_token_is_ambiguous_until_the_old_one_expires() {
    let site = Site::start();
    site.create(OVER_API);
    site.age_tokens(61);
    let new = site.create(OVER_API);
    site.run(1, "token revoke ci");
    site.age_tokens(30);
    site.run(0, "token revoke ci");
    new.get("/v2/zones").is(401);
}

#[test]
fn command_renews_with_the_old_limits_and_refuses_wider_ones() {
    let site = Site::start();
    site.run(0, "zone create example.org");
    site.run(0, "zone create example.com");
    site.create(&format!("{OVER_API} --zone example.org --types TXT"));
    site.create(&format!("{STATIC} --roles reader --user ada"));
    site.age_tokens(91);
    for (command, wider) in [
        (OVER_API, "--zone example.org"),
        (OVER_API, "--zone example.com --read-only"),
        (STATIC, "--roles member"),
        (STATIC, "--user root"),
    ] {
        let stderr = String::from_utf8(site.output(1, &format!("{command} {wider}")).stderr).unwrap();
        assert!(stderr.contains("choose another name"), "{wider}: {stderr}");
    }
    let ci = site.create("token create ci");
    assert_eq!(ci.get("/v2/zones").column("zones", "name"), ["example.org."]);
    site.create("token create robot --project p1 --config ordain.toml");
    let listed = site.run(0, "token list --config ordain.toml");
    let robot = listed.lines().find(|line| line.starts_with("robot\tada\tp1\treader\t"));
    assert!(robot.is_some_and(|line| line.ends_with('Z')), "{listed}");
}

#[test]
fn key_of_an_earlier_release_ends_with_its_users_token_for_that_project() {
    let site = Site::start();
    for project in ["p1", "p2"] {
        let holder = site.create(&format!(
            "token create ada-{project} --project {project} --user ada --config ordain.toml"
        ));
        let zone = holder.zone(&format!("{project}.example."));
        holder.post(&format!("/v2/zones/{zone}/update_keys"), json!({"name": "robot"})).is(201);
    }
    site.execute("UPDATE update_keys SET made_with = NULL");
    for project in ["p1", "p2"] {
        let output = site.output(0, &format!("token revoke ada-{project} --config ordain.toml"));
        let notes = String::from_utf8(output.stderr).unwrap();
        assert_eq!(notes.matches("deleted the update key").count(), 1, "{notes}");
        assert!(notes.contains(&format!("robot of {project}.example.")), "{notes}");
    }
}

#[test]
fn keys_of_a_static_token_outlast_its_renewals_and_end_with_its_successor() {
    let site = Site::start();
    let zone = site.admin.zone("example.org.");
    let path = format!("/v2/zones/{zone}/update_keys");
    let make = |holder: &Holder, name: &str| holder.post(&path, json!({ "name": name }));
    let keys = || site.admin.get(&format!("{path}?sort_key=name")).column("update_keys", "name");
    let create = format!("{STATIC} --roles admin --user ada");
    let first = site.create(&create);
    make(&first, "first").is(201);
    site.run(0, &format!("zone transfer-key create example.org xfr --token {}", first.secret));
    let sibling = site.create("token create sibling --project p1 --user ada --config ordain.toml");
    make(&sibling, "sibling").is(201);
    site.age_tokens(91);
    let second = site.create(&create);
    make(&second, "second").is(201);
    site.age_tokens(61);
    let third = site.create(&create);

    site.run(0, "token revoke robot,renewed --config ordain.toml");
    assert_eq!(keys(), ["first", "second", "sibling"]);
    third.get("/v2/zones").is(200);
    let notes = String::from_utf8(site.output(0, "token revoke robot --config ordain.toml").stderr).unwrap();
    // The API may still have the token in its cache.
    assert!([401, 403].contains(&make(&third, "late").status));
    assert!(notes.contains("deleted the TSIG key xfr of example.org."), "{notes}");
    assert_eq!(keys(), ["sibling"]);
    assert_eq!(site.admin.read("/v2/tsigkeys")["tsigkeys"], json!([]));

    site.run(0, "token revoke sibling --keep-keys --config ordain.toml");
    site.create("token create sibling --project p1 --user ada --config ordain.toml");
    site.run(0, "token revoke sibling --config ordain.toml");
    assert_eq!(keys(), ["sibling"]);
}

#[test]
fn lists_mark_expired_tokens() {
    let site = Site::start();
    site.create(STATIC);
    site.create(OVER_API);
    for (days, expected) in [(89, 0), (2, 1)] {
        site.age_tokens(days);
        for (list, mark) in [("token list --config ordain.toml", "Z\texpired\n"), ("token list", "(expired)")]
        {
            let listed = site.run(0, list);
            assert_eq!(listed.matches(mark).count(), expected, "{listed}");
        }
    }
}

#[test]
fn only_the_log_names_an_expired_token() {
    let site = Site::start();
    let tokens = [("\"robot\"", site.create(STATIC)), ("\"ci\"", site.create(OVER_API))];
    site.age_tokens(91);
    let unknown = Holder { api: site.server.api(), secret: "ordain_unknown".into() }.get("/v2/zones").is(401);
    for (name, holder) in tokens {
        assert_eq!(holder.get("/v2/zones").is(401)["message"], unknown["message"]);
        let is_wanted = |line: &str| line.contains("expired token refused") && line.contains(name);
        until("the token's name in the log", || site.server.log().lines().any(is_wanted));
        assert!(!site.server.log().contains(&holder.secret));
    }
}

#[test]
fn status_and_metric_report_a_static_token_until_it_is_renewed() {
    let health = free_port();
    let site = Site::with(&format!(
        "health.listen = ['{health}']\nmetrics.enabled = true\nheartbeat.interval = '500ms'\n"
    ));
    let is_reported = |scrape: &Scrape| scrape.sum("ordain_findings", &["check=tokens"]) > 0.0;
    let is_in_status = || {
        let mut command = Command::new(program());
        command.args(["status", "--config", "ordain.toml"]).current_dir(site.folder.path()).env_clear();
        let text = String::from_utf8(command.output().unwrap().stdout).unwrap();
        text.contains("static tokens that expire soon: 1, such as robot of the project p1")
    };
    site.create(STATIC);
    site.age_tokens(80);
    Scrape::until(health, is_reported);
    until("the problem in the status", is_in_status);

    site.create(STATIC);
    Scrape::until(health, |scrape| !is_reported(scrape));
    assert!(!is_in_status());
}
