//! Backs up PostgreSQL under load and goes back to that dump later, with `ordain db restore`.
//!
//! Invariants: what was acknowledged before the dump began must survive, and what was sent after it ended must be gone.
//! What overlaps the dump has an unknown outcome. Notifications that are published while central is down must survive.

use std::ffi::OsStr;
use std::process::{Command, Stdio};
use std::time::Duration;

use tokio::time::sleep;

use crate::cluster::{self, Cluster};
use crate::ledger::Fate;
use crate::load::Load;
use crate::nova::Nova;
use crate::oracle::Oracle;

/// The services that use the database.
const STOPPED: [&str; 4] = ["central1", "central2", "mdns1", "mdns2"];
/// The time between the backup and the restore.
const BACKUP_AGE: Duration = Duration::from_secs(5);

/// Returns once the services are started again. All notifications before number `applied` are in the database.
pub(crate) async fn back_up_and_restore(
    cluster: &Cluster,
    load: &Load,
    nova: &Nova,
    applied: usize,
) -> anyhow::Result<()> {
    load.between_changes(Oracle::begin_backup).await;
    run(cluster, "pg_dump", "--format=custom --file=ordain.dump ordain").await?;
    load.between_changes(Oracle::end_backup).await;
    let after_backup = nova.doubt_since(applied);

    sleep(BACKUP_AGE).await;

    let applied = nova.catch_up().await;
    cluster.script(&[&["stop"], &STOPPED[..]].concat()).await?;
    nova.ledger.lock().set_fate(after_backup..applied, Fate::Lost);
    // Each of these was either committed and is lost, or still waits in the broker.
    nova.doubt_since(applied);
    load.between_changes(Oracle::restore).await;

    // The hosts would take a dump in the database's place for an accident, and recover the later changes.
    run(cluster, "createdb", "--owner=ordain --encoding=UTF8 --template=template0 ordain_restored").await?;
    run(cluster, "pg_restore", "--dbname=ordain_restored --no-owner --role=ordain ordain.dump").await?;
    let url = format!("postgresql://ordain@{}/ordain_restored?sslmode=disable", cluster.address("postgres")?);
    run(cluster, cluster::program()?, &format!("db restore {url} --config central1.toml")).await?;
    run(cluster, "dropdb", "ordain_restored").await?;
    cluster.script(&[&["start"], &STOPPED[..]].concat()).await
}

/// Runs a program in the cluster's folder for at most two minutes, with the cluster's PostgreSQL as its default.
async fn run(cluster: &Cluster, program: impl AsRef<OsStr>, arguments: &str) -> anyhow::Result<()> {
    let (program, server) = (program.as_ref(), cluster.address("postgres")?);
    let mut command = Command::new("timeout");
    command.arg("120").arg(program).args(arguments.split(' ')).current_dir(cluster.folder());
    // The caller's settings could select another server, whose database would be dropped.
    command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
    command.env("PGHOST", server.ip().to_string()).env("PGPORT", server.port().to_string());
    command.env("PGUSER", "ordain").stdin(Stdio::null());
    let output = tokio::task::spawn_blocking(move || command.output()).await??;
    anyhow::ensure!(
        output.status.success(),
        "{} {arguments}: {}\n{}{}",
        program.display(),
        output.status,
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(())
}
