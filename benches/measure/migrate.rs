//! Duration and peak memory of a migration from Designate, beside the import of one zone with as many records.
//!
//! `ORDAIN_MEASURE_ZONES` sets the number of zones, by default 100 000. Each has ten records, its SOA and NS included.
//! The pool has no name servers, so polling them is not measured.

use std::process::{Command, Stdio};

use tokio::time::{Duration, Instant, sleep};

use crate::import;
use crate::seasoned::seasoned;
use crate::support::mariadb::{DESIGNATE_SCHEMA, MariaDb};
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::server::{Server, configure_on};
use crate::support::wait::LIMIT;
use crate::table::Table;

const RECORDS_PER_ZONE: usize = 10;

pub(crate) async fn measure(table: &mut Table) {
    let zones = std::env::var("ORDAIN_MEASURE_ZONES").map_or(100_000, |number| number.parse().unwrap());
    let (source, postgres) = (MariaDb::start(&["--innodb-buffer-pool-size=2G"]).await, seasoned().await);
    source.run(&format!("{DESIGNATE_SCHEMA}\n{}", rows(zones))).await;
    for database in ["SQLite", "PostgreSQL"] {
        let folder = tempfile::tempdir().unwrap();
        let url = async |name: &str| match database {
            "SQLite" => format!("sqlite:{}/{name}.db", folder.path().display()),
            _ => postgres.database().await,
        };
        let config = configure_on(folder.path(), free_port(), free_port(), &url("migrated").await, "");
        let mut command = Command::new(program());
        command.args(["migrate", "designate", "--from", &source.reader_url(), "--config"]).arg(config);
        let (took, memory) = run(command, zones).await;
        let what = format!("{database}: migration of {zones} zones, {} records", zones * RECORDS_PER_ZONE);
        table.row(format!("{what} / most memory"), format!("{:.2} s / {memory} MB", took.as_secs_f64()));
        let server = Server::on_database_with(folder.path(), &url("imported").await, import::SETTINGS);
        import::one(table, &server, database, zones * RECORDS_PER_ZONE).await;
    }
}

/// Runs a migration, and returns its duration and peak memory in MB.
async fn run(mut command: Command, zones: usize) -> (Duration, u64) {
    let begun = Instant::now();
    let mut process = command.stdout(Stdio::piped()).spawn().unwrap();
    let mut kilobytes = 0;
    while process.try_wait().unwrap().is_none() {
        let status = std::fs::read_to_string(format!("/proc/{}/status", process.id())).unwrap_or_default();
        let peak = status
            .lines()
            .find_map(|line| line.strip_prefix("VmHWM:")?.trim_end_matches("kB").trim().parse().ok());
        kilobytes = peak.unwrap_or(kilobytes);
        if begun.elapsed() > 20 * LIMIT {
            process.kill().unwrap();
        }
        sleep(Duration::from_millis(10)).await;
    }
    let took = begun.elapsed();
    let output = String::from_utf8(process.wait_with_output().unwrap().stdout).unwrap();
    let records = format!(" {} records\n", zones * RECORDS_PER_ZONE);
    assert!(output.contains(&records) && output.ends_with("migrated\n"), "{output}");
    (took, kilobytes / 1024)
}

/// Ids are hashes, because Designate's are random.
fn rows(zones: usize) -> String {
    format!(
        "INSERT INTO pools (id, name) VALUES ('794ccc2cd75144feb57f8894c9f5c842', 'default');
         INSERT INTO pool_ns_records (pool_id, hostname, priority) SELECT id, 'ns1.example.org.', 1 FROM pools;
         INSERT INTO zones (id, name, tenant_id)
             SELECT MD5(seq), CONCAT('zone-', seq, '.example.'), MD5(seq % 1000) FROM seq_1_to_{zones};
         INSERT INTO recordsets (id, zone_id, tenant_id, name, type)
             SELECT MD5(CONCAT(id, seq)), id, tenant_id, IF(seq < 3, name, CONCAT('host-', seq, '.', name)),
                 ELT(LEAST(seq, 3), 'SOA', 'NS', 'A')
             FROM zones, seq_1_to_{RECORDS_PER_ZONE} ORDER BY 1;
         INSERT INTO records (id, recordset_id, managed, data)
             SELECT MD5(id), id, type <> 'A', CASE type WHEN 'A' THEN '10.0.0.1' WHEN 'NS' THEN 'ns1.example.org.'
                 ELSE 'ns1.example.org. admin.example.org. 1700000000 3500 600 86400 300' END
             FROM recordsets ORDER BY 1"
    )
}
