//! Which configuration a command uses when options and variables name several, and how it names its database.

use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use crate::support::part::{Part, program};
use crate::support::ports::free_port;
use crate::support::wait::until;

/// As in the container image.
const IMAGE: (&str, &str) = ("ORDAIN_DEFAULT_CONFIG", "default.toml");
const EXPORTED: (&str, &str) = ("ORDAIN_CONFIG", "exported.toml");

/// Each configuration has a database of its own name.
fn files() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
    for (name, zones) in [("default", 71), ("exported", 72), ("named", 73)] {
        let text = format!(
            "database.url = 'sqlite:{name}.db'\ncentral.quotas.zones = {zones}\nauth.strategy = 'token'\n\
             mdns.allow_transfer = ['192.0.2.{zones}/32']\n"
        );
        write(&format!("{name}.toml"), &text);
    }
    let storage = "[DEFAULT]\ntransport_url = fake:/\n[storage:sqlalchemy]\nconnection =";
    write("designate.conf", &format!("{storage} sqlite:///designate.db\n"));
    write("mysql.conf", &format!("{storage} mysql+pymysql://dns:hush@127.0.0.1/dns\n"));
    // It stands for a directory of Designate's too, so that nothing in /etc/designate is read.
    std::fs::create_dir(folder.path().join("data")).unwrap();
    for name in ["ordain", "designate-manage"] {
        symlink(program(), folder.path().join(name)).unwrap();
    }
    folder
}

/// Runs a command line in `folder`, and returns its exit code, stdout and stderr.
fn run(folder: &Path, variables: &[(&str, &str)], line: &str) -> (i32, String, String) {
    let mut words = line.split(' ');
    let mut command = Command::new(folder.join(words.next().unwrap()));
    command.args(words).current_dir(folder).env_clear().env("ORDAIN_INIT_CONFIG", "absent.toml");
    command.envs(variables.iter().copied());
    let output = command.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
}

#[test]
fn named_configuration_wins() {
    let both = vec![IMAGE, EXPORTED];
    let designate = "--config-file designate.conf --config-dir data";
    for (variables, line, expected) in [
        (vec![IMAGE], "ordain db migrate".to_owned(), "default.db"),
        (vec![IMAGE, ("ORDAIN_CONFIG", "")], "ordain db migrate".to_owned(), "default.db"),
        (both.clone(), "ordain db migrate".to_owned(), "exported.db"),
        (both.clone(), "ordain db migrate --config named.toml".to_owned(), "named.db"),
        (both.clone(), "ordain db migrate --data-dir data".to_owned(), "data/ordain.db"),
        (vec![IMAGE], format!("ordain db migrate {designate}"), "designate.db"),
        (both.clone(), format!("ordain db migrate {designate}"), "designate.db"),
        (both.clone(), format!("designate-manage {designate} database sync"), "designate.db"),
        (both, format!("ordain db migrate {designate} --config named.toml"), "named.db"),
        // Not the API, although there is a token.
        (
            vec![IMAGE, ("ORDAIN_TOKEN", "t"), ("ORDAIN_URL", "none")],
            "ordain token create a --project p".to_owned(),
            "default.db",
        ),
    ] {
        let folder = files();
        let (code, _, errors) = run(folder.path(), &variables, &line);
        assert_eq!(code, 0, "{variables:?} {line}: {errors}");
        for name in ["default.db", "exported.db", "named.db", "designate.db", "data/ordain.db"] {
            assert_eq!(folder.path().join(name).exists(), name == expected, "{variables:?} {line}: {name}");
        }
    }
}

#[test]
fn exported_file_supplies_only_what_designate_conf_does_not_set() {
    let folder = files();
    let config = |variable: (&str, &str), command: &str| {
        run(folder.path(), &[variable], &format!("ordain config {command} --config-dir data"))
    };
    let (_, shown, warnings) = config(EXPORTED, "show --config-file designate.conf");
    for part in ["sqlite:designate.db", "\nzones = 72\n", "192.0.2.72"] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    assert!(warnings.contains("connection overrides database.url of exported.toml"), "{warnings}");
    let (_, shown, _) = config(IMAGE, "show --config-file designate.conf");
    assert!(shown.contains("strategy = \"keystone\"") && !shown.contains("192.0.2.71"), "{shown}");

    for variable in [IMAGE, EXPORTED] {
        let (_, converted, _) = config(variable, "convert --config-file designate.conf");
        assert!(converted.contains("designate.db") && !converted.contains("\"token\""), "{converted}");
        let (code, _, error) = config(variable, "check --services central --config-file mysql.conf");
        assert!(code == 2 && error.contains("does not use MySQL"), "{error}");
    }
}

#[test]
fn unclear_choices_are_refused() {
    let folder = files();
    let (code, _, error) = run(folder.path(), &[], "ordain config show --config named.toml --data-dir data");
    assert!(code == 2 && error.contains("cannot be used with"), "{error}");
    assert_eq!(run(folder.path(), &[("ORDAIN_CONFIG", "")], "ordain config show").0, 2);
    assert_eq!(run(folder.path(), &[IMAGE], "ordain config show --config=").0, 2);
    assert_eq!(run(folder.path(), &[("ORDAIN_DEFAULT_CONFIG", "absent.toml")], "ordain config show").0, 2);
}

#[test]
fn commands_name_their_database_first_on_stderr() {
    let folder = files();
    let folder = folder.path().canonicalize().unwrap();
    let named = format!("ordain: database: sqlite:{}/named.db\n", folder.display());
    for command in [
        "db migrate",
        "db status",
        "db backup copy.db",
        "db restore copy.db --dry-run",
        "db detach",
        "token create a --project p",
        "token list",
        "token revoke a",
        "pool show --all",
        "service list",
    ] {
        let (_, output, errors) = run(&folder, &[], &format!("ordain {command} --config named.toml"));
        assert!(errors.starts_with(&named) && !output.contains("ordain: "), "{command}: {output}{errors}");
    }
    let (_, _, errors) = run(&folder, &[], "ordain db drill copy.db --config named.toml");
    assert!(errors.starts_with("ordain: backup: copy.db\n") && !errors.contains("named.db"), "{errors}");

    let server = Part::start(&folder, "server", "central", "database.url = 'sqlite::memory:'\n");
    until("the database's name", || server.log().contains("\"database\":\"sqlite::memory:\""));
}

#[test]
fn passwords_are_masked_in_the_names() {
    let (folder, closed) = (files(), free_port());
    let (url, shown) = (format!("postgresql://u:hush@{closed}/d"), format!("postgresql://u:***@{closed}/d"));
    let variables = [("ORDAIN__DATABASE__URL", url.as_str())];
    let errors = |line: &str| {
        let (code, _, errors) = run(folder.path(), &variables, line);
        assert!(code == 1 && !errors.contains("hush"), "{line}: {errors}");
        errors
    };
    let copy = errors(&format!("ordain db copy --to {url}"));
    assert!(copy.starts_with(&format!("ordain: database: {shown}\nordain: target: {shown}\n")), "{copy}");
    assert!(!errors("ordain db copy --to postgres:u:hush").contains("ordain: target"));
    // The missing pool file stops it before it connects.
    let migrate =
        errors(&format!("ordain migrate designate --from mysql://u:hush@{closed}/old --pools absent"));
    let source = format!("ordain: source: old at {} port {}\n", closed.ip(), closed.port());
    assert!(migrate.starts_with(&format!("ordain: database: {shown}\n{source}")), "{migrate}");
}
