//! `ordain zone` and `ordain record` against a running server.

mod alias;
mod apply;
mod check;
mod everyday;
mod many_zones;
mod moving_in;
mod refusals;
mod remarks;
mod replies;

use std::io::Write as _;
use std::process::{Command, Stdio};

use hickory_proto::rr::RecordType;
use serde_json::Value;

use crate::support::dns::answer;
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::server::{Server, run};
use crate::support::wait::until;

struct Shell {
    server: Server,
    token: String,
    folder: tempfile::TempDir,
}

impl Shell {
    fn new() -> Self {
        Self::configured("")
    }

    /// Pages have two items, so that most lists take several.
    fn configured(more_settings: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let settings = "auth.strategy = \"token\"\napi.max_limit_v2 = 2\napi.default_limit_v2 = 2\n\
                        dnssec.margin = \"0s\"\nworker.xfr.allow_masters = [\"127.0.0.1\"]\n";
        let server = Server::serve_natively(folder.path(), &format!("{settings}{more_settings}\n"));
        let config = folder.path().join("ordain.toml");
        let token =
            run(&["token", "create", "ci", "--project", "p1", "--config", config.to_str().unwrap()]).unwrap();
        Self { server, token, folder }
    }

    /// `~` is a space within an argument.
    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(program());
        command
            .args(arguments.split(' ').map(|argument| argument.replace('~', " ")))
            .env_clear()
            .env("ORDAIN_URL", format!("http://{}/v2/", self.server.api()))
            .env("ORDAIN_TOKEN", &self.token)
            .current_dir(self.folder.path());
        command
    }

    /// Runs a command, asserts its exit code, and returns stdout and stderr.
    #[track_caller]
    fn run(&self, code: i32, arguments: &str) -> String {
        let output = self.command(arguments).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{arguments}: {text}");
        assert!(!text.contains(self.token.trim()), "{text}");
        text
    }

    #[track_caller]
    fn expect(&self, code: i32, arguments: &str, expected: &str) {
        let text = self.run(code, arguments);
        assert!(text.contains(expected), "{arguments}: {text}");
    }

    /// Runs a command on a pseudo-terminal, types a line, and returns what the terminal shows.
    fn on_terminal(&self, arguments: &str, typed: &str) -> String {
        let mut script = Command::new("script")
            .args(["--quiet", "--command", &format!("\"$PROGRAM\" {arguments}"), "/dev/null"])
            .env("PROGRAM", program())
            .env("ORDAIN_URL", format!("http://{}", self.server.api()))
            .env("ORDAIN_TOKEN", &self.token)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut keyboard = script.stdin.take().unwrap();
        writeln!(keyboard, "{typed}").unwrap();
        String::from_utf8(script.wait_with_output().unwrap().stdout).unwrap()
    }

    #[track_caller]
    fn json(&self, arguments: &str) -> Value {
        serde_json::from_str(&self.run(0, &format!("{arguments} --json"))).unwrap()
    }
}

#[tokio::test]
async fn zone_and_records_are_changed_and_rolled_back() {
    let shell = Shell::new();
    let www = async || answer(&shell.server.dns(), "www.example.org.", RecordType::A, false).await.ok();
    let zone = shell.json("zone create example.org --ttl 60 --description a\u{1b}b --wait");
    assert_eq!((&zone["status"], &zone["email"]), (&"ACTIVE".into(), &"hostmaster@example.org".into()));
    shell.expect(0, &format!("zone show {}", zone["id"].as_str().unwrap()), "description     a\\u{1b}b\n");

    assert_eq!(
        shell.run(0, "record set example.org www a 192.0.2.1 192.0.2.2 --ttl 30 --wait"),
        "RESULT   NAME              TYPE  TTL  RECORDS\ncreated  www.example.org.  A     30   192.0.2.1, 192.0.2.2\n"
    );
    let serial = shell.json("zone show Example.org.")["serial"].clone();
    shell.expect(
        0,
        "record set example.org @ MX 10~mail.example.org.",
        "created  example.org.  MX    -    10 mail",
    );
    shell.expect(0, "record set example.org www.example.org. A 192.0.2.3 --wait", "updated");
    assert_eq!(www().await.unwrap(), ["192.0.2.3"]);
    assert_eq!(shell.json("record list example.org").as_array().unwrap().len(), 4);
    assert_eq!(shell.run(0, "record list example.org --name w* --type a").lines().count(), 2);
    shell.expect(0, "record delete example.org www A --wait", "deleted");
    assert_eq!(www().await, None);

    let history = shell.run(0, "zone history example.org");
    let update = "  - www.example.org. 30 A 192.0.2.1\n  - www.example.org. 30 A 192.0.2.2\n  + www.example.org. A 192.0.2.3\n";
    assert!(history.matches("by ci\n").count() == 4 && history.contains(update), "{history}");
    assert!(history.starts_with(&format!("serial {} (before these changes)\n", zone["serial"])), "{history}");
    assert_eq!(
        shell.json(&format!("zone history example.org --since {serial}")).as_array().unwrap().len(),
        3
    );
    shell.expect(0, &format!("zone rollback example.org {serial} --dry-run"), "created  www.example.org.");
    assert_eq!(shell.json("record list example.org --name www"), Value::Array(Vec::new()));
    shell.run(0, &format!("zone rollback example.org {serial} --wait"));
    assert_eq!(www().await.unwrap(), ["192.0.2.1", "192.0.2.2"]);

    shell.expect(1, "zone delete *.org", "there is no zone *.org.");
    shell.expect(0, "zone delete example.org --wait", "example.org. is deleted\n");
    assert_eq!(shell.run(0, "zone list"), "NAME  TYPE  SERIAL  STATUS  ID\n");
}

#[tokio::test]
async fn deletion_of_a_signed_zone_warns_on_a_terminal_and_can_be_undone() {
    const WARNING: &str = "its parent may have its DS record";
    let shell = Shell::new();
    let keys = async || answer(&shell.server.dns(), "example.org.", RecordType::DNSKEY, false).await.ok();
    shell.expect(1, "zone undelete example.org", "there is no deleted zone example.org.");
    shell.run(0, "zone create example.org");
    let shown = shell.on_terminal("zone delete example.org --wait", "n");
    assert!(shown.contains("is deleted") && !shown.contains(WARNING), "{shown}");

    let file = "$ORIGIN example.org.\n$TTL 1\n@ SOA ns.example. a.example.org. 1 3600 600 86400 1\n@ NS ns.example.\n";
    std::fs::write(shell.folder.path().join("file"), file).unwrap();
    shell.run(0, "zone import file --wait");
    shell.run(0, "zone dnssec enable example.org");
    until("the DS record", || shell.json("zone dnssec show example.org")["ds_was_offered"] == true);
    let (id, before) = (shell.json("zone show example.org")["id"].take(), keys().await.unwrap());
    let shown = shell.on_terminal("zone delete example.org", "");
    assert!(shown.contains(WARNING) && shown.contains("was not deleted"), "{shown}");
    assert_eq!(keys().await.unwrap(), before);
    let shown = shell.on_terminal("zone delete example.org --wait", "y");
    assert!(shown.contains(WARNING) && shown.contains("is deleted"), "{shown}");
    assert_eq!(shell.run(0, "zone list --deleted --name example.org").lines().count(), 3);

    assert_eq!(shell.json("zone undelete Example.org --wait")["id"], id, "the last deleted one");
    assert_eq!(keys().await.unwrap(), before);
    assert!(shell.on_terminal("zone delete example.org --yes", "n").contains("is being deleted"));
    assert_eq!(shell.json("zone undelete example.org --wait")["id"], id);
    shell.run(0, "zone update-key create example.org certbot");
    shell.run(0, "zone delete example.org --wait");
    shell.expect(0, "zone undelete example.org --wait", "These update keys work again: certbot");
    assert_eq!(shell.run(0, "zone delete example.org --wait"), "example.org. is deleted\n");
    shell.expect(0, &format!("zone undelete {} --wait", id.as_str().unwrap()), "ACTIVE");
}

#[test]
fn keys_of_a_deleted_zone_can_be_deleted() {
    let shell = Shell::new();
    let file = "$ORIGIN example.org.\n$TTL 60\n@ SOA ns.example. a.example.org. 1 3600 600 86400 60\n@ NS ns.example.\n";
    std::fs::write(shell.folder.path().join("file"), file).unwrap();
    shell.run(0, "zone import file --wait");
    let key = shell.json("zone update-key create example.org one");
    shell.run(0, "zone update-key create example.org two");
    shell.run(0, "zone delete example.org --wait");
    let [zone, id, user] = ["zone_id", "id", "created_by"].map(|field| key[field].as_str().unwrap());
    shell.run(0, &format!("zone update-key delete {zone} {id}"));
    shell.expect(0, &format!("zone update-key delete --created-by {user}"), "two");
    shell.run(0, "zone undelete example.org --wait");
    assert_eq!(shell.json("zone update-key list example.org").to_string(), "[]");
}

#[test]
fn many_files_are_imported_and_exported() {
    let shell = Shell::new();
    let records = "$TTL 60\n@ SOA ns.example. a.example.org. 1 2 3 4 5\n@ NS ns.example.\nwww A 192.0.2.1\n";
    let write = |name: &str, text: &str| std::fs::write(shell.folder.path().join(name), text).unwrap();
    for name in ["b", "a"] {
        write(name, &format!("$ORIGIN {name}.example.\n{records}"));
    }
    write("bad", &format!("$ORIGIN bad.example.\n{records}www A nonsense\n"));
    write("relative", records);
    let output = shell.run(1, "zone import b bad missing a --wait");
    for expected in
        ["b        COMPLETE", "bad      ERROR", "line 6", "failed to read", "2 of 4 imports failed"]
    {
        assert!(output.contains(expected), "{expected}: {output}");
    }
    shell.expect(1, "zone import a b --name c.example", "--name needs exactly one file");
    shell.run(0, "zone import relative --name c.example");
    let zones = shell.json("zone list");
    let names: Vec<&Value> = zones.as_array().unwrap().iter().map(|zone| &zone["name"]).collect();
    assert_eq!(names, ["a.example.", "b.example.", "c.example."]);

    write("exported", &shell.run(0, "zone export a.example"));
    shell.run(0, "zone delete a.example --wait");
    shell.run(0, "zone import exported");
    shell.expect(0, "record list a.example --type A", "192.0.2.1");
}

#[test]
fn failures_name_their_cause() {
    let (shell, closed) = (Shell::new(), free_port());
    shell.expect(1, "zone list --token wrong", "401 Unauthorized");
    shell.expect(
        1,
        &format!("zone list --url http://{closed}"),
        &format!("no answer from http://{closed}: "),
    );
    shell.expect(1, &format!("zone list --url {closed}"), "--url must start with http://");
    shell.run(0, "zone create example.org");
    shell.expect(1, "zone create example.org", "409 Conflict: duplicate_zone");
    shell.expect(1, "record set example.org www A 192.0.2.300", "'192.0.2.300' is not a 'A' Record");
    shell.expect(1, "record delete example.org www A", "there is no recordset www.example.org. A");
    shell.expect(
        1,
        &format!("zone create example.net --master {closed} --wait --timeout 1"),
        "still PENDING after 1 s",
    );
}

#[tokio::test]
async fn update_key_file_updates_two_zones_until_one_key_is_deleted() {
    let shell = Shell::new();
    shell.run(0, "zone create example.org --wait");
    shell.run(0, "zone create example.net --wait");
    let file = shell.run(0, "zone update-key create example.org ci --types a,TXT --names www.* --bind");
    std::fs::write(shell.folder.path().join("ci.key"), file).unwrap();
    let nsupdate = |name: &str| {
        let script =
            format!("server 127.0.0.1 {}\nupdate add {name} 60 A 192.0.2.1\nsend\n", shell.server.dns().port);
        std::fs::write(shell.folder.path().join("script"), script).unwrap();
        let mut command = Command::new("nsupdate");
        command
            .args(["-k", "ci.key", "script"])
            .current_dir(shell.folder.path())
            .output()
            .unwrap()
            .status
            .success()
    };
    assert!(nsupdate("www.example.org") && !nsupdate("mail.example.org") && !nsupdate("www.example.net"));

    shell.expect(1, "zone update-key create example.net c --same-as example.org", "has no update key c");
    shell.run(2, "zone update-key create example.net ci --same-as example.org --bind");
    assert!(!shell.run(0, "zone update-key create example.net ci --same-as example.org").contains("secret"));
    assert!(nsupdate("mail.example.net"));

    shell.expect(0, "zone update-key create example.org a", "secret");
    let other = shell.json("zone update-key create example.org b");
    let list = shell.run(0, "zone update-key list example.org");
    assert!(list.lines().count() == 4 && list.contains("ci    www.*  A, TXT"), "{list}");
    shell.run(0, &format!("zone update-key delete example.org {}", other["id"].as_str().unwrap()));
    shell.run(0, "zone update-key delete example.org CI.");
    shell.expect(1, "zone update-key delete example.org *", "has no update key *");
    assert_eq!(shell.json("zone update-key list example.org").as_array().unwrap().len(), 1);
    assert!(!nsupdate("www.example.org") && nsupdate("www.example.net"));
}

#[test]
fn request_over_the_project_s_limit_is_repeated() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), "api.rate_limit = 1\napi.rate_burst = 1\n");
    let url = format!("http://{}", server.api());
    until("a refusal without time to repeat", || {
        run(&["zone", "list", "--url", &url, "--timeout", "1"]).is_err_and(|error| error.contains("429"))
    });
    for _ in 0..3 {
        run(&["zone", "list", "--url", &url]).unwrap();
    }
}

#[test]
fn url_of_the_console_leads_to_the_api() {
    let shell = Shell::new();
    for path in ["", "/v2", "/console/", "/console/#/zones"] {
        shell.run(0, &format!("zone list --url http://{}{path}", shell.server.api()));
    }
}

#[test]
fn new_token_is_printed_as_clouds_yaml() {
    let shell = Shell::new();
    let file: Value = serde_yaml_ng::from_str(&shell.run(0, "token create tools --clouds-yaml")).unwrap();
    let auth = &file["clouds"]["ordain"]["auth"];
    assert_eq!(auth["auth_url"], format!("http://{}/identity/v3", shell.server.api()));
    shell.run(0, &format!("zone list --token {}", auth["application_credential_secret"].as_str().unwrap()));
}
