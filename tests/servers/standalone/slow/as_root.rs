//! Commands that root runs on the files of a service with another user. Needs root.

use std::fs::Permissions;
use std::net::{SocketAddr, UdpSocket};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::Path;
use std::process::Command;

use crate::support::doctor::Diagnosis;
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::server::configure;

const SERVICE: u32 = 65534;

fn data_directory() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    chown(folder.path(), Some(SERVICE), Some(SERVICE)).unwrap();
    folder
}

fn ordain(folder: &Path, arguments: &str) -> Command {
    let mut command = Command::new(program());
    command.args(arguments.split(' ')).current_dir(folder).env_clear();
    command.env("ORDAIN_INIT_CONFIG", "ordain.toml");
    command
}

fn set_mode(file: &Path, mode: u32) {
    std::fs::set_permissions(file, Permissions::from_mode(mode)).unwrap();
}

#[test]
fn new_database_belongs_to_the_service() {
    let folder = data_directory();
    let folder = folder.path();
    let config = configure(folder, free_port(), free_port(), "");
    for arguments in ["token create first --project p", "db migrate", "pool show --all"] {
        let output = ordain(folder, arguments).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
    for file in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        assert!(file == config || file.metadata().unwrap().uid() == SERVICE, "{}", file.display());
    }
}

#[test]
fn doctor_finds_files_that_only_root_can_read() {
    let folder = data_directory();
    let folder = folder.path();
    let certified = rcgen::generate_simple_self_signed([String::from("api.example.org")]).unwrap();
    std::fs::write(folder.join("cert"), certified.cert.pem()).unwrap();
    std::fs::write(folder.join("key"), certified.signing_key.serialize_pem()).unwrap();
    configure(folder, free_port(), free_port(), "api.tls_cert_file = 'cert'\napi.tls_key_file = 'key'\n");
    let with_mode = |mode| {
        set_mode(&folder.join("cert"), 0o644);
        set_mode(&folder.join("key"), mode);
        set_mode(&folder.join("ordain.toml"), mode);
        Diagnosis::of(&mut ordain(folder, "doctor"))
    };
    with_mode(0o644).expect_clean().passes("user", "who owns");
    with_mode(0o600).finds("certificates", "Permission denied", "api.tls_key_file").finds(
        "user",
        "cannot read ordain.toml",
        "640",
    );
}

#[test]
fn doctor_finds_another_users_program_under_a_wildcard() {
    let (folder, resolver) = (data_directory(), free_port());
    let folder = folder.path();
    let config = configure(folder, free_port(), SocketAddr::from(([0, 0, 0, 0], resolver.port())), "");
    set_mode(&config, 0o644);
    let _socket = UdpSocket::bind(resolver).unwrap();
    let problem = format!("a program of root listens on {resolver}");
    Diagnosis::of(&mut ordain(folder, "doctor")).finds("listeners", &problem, "[mdns] listen");
}

#[test]
fn default_file_without_permission_is_an_error() {
    let folder = tempfile::tempdir().unwrap();
    set_mode(&configure(folder.path(), free_port(), free_port(), ""), 0o000);
    let mut command = Command::new("setpriv");
    command.args(["--bounding-set=-dac_override,-dac_read_search", &program(), "config", "check"]);
    command.current_dir(folder.path()).env_remove("ORDAIN_CONFIG").env("ORDAIN_INIT_CONFIG", "ordain.toml");
    let output = command.output().unwrap();
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(2) && text.contains("as the service's user"), "{output:?}");
}

#[test]
fn init_refuses_a_key_that_only_root_can_read() {
    let folder = data_directory();
    let folder = folder.path();
    for (name, mode) in [("cert.pem", 0o644), ("key.pem", 0o600)] {
        std::fs::write(folder.join(name), "").unwrap();
        set_mode(&folder.join(name), mode);
    }
    for command in ["init", "init --cluster"] {
        let arguments = format!("{command} --data-dir . --tls-cert cert.pem --tls-key key.pem");
        let output = ordain(folder, &arguments).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stderr).contains("who cannot read key.pem"), "{output:?}");
        assert!(!folder.join("ordain.toml").exists());
    }
}
