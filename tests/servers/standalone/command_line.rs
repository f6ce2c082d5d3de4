//! Command line tests: full or closed stdout, configuration errors and generated files.

use std::fs::OpenOptions;
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Stdio};

/// Runs `ordain` and returns its exit code and stderr.
fn run(arguments: &[&str], stdout: Stdio) -> (Option<i32>, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_ordain"))
        .args(arguments)
        .env_remove("ORDAIN_CONFIG")
        .env("ORDAIN_INIT_CONFIG", "/nonexistent/ordain.toml")
        .stdin(Stdio::null())
        .stdout(stdout)
        .stderr(Stdio::piped())
        .output()
        .unwrap();
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn stdout_write_failure_is_an_error() {
    let full = OpenOptions::new().write(true).open("/dev/full").unwrap();
    let (code, told) = run(&["config", "sample"], full.into());
    assert_eq!(code, Some(1), "{told}");
    assert!(told.starts_with("ordain: failed to write to standard output: "), "{told}");
}

#[test]
fn broken_pipe_exits_successfully() {
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    assert_eq!(run(&["config", "sample"], writer.into()), (Some(0), String::new()));
}

#[test]
fn config_error_exits_with_2_and_is_printed_once() {
    let (code, told) = run(&["config", "check", "--config", "/nonexistent/ordain.toml"], Stdio::null());
    assert_eq!(code, Some(2));
    assert_eq!(told.matches("No such file").count(), 1, "{told}");
}

#[test]
fn config_check_validates_referenced_files() {
    let folder = tempfile::tempdir().unwrap();
    let check = |policy: &str, pools: &str| {
        let config = folder.path().join("ordain.toml");
        std::fs::write(folder.path().join("policy.yaml"), policy).unwrap();
        std::fs::write(folder.path().join("pools.yaml"), pools).unwrap();
        let place = folder.path().display();
        let text = format!(
            "auth.strategy = 'token'\n[policy]\nfile = '{place}/policy.yaml'\n[pools]\nfile = '{place}/pools.yaml'\n"
        );
        std::fs::write(&config, text).unwrap();
        run(&["config", "check", "--config", config.to_str().unwrap()], Stdio::null())
    };
    assert_eq!(check("create_zone: role:admin", "[{ name: default }]").0, Some(0));
    let own_id = "[{ name: default, id: 11111111-2222-4333-8444-555555555555 }]";
    let (code, told) = check("create_zone: rule:undefined_rule\nretired_1: '@'\nretired_2: '@'", own_id);
    assert_eq!((code, told.lines().count()), (Some(0), 4), "{told}");
    for warning in
        ["line 1: rule create_zone: rule:undefined_rule", "line 3: rule retired_2", "default_pool_id"]
    {
        assert!(told.contains(warning), "{told}");
    }
    assert_eq!(check("create_zone: [", "[{ name: default }]").0, Some(2));
    let (code, told) = check("create_zone: role:admin", "[{ name: default, colour: red }]");
    assert_eq!(code, Some(2), "{told}");
    assert!(told.contains("colour"), "{told}");
    let (_, told) = check("create_zone: role:admin", "");
    assert!(told.ends_with("\n  expected a list, found null\n"), "{told}");
}

#[test]
fn config_check_warns_of_an_open_api() {
    let file = tempfile::NamedTempFile::new().unwrap();
    for (settings, exposed) in [
        ("", Some(["0.0.0.0:9001", "only clients on loopback"])),
        ("auth.strategy = 'none'", Some(["0.0.0.0:9001", "admin rights"])),
        ("auth.strategy = 'none'\napi.listen = ['127.0.0.1:1', '[::]:2']", Some(["[::]:2", "admin rights"])),
        ("auth.strategy = 'none'\napi.listen = ['127.0.0.1:1', '[::1]:1']", None),
        ("api.listen = ['127.0.0.1:1', '[::1]:1']", None),
        ("auth.strategy = 'token'", None),
    ] {
        std::fs::write(&file, settings).unwrap();
        let (code, told) =
            run(&["config", "check", "--config", file.path().to_str().unwrap()], Stdio::null());
        assert_eq!((code, told.is_empty()), (Some(0), exposed.is_none()), "{settings}: {told}");
        assert!(exposed.is_none_or(|parts| parts.iter().all(|part| told.contains(*part))), "{told}");
    }
}

#[test]
fn bash_completes_subcommands() {
    let script = r#"source <("$0" completions bash); COMP_WORDS=(ordain config ch); COMP_CWORD=2
        _ordain ordain ch config; echo "${COMPREPLY[@]}""#;
    let output = Command::new("bash").args(["-c", script, env!("CARGO_BIN_EXE_ordain")]).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout), "check\n");
    assert_eq!(run(&["completions", "dos"], Stdio::null()).0, Some(2));
}

#[test]
fn man_writes_a_page_for_each_command() {
    let folder = tempfile::tempdir().unwrap();
    let pages = folder.path().join("man1");
    assert_eq!(run(&["man", pages.to_str().unwrap()], Stdio::null()), (Some(0), String::new()));
    assert!(
        std::fs::read_to_string(pages.join("ordain-token-create.1")).unwrap().contains("Lifetime in days")
    );
    let (code, told) = run(&["man", pages.join("ordain.1").to_str().unwrap()], Stdio::null());
    assert!(code == Some(1) && told.contains("ordain.1"), "{told}");
}

#[test]
fn generated_pool_file_is_owner_only() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("pools.yaml");
    let status = Command::new(env!("CARGO_BIN_EXE_ordain"))
        .args(["pool", "generate", "--file"])
        .arg(&file)
        .env_remove("ORDAIN_CONFIG")
        .env("ORDAIN__DATABASE__URL", format!("sqlite:{}", folder.path().join("ordain.db").display()))
        .status()
        .unwrap();
    assert!(status.success());
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o077, 0, "it holds secrets");
}

#[test]
fn split_example_configs_parse() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/split");
    let mut read = 0;
    for file in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if file.extension().is_some_and(|kind| kind == "toml") {
            let shown = Command::new(env!("CARGO_BIN_EXE_ordain"))
                .args(["config", "show", "--config", &file.to_string_lossy()])
                .env("ORDAIN__COORDINATOR__RAFT__SECRET", "the secret of this test")
                .env("ORDAIN__COORDINATOR__RAFT__ADVERTISE", "producer1.example:9005")
                .output()
                .unwrap();
            assert!(shown.status.success() && shown.stderr.is_empty(), "{}: {shown:?}", file.display());
            read += 1;
        }
    }
    assert_eq!(read, 6);
}

#[test]
fn zone_check_lists_errors_and_warnings() {
    let folder = tempfile::tempdir().unwrap();
    let check = |records: &str| {
        let file = folder.path().join("db.example");
        std::fs::write(&file, format!("@ 60 SOA ns dns 1 2 3 4 5\nother.test. TXT x\n{records}")).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_ordain"));
        let output =
            command.args(["zone", "check", "--name", "example.org"]).arg(file).env_clear().output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    let (code, text) = check("www A 192.0.2.1\n");
    assert!(
        code == Some(0) && text.starts_with("warning: line 2: ") && text.contains("can be imported"),
        "{text}"
    );
    let (code, text) = check("www A 192.0.2\nmail MX x\n");
    assert!(
        code == Some(1) && text.starts_with("error: line 3: ") && text.contains("\nerror: line 4: "),
        "{text}"
    );
}

#[test]
fn database_of_designate_is_left_unchanged() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("ordain.db");
    let tables = "CREATE TABLE alembic_version (v); CREATE TABLE pools (id); CREATE TABLE recordsets (id)";
    rusqlite::Connection::open(&file).unwrap().execute_batch(tables).unwrap();
    let before = std::fs::read(&file).unwrap();
    let (code, told) = run(&["db", "migrate", "--data-dir", folder.path().to_str().unwrap()], Stdio::null());
    let error = told.strip_prefix(&format!("ordain: database: sqlite:{}\n", file.display())).unwrap();
    assert!(code == Some(1) && error.lines().count() == 1 && error.contains("OpenStack Designate"), "{told}");
    assert!(std::fs::read(&file).unwrap() == before);
}

#[test]
fn policy_check_knows_the_rules_added_since_the_release() {
    let check = |roles| {
        crate::support::server::run(&[
            "policy",
            "check",
            "update_zone_dnssec",
            "--project",
            "p",
            "--roles",
            roles,
        ])
    };
    assert_eq!((check("member"), check("reader").is_err()), (Ok(String::from("allowed\n")), true));
}

#[test]
fn policy_check_assumes_a_primary_zone_of_the_callers_project() {
    let check = |target: &[&str]| {
        let question = ["policy", "check", "create_recordset", "--project", "p", "--roles", "member"];
        crate::support::server::run(&[&question[..], target].concat()).is_ok()
    };
    assert!(check(&[]) && check(&["--target", "zone_name=example.org."]));
    assert!(!check(&["--target", "zone_type=SECONDARY"]) && !check(&["--target", "project_id=q"]));
}
