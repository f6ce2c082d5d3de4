//! `ordain db backup` and `db restore` beside `pg_dump -Fc` and `pg_restore`. The target is twice their time.
//!
//! `ORDAIN_MEASURE_ZONES` (100000) is the number of zones, each with 5 recordsets. One host runs throughout. Its restore
//! includes the backup of the database that it replaces.

use std::path::Path;
use std::process::{Command, Stdio};

use tokio::time::Instant;

use crate::cluster::setting;
use crate::metrics::quartiles;
use crate::recovery::{DATABASE, SETTINGS, SETTLED, seed, until_copied};
use crate::support::part::program;
use crate::support::postgres::Postgres;
use crate::support::server::Server;
use crate::table::Table;

const ROUNDS: usize = 3;

pub(crate) async fn measure(table: &mut Table) {
    let zones = setting("ORDAIN_MEASURE_ZONES", 100_000);
    let postgres = Postgres::start(&SETTINGS);
    let folder = tempfile::tempdir().unwrap();
    let admin = postgres.client("postgres").await;
    admin.batch_execute(&format!("CREATE DATABASE {DATABASE}")).await.unwrap();
    let url = postgres.url(DATABASE);
    let mut server = Server::on_database_with(folder.path(), &url, SETTLED);
    seed(&mut server, &postgres, zones).await;
    until_copied(folder.path(), zones).await;

    let run = |program: &str, arguments: &str| timed(folder.path(), program, arguments);
    let mut backups = Vec::new();
    let mut restores = Vec::new();
    for round in 0..ROUNDS {
        backups.push([
            run("pg_dump", &format!("--format=custom --dbname={url} --file={round}.dump")),
            run(&program(), &format!("db backup {round}.db")),
        ]);
    }
    for round in 0..ROUNDS {
        restores.push([
            run(
                "pg_restore",
                &format!("--exit-on-error --dbname={} {round}.dump", postgres.database().await),
            ),
            run(&program(), &format!("db restore {round}.db")),
        ]);
    }
    table.compare(&[
        &format!("{zones} zones, median"),
        "PostgreSQL's tool",
        "Ordain",
        "Ratio",
        "Ordain's memory",
    ]);
    for (what, rounds) in [("Backup", backups), ("Restore", restores)] {
        let median = |of: &dyn Fn(&[Run; 2]) -> f64| quartiles(rounds.iter().map(of).collect())[1];
        table.beside(vec![
            what.to_owned(),
            format!("{:.1} s", median(&|[theirs, _]| theirs.seconds)),
            format!("{:.1} s", median(&|[_, ours]| ours.seconds)),
            format!("{:.2}", median(&|[theirs, ours]| ours.seconds / theirs.seconds)),
            format!("{:.0} MiB", median(&|[_, ours]| ours.mebibytes)),
        ]);
    }
    let size = |file: &str| format!("{} MiB", folder.path().join(file).metadata().unwrap().len() >> 20);
    table.beside(vec![String::from("File"), size("0.dump"), size("0.db"), String::new(), String::new()]);
    let drill = run(&program(), "db drill 0.db");
    let cells = ["Drill", "", &format!("{:.1} s", drill.seconds), "", &format!("{:.0} MiB", drill.mebibytes)];
    table.beside(cells.map(String::from).to_vec());
}

struct Run {
    seconds: f64,
    /// The peak of its resident memory.
    mebibytes: f64,
}

fn timed(folder: &Path, program: &str, arguments: &str) -> Run {
    let mut command = Command::new("/usr/bin/time");
    command.args(["--format=%M", "--output=peak", program]).args(arguments.split(' '));
    command.current_dir(folder).env("ORDAIN_CONFIG", "ordain.toml").stdout(Stdio::null());
    let begun = Instant::now();
    assert!(command.status().unwrap().success(), "{program} {arguments} has failed");
    let seconds = begun.elapsed().as_secs_f64();
    let kibibytes: f64 = std::fs::read_to_string(folder.join("peak")).unwrap().trim().parse().unwrap();
    Run { seconds, mebibytes: kibibytes / 1024.0 }
}
