//! Collects and prints benchmark results.

use std::fmt;
use std::time::Duration;

use crate::http::Load;

#[derive(Debug, Default)]
pub(crate) struct Table {
    rows: Vec<[String; 2]>,
    /// Comparison tables: header and rows, with one column per system.
    beside: Vec<(Vec<String>, Vec<Vec<String>>)>,
}

impl Table {
    /// Adds a result and prints it to stderr immediately.
    pub(crate) fn row(&mut self, what: impl Into<String>, figure: impl Into<String>) {
        let row = [what.into(), figure.into()];
        eprintln!("{}: {}", row[0], row[1]);
        self.rows.push(row);
    }

    /// Adds the median and 99th percentile of `times`.
    pub(crate) fn times(&mut self, what: &str, mut times: Vec<Duration>) {
        times.sort();
        let at = |share: usize| times[(times.len() * share / 100).min(times.len() - 1)];
        let figure = format!("{} / {}", millis(at(50)), millis(at(99)));
        self.row(format!("{what}: median / 99th percentile of {}", times.len()), figure);
    }

    /// Adds a load's throughput with its median and 99th percentile latency.
    pub(crate) fn load(&mut self, what: &str, load: &Load) {
        self.row(what, load.to_string());
    }

    /// Starts a comparison table with these column headings.
    pub(crate) fn compare(&mut self, what: &[&str]) {
        self.beside.push((what.iter().map(|&name| name.to_owned()).collect(), Vec::new()));
    }

    /// Adds a row to the current comparison table and prints it to stderr immediately.
    pub(crate) fn beside(&mut self, cells: Vec<String>) {
        eprintln!("{}", cells.join(" | "));
        self.beside.last_mut().unwrap().1.push(cells);
    }

    /// Prints all tables with the date, core count and load average.
    pub(crate) fn print(&self) {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
        let load = load.split(' ').next().unwrap_or_default();
        let date = jiff::ZonedDateTime::now().date();
        println!("\nMeasured on {date}, {cores} cores, load {load} at the end.\n");
        if !self.rows.is_empty() {
            println!("| What | Figure |\n|---|---|");
        }
        for [what, figure] in &self.rows {
            println!("| {what} | {figure} |");
        }
        for (head, rows) in &self.beside {
            println!("\n| {} |\n|{}", head.join(" | "), "---|".repeat(head.len()));
            for row in rows {
                println!("| {} |", row.join(" | "));
            }
        }
    }
}

impl Load {
    /// Operations per second.
    pub(crate) fn rate(&self) -> f64 {
        self.times.len() as f64 / self.took.as_secs_f64()
    }

    fn at(&self, share: usize) -> Duration {
        self.times.get(self.times.len() * share / 100).copied().unwrap_or_default()
    }
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.0}/s, {} / {}", self.rate(), millis(self.at(50)), millis(self.at(99)))?;
        if self.stolen > 0 { write!(f, " ({} % stolen)", self.stolen) } else { Ok(()) }
    }
}

/// Formats a duration in milliseconds.
pub(crate) fn millis(time: Duration) -> String {
    format!("{:.1} ms", time.as_secs_f64() * 1e3)
}
