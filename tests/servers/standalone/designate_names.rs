//! The binary under Designate's command names.

use std::fs::File;
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::process::{Child, Command};
use std::time::Duration;

use tokio::time::Instant;

use crate::support::client::Client as _;
use crate::support::http::try_request;
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::rabbitmq::certificates;
use crate::support::wait::{LIMIT, until};

const DEFAULT: &str = "794ccc2c-d751-44fe-b57f-8894c9f5c842";
const POOLS: &str = "
- name: second
  targets: [{type: native, options: {api_token: hush}}]
- name: default
  description: The usual servers
  ns_records: [{hostname: ns1.example.org., priority: 1}]
";

struct Installation(tempfile::TempDir);

impl Installation {
    fn new(more: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let state = folder.path().display();
        let conf = format!("[DEFAULT]\ntransport_url = fake:/\nstate_path = {state}\n{more}");
        std::fs::write(folder.path().join("designate.conf"), conf).unwrap();
        std::fs::create_dir(folder.path().join("conf.d")).unwrap();
        std::fs::write(folder.path().join("pools.yaml"), POOLS).unwrap();
        Self(folder)
    }

    /// Both options are given, so that nothing in /etc/designate is read.
    fn command(&self, name: &str) -> Command {
        let link = self.0.path().join(name);
        if !link.exists() {
            symlink(program(), &link).unwrap();
        }
        let mut command = Command::new(link);
        command
            .args(["--config-file", "designate.conf", "--config-dir", "conf.d"])
            .current_dir(self.0.path())
            .env_clear();
        command
    }

    /// Returns stdout, or stderr on failure.
    fn manage(&self, arguments: &str) -> Result<String, String> {
        let output = self.command("designate-manage").args(arguments.split(' ')).output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
    }
}

#[test]
fn manage_syncs_the_database_and_cleans_services() {
    let (installation, latest) = (Installation::new(""), ordain_store::Store::latest_version());
    assert_eq!(
        installation.manage("database version").unwrap(),
        format!("Current:  Latest: {latest} (head)\n")
    );
    installation.manage("database sync").unwrap();
    let expected = format!("Current: {latest} (head)  Latest: {latest} (head)\n");
    assert_eq!(installation.manage("database version").unwrap(), expected);
    assert_eq!(installation.manage("service clean").unwrap(), "0 removed\n");
    assert!(installation.manage("pool-manager-cache sync").unwrap_err().contains("unrecognized subcommand"));
}

#[test]
fn manage_has_the_commands_of_alembic_and_the_options_of_oslo_log() {
    let (installation, latest) = (Installation::new(""), ordain_store::Store::latest_version());
    let manage = |arguments| installation.manage(arguments).unwrap();
    assert!(
        installation.manage("database upgrade 867a331ce1fc").unwrap_err().contains("only possible revision")
    );
    assert_eq!(manage("database current"), "");
    manage("--debug --log-file manage.log --log-dir=conf.d --use-syslog --use-journal database upgrade");
    assert!(installation.0.path().join("conf.d/manage.log").exists());
    manage("-d --nodebug --nouse-syslog --log-config-append unused --use-json database upgrade head");
    let head = format!("{latest} (head)\n");
    assert_eq!([manage("database current"), manage("database heads")], [head.as_str(); 2]);
    let history = manage("database history");
    assert!(
        history.starts_with(&format!("{} -> {head}", latest - 1)) && history.ends_with("\n<base> -> 1\n")
    );
}

#[test]
fn manage_imports_tlds_and_reports_the_other_lines() {
    let api = free_port();
    let installation = Installation::new(&format!(
        "[service:api]\nlisten = {api}\nauth_strategy = noauth\n[oslo_messaging_notifications]\ndriver = log\n"
    ));
    let file = |text: &str| std::fs::write(installation.0.path().join("tlds.csv"), text).unwrap();
    file(&format!("org\r\nco.uk,\"Firms, mostly\"\n\nORG\nnet.\ncom,a,b\nlong,{}\n", "x".repeat(161)));
    let output = installation
        .command("designate-manage")
        .args(["tlds", "import", "--input_file=tlds.csv"])
        .output()
        .unwrap();
    let errors = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{errors}");
    assert_eq!(output.stdout, b"Number of tlds added: 2\nNumber of errors: 4\n");
    for line in
        ["DuplicateTld --> [\"ORG", "InvalidTld --> [\"net.", "InvalidLine --> [\"com", "InvalidDescription"]
    {
        assert!(errors.contains(line), "{errors}");
    }
    file("de;Germany, mostly\n");
    installation.manage("tlds import --input_file tlds.csv --delimiter ;").unwrap();
    assert!(
        installation.manage("tlds import --input_file absent").unwrap_err().contains("failed to read absent")
    );

    let log = installation.0.path().join("log");
    let mut serve = Command::new(program());
    serve.args([
        "serve",
        "--services",
        "api,central,producer",
        "--config-file",
        "designate.conf",
        "--config-dir",
        "conf.d",
    ]);
    serve.current_dir(installation.0.path()).env_clear().stderr(File::create(&log).unwrap());
    let (_running, deadline) = (Running(serve.spawn().unwrap()), Instant::now() + LIMIT);
    let listed = loop {
        let log = std::fs::read_to_string(&log).unwrap();
        match try_request(api, "GET", "/v2/tlds", "") {
            Some(answer) if answer.status == 200 && log.contains("dns.tld.create") => break answer.text,
            _ => assert!(Instant::now() < deadline, "{log}"),
        }
        std::thread::sleep(Duration::from_millis(20));
    };
    let listed: serde_json::Value = serde_json::from_str(&listed).unwrap();
    let tlds = listed["tlds"].as_array().unwrap().iter();
    let mut tlds: Vec<_> =
        tlds.map(|tld| (tld["name"].as_str().unwrap(), tld["description"].as_str())).collect();
    tlds.sort_unstable();
    assert_eq!(tlds, [("co.uk", Some("Firms, mostly")), ("de", Some("Germany, mostly")), ("org", None)]);
}

#[test]
fn manage_updates_and_prints_pools() {
    let installation = Installation::new("");
    let manage = |arguments| installation.manage(arguments).unwrap();
    let planned = format!(
        "Create Pool: <Pool id:'{DEFAULT}' name:'default'>\nCreate Pool: <Pool id:'None' name:'second'>\n"
    );
    assert!(manage("pool update --file pools.yaml --dry-run").ends_with(&planned));
    assert!(installation.manage("pool show_config").unwrap_err().contains("there is no pool"));
    manage("pool update --file pools.yaml --skip-verify-drivers");
    let unchanged = manage("pool update --file pools.yaml --dry-run");
    assert!(
        unchanged.contains(&format!("\nUpdate Pool: <Pool id:'{DEFAULT}' name:'default'>\n")),
        "{unchanged}"
    );

    let expected = format!(
        "Pool Configuration:\n-------------------\n- also_notifies: []\n  attributes: {{}}\n  description: The usual servers\n  \
         id: {DEFAULT}\n  name: default\n  nameservers: []\n  ns_records:\n  - hostname: ns1.example.org.\n    priority: 1\n  \
         targets: []\n\n"
    );
    assert_eq!(manage("pool show_config"), expected);
    assert_eq!(installation.manage(&format!("pool show_config --pool_id {DEFAULT}")).unwrap(), expected);
    // OpenStack's functional tests abbreviate --all_pools.
    let all = manage("pool show_config --all");
    assert!(all.contains("name: second") && !all.contains("hush"), "{all}");

    manage("pool generate_file --file generated.yaml");
    assert!(std::fs::read_to_string(installation.0.path().join("generated.yaml")).unwrap().contains("hush"));
    manage("pool update --file generated.yaml --delete");
    assert_eq!(manage("pool show_config --all_pools"), all);

    std::fs::write(installation.0.path().join("one.yaml"), "- name: default").unwrap();
    assert!(manage("pool update --file one.yaml --delete --dry-run").ends_with("\nDelete Pool: second\n"));
    manage("pool update --file one.yaml --delete");
    assert_eq!(manage("pool show_config --all"), expected);
}

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn each_name_runs_only_its_service() {
    let (api, mdns) = (free_port(), free_port());
    let conf =
        format!("[service:api]\nlisten = {api}\nauth_strategy = noauth\n[service:mdns]\nlisten = {mdns}\n");
    let installation = Installation::new(&conf);
    installation.manage("database sync").unwrap();
    for (name, own, other) in [("designate-api", api, mdns), ("designate-mdns", mdns, api)] {
        let log = installation.0.path().join("log");
        let mut command = installation.command(name);
        let mut running = Running(
            command.args(["--log-dir=.", "--debug"]).stderr(File::create(&log).unwrap()).spawn().unwrap(),
        );
        let deadline = Instant::now() + LIMIT;
        while TcpStream::connect(own).is_err() {
            let is_starting = running.0.try_wait().unwrap().is_none() && Instant::now() < deadline;
            assert!(is_starting, "{}", std::fs::read_to_string(&log).unwrap());
            std::thread::sleep(Duration::from_millis(10));
        }
        assert!(TcpStream::connect(other).is_err());
        assert!(own == mdns || api.get("/").text.contains("v2"));
        let own_log = installation.0.path().join(format!("{name}.log"));
        until("a line in the log file", || std::fs::read_to_string(&own_log).unwrap().contains("\"level\""));
        assert!(!std::fs::read_to_string(&log).unwrap().contains("\"level\""));
        // Kolla's health checks look for a process of this name.
        assert_eq!(std::fs::read_to_string(format!("/proc/{}/comm", running.0.id())).unwrap().trim(), name);
    }
    for name in ["central", "worker", "producer", "sink"] {
        let version = installation.command(&format!("designate-{name}")).arg("--version").output().unwrap();
        assert!(version.stdout.starts_with(format!("designate-{name} (Ordain) ").as_bytes()));
    }
    let unknown = installation.command("designate-agent").output().unwrap();
    assert!(String::from_utf8(unknown.stderr).unwrap().contains("unknown service agent"));
}

#[test]
fn log_file_must_open_and_gets_the_fatal_error() {
    let installation = Installation::new(
        "log_dir = absent\n[service:api]\nauth_strategy = noauth\n[oslo_policy]\npolicy_file = policy.yaml\n",
    );
    std::fs::write(installation.0.path().join("policy.yaml"), "[").unwrap();
    let failure = |arguments: &[&str]| {
        let output = installation.command("designate-api").args(arguments).output().unwrap();
        assert!(!output.status.success());
        String::from_utf8(output.stderr).unwrap()
    };
    let error = failure(&[]);
    assert!(error.contains("failed to open the log file absent/designate-api.log: No such file"), "{error}");
    assert!(failure(&["--log-dir", "."]).contains("policy.yaml"));
    let log = std::fs::read_to_string(installation.0.path().join("designate-api.log")).unwrap();
    assert!(log.contains("exiting after an error") && log.contains("policy.yaml"), "{log}");
}

#[test]
fn uwsgi_serves_the_api_as_its_file_says() {
    let (unused, plain, secure) = (free_port(), free_port(), free_port());
    let installation =
        Installation::new(&format!("[service:api]\nlisten = {unused}\nauth_strategy = noauth\n"));
    let folder = installation.0.path();
    certificates(folder, secure);
    let uwsgi = |options: &str, arguments: &[&str]| {
        // Some editors start a file with a byte-order mark.
        std::fs::write(folder.join("api.ini"), format!("\u{feff}[uwsgi]\nmaster = true\n{options}\n"))
            .unwrap();
        let mut command = installation.command("uwsgi");
        command.args(arguments);
        command
    };
    let serves = |options: &str, arguments: &[&str], url: &str| {
        let mut running = Running(uwsgi(options, arguments).spawn().unwrap());
        until(url, || {
            assert!(running.0.try_wait().unwrap().is_none());
            let mut curl = Command::new("curl");
            curl.args(["--silent", "--noproxy", "*", "--cacert", "ca.pem", url]).current_dir(folder);
            String::from_utf8(curl.output().unwrap().stdout).unwrap().contains("v2")
        });
        assert!(TcpStream::connect(unused).is_err());
        running
    };
    drop(serves(&format!("http-socket = {plain}"), &["--ini", "api.ini"], &format!("http://{plain}/")));
    let https = format!("https = {secure},cert.pem,key.pem");
    let running = serves(&https, &["api.ini"], &format!("https://{secure}/"));
    assert!(try_request(secure, "GET", "/", "").is_none());
    drop(running);

    let failure = |command: &mut Command| {
        let output = command.output().unwrap();
        assert!(!output.status.success());
        String::from_utf8(output.stderr).unwrap()
    };
    let error = failure(&mut uwsgi(&format!("https = {secure},absent.pem,key.pem"), &["api.ini"]));
    assert!(error.contains("absent.pem"), "{error}");
    let error = failure(uwsgi(&https, &["api.ini"]).env("UWSGI_SOCKET", "api.sock"));
    assert!(error.contains("UWSGI_SOCKET: Ordain's stand-in for uWSGI does not support"), "{error}");
}
