//! The state folders of processes whose configuration names none.

use std::path::Path;
use std::process::{Command, Output};

use crate::support::client::Client as _;
use crate::support::doctor::Diagnosis;
use crate::support::part::{Part, Surroundings, program};
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::server::Server;
use crate::support::update::create_zone;
use crate::support::wait::until;

const ALL: &str = "api,central,mdns,worker,producer";

fn ordain(folder: &Path, arguments: &str) -> Command {
    let mut command = Command::new(program());
    command.args(arguments.split(' ')).current_dir(folder).env_clear();
    command
}

fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Returns the URL of a database with the zone example.org, which no process uses.
async fn database_with_zone() -> String {
    let (url, folder) = (Postgres::shared().database().await, tempfile::tempdir().unwrap());
    let mut server = Server::on_database(folder.path(), &url);
    server.until_status(&create_zone(&server, "example.org."), "ACTIVE");
    server.terminate();
    url
}

#[tokio::test]
async fn separate_central_leaves_an_empty_database_alone() {
    let (url, folder) = (database_with_zone().await, tempfile::tempdir().unwrap());
    let (folder, state) = (folder.path(), folder.path().join("own.state"));
    let mut central = Part::start_unit(folder, "own", "central,worker", &format!("database.url = '{url}'\n"));
    until("central to record its database", || state.join("central/database").exists());
    central.kill();
    assert!(!state.join("mdns").exists());

    let empty = Postgres::shared().database().await;
    let mut central =
        Part::start_unit(folder, "own", "central,worker", &format!("database.url = '{empty}'\n"));
    central.until_health(|report| report.contains("ordain db accept-empty"));
    let name = empty.rsplit('/').next().unwrap().split('?').next().unwrap();
    let client = Postgres::shared().client(name).await;
    assert!(client.query("SELECT FROM pg_tables WHERE schemaname = 'public'", &[]).await.unwrap().is_empty());
    let mut accept = ordain(folder, "db accept-empty --config own.toml");
    let accepted = accept.env("STATE_DIRECTORY", &state).output().unwrap();
    assert!(accepted.status.success(), "{accepted:?}");
}

#[tokio::test]
async fn mdns_from_designate_conf_keeps_a_copy_that_the_export_finds() {
    let (url, folder) = (database_with_zone().await, tempfile::tempdir().unwrap());
    let folder = folder.path();
    let text = format!(
        "[DEFAULT]\ntransport_url = fake://\nstate_path = {}\n[service:mdns]\nlisten = {}\n\
         [storage:sqlalchemy]\nconnection = {url}\n",
        folder.display(),
        free_port()
    );
    std::fs::write(folder.join("d.conf"), text).unwrap();
    // `Part` passes only a TOML file, so a shell appends the option.
    let script = format!("exec \"$0\" \"$@\" --config-file {}/d.conf", folder.display());
    let surroundings =
        Surroundings { enter: vec!["sh".into(), "-c".into(), script], ..Surroundings::default() };
    let mdns = Part::start_in(folder, "own", "mdns", "", surroundings);
    until("the local copy", || folder.join("mdns/zones.db").exists());
    until("the zone to be exported", || {
        let exported = ordain(folder, "db export-copy zones --config-file d.conf").output().unwrap();
        stdout(&exported).contains("1 zones written")
    });
    assert!(!mdns.log().contains("state_path has no effect"), "{}", mdns.log());
}

#[tokio::test]
async fn process_without_a_writable_folder_serves_and_is_reported() {
    let (url, folder) = (Postgres::shared().database().await, tempfile::tempdir().unwrap());
    let (folder, api) = (folder.path(), free_port());
    let settings = format!(
        "database.url = '{url}'\napi.listen = ['{api}']\nmdns.listen = ['{}']\nheartbeat.interval = '1s'\n",
        free_port()
    );
    let status = || stdout(&ordain(folder, "status --config own.toml").output().unwrap());
    let doctor = || Diagnosis::of(&mut ordain(folder, "doctor --config own.toml"));

    let mut process = Part::start(folder, "own", ALL, &settings);
    process.until_ready();
    until("the missing folder in the status", || status().contains("central and mdns has no state folder"));
    doctor().finds("local copy", "has no state folder", "[coordinator] state_path");
    api.get("/v2/zones").is(200);
    process.stop();

    // A file in the folder's place stops root too.
    std::fs::write(folder.join("own.state"), "").unwrap();
    let mut process = Part::start_unit(folder, "own", ALL, &settings);
    process.until_ready();
    until("the unwritable folder in the status", || status().contains("own.state/mdns cannot be written"));
    doctor().finds("local copy", "own.state/mdns cannot be written", "resumes by itself");
    std::fs::remove_file(folder.join("own.state")).unwrap();
    until("the problem to end", || status().contains("OK: no problems"));
}
