//! Scrapes `/metrics`, and reads the queries of the shipped alert rules and dashboard.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::Value;
use tokio::time::Instant;

use super::client::Client as _;
use super::wait::LIMIT;

#[derive(Debug)]
pub(crate) struct Scrape {
    pub(crate) text: String,
    /// By name and labels, as written.
    pub(crate) samples: BTreeMap<String, f64>,
}

impl Scrape {
    pub(crate) fn of(at: SocketAddr) -> Self {
        let answer = at.get("/metrics").is(200);
        assert!(answer.header("Content-Type").unwrap().starts_with("text/plain; version=0.0.4"));
        let mut samples = BTreeMap::new();
        for line in answer.text.lines().filter(|line| !line.starts_with('#')) {
            let (series, value) = line.rsplit_once(' ').unwrap();
            assert_eq!(
                samples.insert(series.to_owned(), value.parse().unwrap()),
                None,
                "{series} is repeated"
            );
        }
        Self { text: answer.text, samples }
    }

    /// Scrapes until `wanted` holds.
    pub(crate) fn until(at: SocketAddr, wanted: impl Fn(&Self) -> bool) -> Self {
        let deadline = Instant::now() + LIMIT;
        loop {
            let scrape = Self::of(at);
            if wanted(&scrape) {
                return scrape;
            }
            assert!(Instant::now() < deadline, "{}", scrape.text);
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// The sum of the samples of `name` that have these labels, each written as `name=value`.
    pub(crate) fn sum(&self, name: &str, labels: &[&str]) -> f64 {
        let has =
            |series: &str, label: &str| series.contains(&format!("{}\"", label.replacen('=', "=\"", 1)));
        let matches = |series: &str| name_of(series) == name && labels.iter().all(|label| has(series, label));
        self.samples.iter().filter(|(series, _)| matches(series)).map(|(_, value)| value).sum()
    }

    /// The names that have samples.
    pub(crate) fn names(&self) -> BTreeSet<String> {
        self.samples.keys().map(|series| name_of(series).to_owned()).collect()
    }
}

fn name_of(series: &str) -> &str {
    series.split('{').next().unwrap()
}

pub(crate) fn shipped(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("packaging/monitoring").join(file)
}

/// The PromQL expressions of the alert rules and the dashboard.
pub(crate) fn shipped_queries() -> Vec<String> {
    fn find(value: &Value) -> Vec<String> {
        match value {
            Value::Array(items) => items.iter().flat_map(find).collect(),
            Value::Object(fields) => match fields.get("expr") {
                Some(expression) => vec![expression.as_str().unwrap().to_owned()],
                None => fields.values().flat_map(find).collect(),
            },
            _ => Vec::new(),
        }
    }
    let read = |file| std::fs::read_to_string(shipped(file)).unwrap();
    let alerts = find(&serde_yaml_ng::from_str(&read("alerts.yaml")).unwrap());
    let panels = find(&serde_json::from_str(&read("dashboard.json")).unwrap());
    assert!(!alerts.is_empty() && !panels.is_empty());
    [alerts, panels].concat()
}

/// The metrics that [`shipped_queries`] name.
pub(crate) fn shipped_names() -> BTreeSet<String> {
    let queries = shipped_queries().join(" ");
    let words = queries.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words
        .filter(|word| word.starts_with("ordain_") || word.starts_with("process_"))
        .map(str::to_owned)
        .collect()
}
