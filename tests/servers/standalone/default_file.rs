//! Commands without a configuration read the file of `ordain init`, which a variable moves into the test's folder.

use std::path::Path;
use std::process::Command;

use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::wait::until;

/// Set as in the container image.
const IMAGE: (&str, &str) = ("ORDAIN_DEFAULT_CONFIG", "image.toml");
const NAMED: &str = "ordain: configuration: etc/ordain.toml\n";

/// Returns the exit code, and stderr followed by stdout.
fn run(folder: &Path, variables: &[(&str, &str)], arguments: &str) -> (i32, String) {
    let mut command = Command::new(program());
    command.args(arguments.split(' ')).current_dir(folder).env_clear();
    command.env("ORDAIN_INIT_CONFIG", "etc/ordain.toml").envs(variables.iter().copied());
    let output = command.output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stderr, output.stdout].concat()).unwrap())
}

#[track_caller]
fn succeeds(folder: &Path, variables: &[(&str, &str)], arguments: &str) -> String {
    let (code, text) = run(folder, variables, arguments);
    assert_eq!(code, 0, "{variables:?} {arguments}: {text}");
    text
}

fn init(folder: &Path, variables: &[(&str, &str)]) -> String {
    let listeners = format!("--api {} --dns {} --health {}", free_port(), free_port(), free_port());
    succeeds(
        folder,
        variables,
        &format!(
            "init --ns ns1.example.org=127.0.0.1 --data-dir data {listeners} --resolver {}",
            free_port()
        ),
    )
}

fn with_broken_file() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("etc")).unwrap();
    for (name, text) in [
        ("etc/ordain.toml", "[api\n"),
        ("other.toml", ""),
        ("example.org.zone", "@ 60 SOA ns dns 1 2 3 4 5\n"),
    ] {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    folder
}

#[test]
fn commands_read_and_name_the_file_of_init() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    assert!(!succeeds(folder, &[], "config show").contains("ordain: configuration"));
    init(folder, &[]);
    assert_eq!(succeeds(folder, &[], "config check"), format!("{NAMED}the configuration is valid\n"));
    for (arguments, expected) in [
        ("config show", "zones = 1000"),
        ("db status", "data/ordain.db"),
        ("token create bob --project admin", "this is a static token"),
        ("token list", "bob\tbob\tadmin\t"),
        ("token revoke bob", "data/ordain.db"),
    ] {
        let text = succeeds(folder, &[], arguments);
        assert!(text.starts_with(NAMED) && text.contains(expected), "{arguments}: {text}");
    }
    let named = succeeds(folder, &[], "token create eve --project admin --config etc/ordain.toml");
    assert!(!named.contains("static token") && !named.contains(NAMED), "{named}");

    std::fs::create_dir(folder.join("etc/environment")).unwrap();
    assert!(succeeds(folder, &[], "db status").contains("also gets the variables of etc/environment"));
}

#[test]
fn commands_on_a_host_with_a_file_per_service_find_the_deployment_or_refuse() {
    const URL: &str = "ORDAIN__DATABASE__URL";
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let write = |name: &str, text: &str| std::fs::write(folder.join("etc").join(name), text).unwrap();
    std::fs::create_dir(folder.join("etc")).unwrap();
    write("worker.toml", "");
    for arguments in ["status", "service list", "token list --config etc/worker.toml"] {
        let (code, text) = run(folder, &[], arguments);
        assert!(code != 0 && text.contains("run this command on a host of central"), "{arguments}: {text}");
    }

    write("central.toml", "database.url = 'sqlite:file.db'");
    write("drill.toml", "database.url = 'sqlite:drill.db'");
    write("producer.toml", "");
    write("environment", &format!("{URL}='sqlite:real.db'\n"));
    for (variables, arguments, expected) in [
        (vec![], "service list", "real.db"),
        (vec![], "service list --config etc/central.toml", "real.db"),
        (vec![], "service list --config etc/drill.toml", "drill.db"),
        (vec![(URL, "sqlite:own.db")], "service list --config etc/central.toml", "own.db"),
        (vec![(URL, "sqlite:real.db")], "service list", "configuration: etc/central.toml"),
        (vec![], "config check", "producer.toml\nordain: configuration: etc/worker.toml"),
        (vec![], "cluster status", "configuration: etc/producer.toml"),
        (vec![], "config check --services worker", "configuration: etc/worker.toml"),
    ] {
        let (_, text) = run(folder, &variables, arguments);
        assert!(text.contains(expected), "{variables:?} {arguments}: {text}");
    }

    // On an equal host, any other variable keeps the file unread.
    write("ordain.toml", "");
    write("hosts.toml", "");
    let (code, text) = run(folder, &[("ORDAIN__LOG__LEVEL", "debug")], "service list");
    assert!(code == 2 && text.contains("name its file with --config"), "{text}");
}

#[test]
fn commands_that_only_inspect_create_no_database() {
    let folder = tempfile::tempdir().unwrap();
    for arguments in [
        "status",
        "service list",
        "token list",
        "pool show --all",
        "pool generate",
        "pool verify",
        "db status",
    ] {
        let (_, text) = run(folder.path(), &[("ORDAIN__DATABASE__URL", "sqlite:data/new.db")], arguments);
        assert!(text.contains("new.db") && !folder.path().join("data").exists(), "{arguments}: {text}");
    }
}

#[test]
fn token_for_another_server_creates_no_database() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    std::fs::create_dir(folder.join("etc")).unwrap();
    std::fs::write(folder.join("etc/ordain.toml"), "database.url = 'sqlite:new.db'").unwrap();
    let url = format!("http://{}", free_port());
    let (code, text) = run(folder, &[("ORDAIN_URL", &url)], "token create a --project p");
    assert!(code == 1 && text.contains("add --url") && !folder.join("new.db").exists(), "{text}");

    succeeds(folder, &[], "token create a --project p");
    succeeds(folder, &[("ORDAIN_URL", "http://127.0.0.1:9001")], "token create b --project p");
}

#[test]
fn token_with_a_mistyped_configuration_creates_no_database() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let (code, text) = run(folder, &[], "token create a --project p --config mistyped.toml");
    assert!(code == 2 && text.contains("cannot read"), "{text}");
    assert_eq!(std::fs::read_dir(folder).unwrap().count(), 0);

    // A server's first token may precede its first start, so a file that names a missing database only gets a notice.
    std::fs::write(folder.join("ordain.toml"), "database.url = 'sqlite:new.db'").unwrap();
    for (name, is_new) in [("a", true), ("b", false)] {
        let text = succeeds(folder, &[], &format!("token create {name} --project p --config ordain.toml"));
        assert_eq!(text.contains("this creates a new one"), is_new, "{text}");
    }
}

#[test]
fn broken_or_unreadable_file_is_an_error() {
    let folder = with_broken_file();
    let folder = folder.path();
    for arguments in ["config check", "doctor", "db status", "zone check example.org.zone --quotas"] {
        let (code, text) = run(folder, &[], arguments);
        assert!(code == 2 && text.starts_with(NAMED) && text.contains("line 1"), "{arguments}: {text}");
    }
    std::fs::remove_file(folder.join("etc/ordain.toml")).unwrap();
    std::os::unix::fs::symlink("gone", folder.join("etc/ordain.toml")).unwrap();
    let (code, text) = run(folder, &[], "config check");
    assert!(code == 2 && text.contains("cannot read etc/ordain.toml"), "{text}");
}

#[test]
fn any_configuration_or_api_address_keeps_the_file_unread() {
    let folder = with_broken_file();
    let folder = folder.path();
    succeeds(folder, &[], "config show --config other.toml");
    succeeds(folder, &[("ORDAIN_CONFIG", "other.toml")], "config show");
    succeeds(folder, &[("ORDAIN__CENTRAL__QUOTAS__ZONES", "5")], "config show");
    succeeds(folder, &[], "config show --data-dir etc");
    succeeds(folder, &[], "zone check example.org.zone");
    let (code, text) = run(folder, &[("ORDAIN_URL", &format!("http://{}", free_port()))], "token list");
    assert!(code == 1 && text.starts_with("ordain: no answer from"), "{text}");
}

#[test]
fn serve_does_not_read_the_file() {
    let folder = with_broken_file();
    let log = folder.path().join("log");
    // A worker alone opens no database and no port.
    let mut command = Command::new(program());
    command.args(["serve", "--services", "worker"]).current_dir(&folder).env_clear();
    command.env("ORDAIN_INIT_CONFIG", "etc/ordain.toml").stderr(std::fs::File::create(&log).unwrap());
    let mut worker = command.spawn().unwrap();
    let text = || std::fs::read_to_string(&log).unwrap();
    until("the first line", || text().contains('\n'));
    worker.kill().unwrap();
    worker.wait().unwrap();
    assert!(!text().starts_with("ordain: ") && !text().contains("line 1"), "{}", text());
}

#[test]
fn image_uses_its_own_file_until_init_has_run() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    std::fs::write(folder.join("image.toml"), "central.quotas.zones = 71\n").unwrap();
    assert!(succeeds(folder, &[IMAGE], "config show").contains("\nzones = 71\n"));
    let summary = init(folder, &[IMAGE]);
    assert!(summary.contains("\nStart a container on this volume."), "{summary}");
    let shown = succeeds(folder, &[IMAGE, ("ORDAIN__CENTRAL__QUOTAS__ZONE_RECORDS", "72")], "config show");
    assert!(shown.contains("\nzones = 1000\n") && shown.contains("\nzone_records = 72\n"), "{shown}");

    // The service reads it too.
    std::fs::write(folder.join("etc/ordain.toml"), "[api\n").unwrap();
    std::fs::remove_file(folder.join("image.toml")).unwrap();
    let (code, text) = run(folder, &[IMAGE], "serve");
    assert!(code == 2 && text.contains("line 1"), "{text}");
}

#[test]
fn image_makes_one_backup_a_day() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    init(folder, &[IMAGE]);
    assert!(succeeds(folder, &[IMAGE], "config show").contains("\nmax_age = \"2d"));
    let daily = folder.join("data/backups/daily");
    let backups = || Vec::from_iter(daily.read_dir().unwrap().map(|entry| entry.unwrap().path()));
    for count in 1..=2 {
        let log = folder.join("log");
        let mut command = Command::new(program());
        command.arg("serve").current_dir(folder).env_clear().env(IMAGE.0, IMAGE.1);
        command.env("ORDAIN_INIT_CONFIG", "etc/ordain.toml").stderr(std::fs::File::create(&log).unwrap());
        let mut server = command.spawn().unwrap();
        until("the backup", || std::fs::read_to_string(&log).unwrap().contains("the daily backup"));
        server.kill().unwrap();
        server.wait().unwrap();
        assert_eq!(backups().len(), count, "{}", std::fs::read_to_string(&log).unwrap());
        for file in backups() {
            succeeds(folder, &[IMAGE], &format!("db drill {}", file.display()));
            std::fs::File::open(file).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
        }
    }
}
