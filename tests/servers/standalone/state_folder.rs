//! The state folder of a server on SQLite whose configuration names none.

use std::process::Command;

use crate::support::doctor::Diagnosis;
use crate::support::part::{Part, program};
use crate::support::ports::free_port;

#[test]
fn folder_is_beside_the_database_and_the_doctor_finds_it() {
    let folder = tempfile::tempdir().unwrap();
    let settings = format!(
        "database.url = 'sqlite:{}/dns.db'\napi.listen = ['{}']\nmdns.listen = ['{}']\n",
        folder.path().display(),
        free_port(),
        free_port()
    );
    let mut server = Part::start(folder.path(), "all", "api,central,mdns,worker,producer", &settings);
    server.until_ready();
    assert!(folder.path().join("dns-state").is_dir());
    let mut doctor = Command::new(program());
    doctor.args(["doctor", "--config"]).arg(server.config());
    Diagnosis::of(&mut doctor).passes("local copy", "/dns-state can be written");
}
