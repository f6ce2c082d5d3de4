//! Measures the CPU time of one idle hour on the paused clock, in a world and in a cluster with one zone. Linux only.
//!
//! `cargo run --example bench_idle [-- TOML]`, where TOML sets keys such as `heartbeat.interval = "10m"`.

use std::time::Duration;

use ordain::testing::{Failure, Spec, Status, World, run};

const HOUR: Duration = Duration::from_secs(3600);
const TICKS_PER_SECOND: f64 = 100.0;

fn main() {
    run(async {
        let keys = std::env::args().nth(1).unwrap_or_default();
        let world = start(Spec::all_in_one().with_toml(&keys)?).await?;
        measure("World::advance", world.advance(HOUR)).await?;
        measure("tokio::time::sleep, with every poll", tokio::time::sleep(HOUR)).await?;
        world.drain().await;
        let cluster = start(Spec::cluster().with_toml(&keys)?).await?;
        measure("World::advance in a cluster", cluster.advance(HOUR)).await
    });
}

async fn start(spec: Spec) -> Result<World, Failure> {
    let world = World::start(spec).await?;
    let zone = world.api().create_zone("example.org.").await?;
    world.await_zone(&zone.id, Status::Active).await?;
    Ok(world)
}

async fn measure(name: &str, hour: impl Future<Output = ()>) -> Result<(), Failure> {
    let before = cpu_seconds()?;
    hour.await;
    println!("{name}: {:.2} CPU seconds", cpu_seconds()? - before);
    Ok(())
}

/// The user and system time of this process, which are fields 14 and 15 in proc_pid_stat(5).
fn cpu_seconds() -> Result<f64, Failure> {
    let stat = std::fs::read_to_string("/proc/self/stat")?;
    let ticks: Result<f64, _> = stat.split(' ').skip(13).take(2).map(str::parse::<f64>).sum();
    Ok(ticks? / TICKS_PER_SECOND)
}
