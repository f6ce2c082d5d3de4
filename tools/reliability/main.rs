//! Injects faults into a loaded cluster and checks that no acknowledged change or confirmed notification is lost.
//!
//! `scripts/reliability` runs it with HAProxy, RabbitMQ, PostgreSQL, two BIND 9 servers and all Ordain services. It
//! fails if a change is missing or duplicated, a zone is stuck, or a serial went back.
//!
//! Invariants: everything started is stopped, also on interruption. Every wait is bounded.
#![allow(
    clippy::indexing_slicing,
    reason = "JSON answers null where nothing is; other indexes come from their lists"
)]

mod cluster;
mod dns;
#[allow(dead_code, reason = "the tests use further events")]
#[path = "../../tests/support/events.rs"]
mod events;
mod faults;
mod http;
mod judge;
mod ledger;
mod load;
mod measure;
mod nova;
mod oracle;
mod page;
mod patroni;
mod publisher;
mod report;
mod restore;
mod watch;
mod wire;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Parser;
use ordain_runtime::clock::Clock;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::cluster::{Cluster, SERVICES};
use crate::faults::{FROZEN_MDNS_LIMIT, Kind, NODE_DOWNTIME, NODE_FAILOVER};
use crate::http::Client;
use crate::load::Load;
use crate::nova::Nova;
use crate::oracle::Oracle;
use crate::report::{Injected, Notifications, Report, misses_target};
use crate::watch::Serials;

/// Load and faults for a whole cluster: changes through the API, and Nova's notifications for two sinks.
///
/// ORDAIN_BIN names the binary under test.
#[derive(Debug, Parser)]
struct Options {
    /// Repeat the faults for this many minutes instead of running them once.
    #[arg(long)]
    minutes: Option<u64>,
    /// The faults, in order: kill-SERVICE, drain-SERVICE, stop-SERVICE, partition-SERVICE, broker, broker-emptied,
    /// postgres, restore. SERVICE is api, central, worker, mdns, producer or sink. restore dumps PostgreSQL under load
    /// and restores the dump 5 s later. The default is all of them.
    #[arg(long, value_delimiter = ',')]
    faults: Vec<String>,
    /// Use three RabbitMQ 4.2 nodes. The faults kill-node1 to kill-node3 and drain-node1 to drain-node3 need this, and
    /// are then the default.
    #[arg(long)]
    three_brokers: bool,
    /// Use the three database hosts of examples/split, and restore a backup at the end. The faults kill-primary,
    /// freeze-primary, cut-primary, switch-over, lose-standby, lose-standbys and lose-etcd need this, and are then the
    /// default, three times each.
    #[arg(long, conflicts_with = "three_brokers")]
    patroni: bool,
    /// Measure throughput and propagation latency instead of injecting faults.
    #[arg(long)]
    measure: bool,
    /// Changes a second.
    #[arg(long, default_value_t = 50)]
    rate: u32,
    /// Instances a second whose creation is published for the sinks. Every fourth is deleted again.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..))]
    instances: u32,
    /// The number of permanent zones.
    #[arg(long, default_value_t = 300)]
    zones: usize,
    /// Seconds before the first fault.
    #[arg(long, default_value_t = 20)]
    calm: u64,
    /// The seed for choosing changes and victims.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// A Markdown file whose section "The run" is replaced with the report.
    #[arg(long)]
    report: Option<PathBuf>,
    /// Keep the state folder after a successful run.
    #[arg(long)]
    keep: bool,
}

fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let folder = tempfile::Builder::new().prefix("ordain-reliability.").tempdir()?.keep();
        let mut terminate = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate())?;
        let outcome = tokio::select! {
            outcome = run(&options, &folder) => outcome,
            _ = tokio::signal::ctrl_c() => Err(anyhow::anyhow!("interrupted")),
            _ = terminate.recv() => Err(anyhow::anyhow!("terminated")),
        };
        let keep = options.keep || outcome.is_err();
        let down = Cluster::down(&folder, keep).await;
        if keep {
            eprintln!("configuration and logs are left in {}", folder.display());
        }
        outcome.and(down)
    })
}

async fn run(options: &Options, folder: &Path) -> anyhow::Result<()> {
    let faults = match &*options.faults {
        [] if options.three_brokers => Kind::all_nodes(),
        [] if options.patroni => Kind::all_patroni(),
        [] => Kind::all(),
        names => names.iter().map(|name| Kind::parse(name)).collect::<Result<_, _>>()?,
    };
    for kind in &faults {
        let possible = match kind {
            Kind::Patroni { .. } => options.patroni,
            Kind::Postgres | Kind::Restore => !options.patroni,
            _ => true,
        };
        anyhow::ensure!(possible, "{kind:?} does not go with this database: see --patroni in --help");
    }
    if options.patroni {
        std::fs::write(folder.join("patroni"), "")?;
    }
    let command = command(options)?;
    log("starting the cluster");
    let cluster =
        Cluster::up(folder, !options.measure && !options.three_brokers, options.three_brokers).await?;
    if options.measure {
        return measure::measure(&cluster).await;
    }
    let binds = vec![cluster.address("bind1")?, cluster.address("bind2")?];
    let begun = Instant::now();
    let mut random = StdRng::seed_from_u64(options.seed);
    let oracle = Oracle::new(options.zones, StdRng::from_rng(&mut random));
    let load = Load::new(Client::new(cluster.address("haproxy")?), oracle);
    log("creating zones");
    load.prepare().await?;
    let nova = Nova::prepare(&cluster, Arc::clone(&load)).await?;
    // Zone creation was not a steady load.
    load.samples.lock().clear();

    let stop = CancellationToken::new();
    let serials = Arc::new(Serials::default());
    let changing = tokio::spawn(Arc::clone(&load).run(options.rate, stop.clone()));
    let notifying = tokio::spawn(Arc::clone(&nova).run(options.instances, stop.clone()));
    let watching = tokio::spawn(Arc::clone(&serials).watch(Arc::clone(&load), binds.clone(), stop.clone()));
    sleep(Duration::from_secs(options.calm)).await;
    let before = memory(&cluster);
    let mut injected: Vec<Injected> = Vec::new();
    let limit = options.minutes.map(|minutes| Duration::from_secs(60 * minutes));
    for kind in faults.iter().cycle().take(if limit.is_some() { usize::MAX } else { faults.len() }) {
        if limit.is_some_and(|limit| begun.elapsed() >= limit) {
            break;
        }
        let fault = kind.inject(&cluster, &load, &nova, &mut random).await?;
        let (title, victim, at) = (&fault.title, fault.victim, fault.at);
        let samples = load.samples.lock();
        let failed = samples.iter().filter(|s| s.at >= at && s.failure.is_some()).count();
        log(&format!("{title}: {victim}; {failed} changes failed, {} answers so far", samples.len()));
        if matches!(kind, Kind::Node { .. }) {
            let late = samples.iter().filter(|s| (at + NODE_FAILOVER..at + NODE_DOWNTIME).contains(&s.at));
            let (count, failed) = (late.clone().count(), late.filter(|s| s.failure.is_some()).count());
            if count == 0 || failed > 0 {
                load.wrong.lock().push(format!(
                    "{victim} was down for 15 s, and {failed} of {count} changes still failed"
                ));
            }
        }
        drop(samples);
        injected.push(fault);
    }
    stop.cancel();
    changing.await?;
    notifying.await?;
    watching.await?;
    // A slow change has no sample until it is ACTIVE, so this waits for the end of the load.
    for (_, fault) in faults.iter().cycle().zip(&injected).filter(|(kind, _)| **kind == Kind::Stop("mdns")) {
        let missed = misses_target(fault, &load.samples.lock(), FROZEN_MDNS_LIMIT);
        load.wrong.lock().extend(missed);
    }
    if options.patroni {
        for (kind, fault) in faults.iter().cycle().zip(&injected) {
            if matches!(kind, Kind::Patroni { .. }) {
                let late = patroni::resumes_late(fault, &load.samples.lock());
                load.wrong.lock().extend(late);
            }
        }
        let unanswered = serials.unanswered();
        if unanswered > 0 {
            load.wrong.lock().push(format!("BIND did not answer {unanswered} queries"));
        }
    }
    log("waiting until all is settled, then comparing");
    let findings = judge::judge(&load, &nova, &serials, &binds).await?;
    let report = Report {
        command,
        rate: options.rate,
        notifications: Notifications::of(&nova, options.instances),
        memory: [before, memory(&cluster)],
        faults: injected,
        samples: std::mem::take(&mut *load.samples.lock()),
        serial_checks: serials.questions(),
        took: begun.elapsed(),
        findings,
    };
    let text = report.text();
    if let Some(file) = &options.report {
        write_report(file, &text)?;
    }
    println!("{text}");
    anyhow::ensure!(report.findings.wrong.is_empty(), "{} things are wrong", report.findings.wrong.len());
    if options.patroni {
        log("making a backup and restoring it");
        cluster.script(&["backup"]).await?;
    }
    Ok(())
}

/// The most resident and the most private memory that a service has, in MiB.
fn memory(cluster: &Cluster) -> [u64; 2] {
    ["VmRSS:", "RssAnon:"].map(|field| {
        SERVICES.iter().filter_map(|service| cluster.memory(service, field)).max().unwrap_or_default()
    })
}

fn command(options: &Options) -> anyhow::Result<String> {
    let mut command = match cluster::program()?.strip_prefix(env!("CARGO_MANIFEST_DIR")) {
        Ok(path) if path == Path::new("target/ci/ordain") => String::new(),
        Ok(path) => format!("ORDAIN_BIN={} ", path.display()),
        Err(_) => String::from("ORDAIN_BIN=… "),
    };
    command.push_str("scripts/reliability");
    if let Some(minutes) = options.minutes {
        command.push_str(&format!(" --minutes {minutes}"));
    }
    if options.rate != 50 {
        command.push_str(&format!(" --rate {}", options.rate));
    }
    if options.instances != 4 {
        command.push_str(&format!(" --instances {}", options.instances));
    }
    if options.zones != 300 {
        command.push_str(&format!(" --zones {}", options.zones));
    }
    if options.three_brokers {
        command.push_str(" --three-brokers");
    }
    if options.patroni {
        command.push_str(" --patroni");
    }
    if !options.faults.is_empty() {
        command.push_str(&format!(" --faults {}", options.faults.join(",")));
    }
    Ok(command)
}

fn write_report(file: &Path, text: &str) -> anyhow::Result<()> {
    let old = std::fs::read_to_string(file).unwrap_or_default();
    std::fs::write(file, page::with_run(&old, text))?;
    Ok(())
}

fn log(what: &str) {
    eprintln!("{} {what}", now());
}

fn now() -> String {
    let now = Clock::system().now().seconds();
    jiff::Timestamp::from_second(now).map(|now| now.to_string()).unwrap_or_default()
}
