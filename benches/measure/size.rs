//! Effect of database size on throughput: the same workloads alternate between a nearly empty database and a full one.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::api::{Api, CLIENTS, ROWS, settled};
use crate::changes::UNLIMITED;
use crate::http::{Client, Load};
use crate::seasoned::seasoned;
use crate::start::memory_rows;
use crate::support::postgres::Postgres;
use crate::support::server::Server;
use crate::table::Table;

const ZONES: u32 = 100_000;
/// Recordsets per zone, including SOA and NS.
const RECORDSETS: u32 = 20;
const LOG_SETTINGS: &str = "log.level = \"info,ordain::actors::reconcile=debug\"\n";
/// How long to observe the idle server's reconcile passes.
const IDLE: Duration = Duration::from_secs(20);
/// Rounds per workload. They are short because machine speed varies within seconds.
const ROUNDS: usize = 15;
const ROUND: Duration = Duration::from_secs(1);

/// Measures PostgreSQL with [`ZONES`] zones in the caller's project. Each row shows the round with the median
/// difference.
pub(crate) async fn measure(table: &mut Table) {
    let postgres = seasoned().await;
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let url = postgres.database().await;
    let mut server = Server::on_database_with(folders[0].path(), &url, &format!("{LOG_SETTINGS}{UNLIMITED}"));
    let mut client = Client::connect(server.api()).await;
    let sample = client.create_zone("sample.example.").await;
    for number in 2..RECORDSETS {
        client.create_address(&sample, &format!("host-{number}.sample.example.")).await;
    }
    settled(&mut client).await;
    server.kill();
    let begun = Instant::now();
    fill(&postgres, url.rsplit('/').next().unwrap().split('?').next().unwrap()).await;
    eprintln!("{ZONES} zones written in {:?}", begun.elapsed());
    let (begun, before) = (Instant::now(), server.log().len());
    server.start_again();
    let started = begun.elapsed();
    crate::sizing::logged(&server, before, "published zones loaded").await;
    let loaded = begun.elapsed();
    let quiet = server.log().len();
    sleep(IDLE).await;
    let ticks = passes(&server.log()[quiet..]);
    if let Some((_, line)) = ticks.iter().max() {
        eprintln!("the longest pass: {line}");
    }
    let ticks = ticks.into_iter().map(|(took, _)| took).collect();
    let small = Server::on_database_with(folders[1].path(), &postgres.database().await, UNLIMITED);
    let rows = Api::Ours.by_turns(&[small.api(), server.api()], CLIENTS, ROUNDS, ROUND).await;
    let full = format!("with {ZONES} zones of {RECORDSETS} recordsets");
    let what = "PostgreSQL, 16 at a time, a second, median / 99th percentile";
    table.compare(&[what, "few zones", &full, "change: median (quartiles)"]);
    let change = |pair: &[Load]| (pair[1].rate() / pair[0].rate() - 1.0) * 100.0;
    for (what, mut rounds) in ROWS.iter().zip(rows) {
        rounds.sort_by(|one, other| change(one).total_cmp(&change(other)));
        let [low, median, high] = [1, 2, 3].map(|quarter| &rounds[ROUNDS * quarter / 4]);
        let share = format!("{:+.0} % ({:+.0} to {:+.0})", change(median), change(low), change(high));
        table.beside(vec![(*what).to_owned(), median[0].to_string(), median[1].to_string(), share]);
    }
    table.row(format!("start {full}, until it answers"), format!("{:.1} s", started.as_secs_f64()));
    table.row("… until all are in memory", format!("{:.1} s", loaded.as_secs_f64()));
    memory_rows(table, server.pid().unwrap());
    table.times("… a pass of an idle producer or any other", ticks);
}

/// Copies the sample zone [`ZONES`] times, with timestamps one second apart.
async fn fill(postgres: &Postgres, database: &str) {
    let sql = format!(
        "SET synchronous_commit = off;
         CREATE TEMP TABLE made AS SELECT gen_random_uuid() AS id, n, 'zone' || n || '.example.' AS name
             FROM generate_series(1, {ZONES}) n;
         INSERT INTO zones SELECT new.* FROM zones z, made m, LATERAL jsonb_populate_record(z, jsonb_build_object(
                 'id', m.id, 'shard', ('x' || left(m.id::text, 3))::bit(12)::int, 'name', m.name, 'name_key', m.name,
                 'name_rev', reverse(m.name), 'created_at', z.created_at + m.n,
                 'feed_at', z.feed_at - m.n * 1000000::bigint)) new
             WHERE z.name = 'sample.example.';
         INSERT INTO zone_versions SELECT new.*
             FROM zone_versions v JOIN zones z ON z.id = v.zone_id, made m,
                 LATERAL jsonb_populate_record(v, jsonb_build_object('zone_id', m.id)) new
             WHERE z.name = 'sample.example.';
         INSERT INTO recordsets SELECT new.*
             FROM recordsets r JOIN zones z ON z.id = r.zone_id, made m, LATERAL jsonb_populate_record(r, jsonb_build_object(
                 'id', gen_random_uuid(), 'zone_id', m.id, 'name', replace(r.name, z.name, m.name),
                 'name_key', replace(r.name, z.name, m.name), 'created_at', r.created_at + m.n)) new
             WHERE z.name = 'sample.example.';"
    );
    let client = postgres.client(database).await;
    client.batch_execute(&sql).await.unwrap();
    client.batch_execute("VACUUM ANALYZE").await.unwrap();
    client.batch_execute("CHECKPOINT").await.unwrap();
}

/// Duration and log line of each reconcile pass in `log`.
fn passes(log: &str) -> Vec<(Duration, String)> {
    let micros = |line: &str| -> Option<u64> {
        let (_, rest) = line.split_once("\"took_us\":")?;
        rest.trim_matches(['"'])
            .split(|c: char| !c.is_ascii_digit())
            .find(|text| !text.is_empty())?
            .parse()
            .ok()
    };
    log.lines().filter_map(|line| Some((Duration::from_micros(micros(line)?), line.to_owned()))).collect()
}
