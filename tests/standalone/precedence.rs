//! Which configuration a command uses when options and variables name several.

use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use crate::support::part::program;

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
    command.args(words).current_dir(folder).env_clear().envs(variables.iter().copied());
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
            "ordain token list".to_owned(),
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
