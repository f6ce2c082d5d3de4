//! Adds up the turns of a workload, and prints a column for each binary and their ratio.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::Workload;
use super::counters::{Counter, Growth, Usage};
use crate::http::Load;
use crate::metrics::quartiles;
use crate::table::Table;

/// A long statement is shown as this many words of its start and of its end.
const WORDS_SHOWN: usize = 12;
/// Requests and statements that are rarer than this, for each change, would be printed as zero.
const MIN_SHOWN: f64 = 0.005;

/// The sum of one binary's turns.
#[derive(Debug, Clone, Default)]
pub(super) struct Totals {
    changes: f64,
    /// In milliseconds.
    latencies: Vec<f64>,
    sending: Duration,
    until_active: Duration,
    /// The growth of each counter, less what an idle deployment adds in the same time.
    costs: BTreeMap<Counter, f64>,
}

impl Totals {
    pub(super) fn add(&mut self, load: &Load, until_active: Duration, usage: Usage, idle: &Usage) {
        self.changes += f64::from(u32::try_from(load.times.len()).unwrap());
        self.latencies.extend(load.times.iter().map(|time| time.as_secs_f64() * 1e3));
        self.sending += load.took;
        self.until_active += until_active;
        for (counter, growth) in usage {
            let background = idle.get(&counter).map_or(0.0, Growth::rate) * growth.seconds;
            *self.costs.entry(counter).or_default() += growth.amount - background;
        }
    }

    fn per_change(&self, counter: &Counter) -> f64 {
        self.costs.get(counter).map_or(0.0, |cost| cost / self.changes)
    }
}

/// Prints the rates that [`Totals::add`] subtracts.
pub(super) fn idle(table: &mut Table, sides: &[Usage]) {
    heading(table, "Idle, per second", sides.len());
    for counter in sides[0].keys().filter(|counter| !is_detail(counter)) {
        row(table, &label(counter), sides, |usage| usage[counter].rate());
    }
}

/// Prints the rates and the costs of a change. If `details` is not 0, also prints the requests by kind and
/// that many of the most frequent statements.
pub(super) fn costs(table: &mut Table, workload: Workload, sides: &[Totals], details: usize) {
    heading(table, &workload.to_string(), sides.len());
    if workload.is_lone {
        row(table, "POST until ACTIVE, median, ms", sides, |side| quartiles(side.latencies.clone())[1]);
    } else {
        row(table, "accepted per second", sides, |side| side.changes / side.sending.as_secs_f64());
        row(table, "ACTIVE per second", sides, |side| side.changes / side.until_active.as_secs_f64());
    }
    let counters: BTreeSet<&Counter> = sides.iter().flat_map(|side| side.costs.keys()).collect();
    let (mut frequent, mut shown): (Vec<&Counter>, Vec<&Counter>) =
        counters.into_iter().partition(|counter| is_detail(counter));
    if details > 0 {
        let most = |counter: &Counter| sides.iter().map(|side| side.per_change(counter)).fold(0.0, f64::max);
        frequent.retain(|counter| most(counter) >= MIN_SHOWN);
        frequent.sort_by(|a, b| most(b).total_cmp(&most(a)));
        let (requests, statements): (Vec<&Counter>, Vec<&Counter>) =
            frequent.into_iter().partition(|counter| matches!(counter, Counter::Request(_)));
        shown.extend(requests);
        shown.extend(statements.into_iter().take(details));
    }
    for counter in shown {
        row(table, &label(counter), sides, |side| side.per_change(counter));
    }
}

fn heading(table: &mut Table, title: &str, sides: usize) {
    let columns = [title, "measured", "baseline", "ratio"];
    table.compare(if sides == 1 { &columns[..2] } else { &columns[..] });
}

fn row<T>(table: &mut Table, what: &str, sides: &[T], figure: impl Fn(&T) -> f64) {
    let figures: Vec<f64> = sides.iter().map(figure).collect();
    let mut cells = vec![what.to_owned()];
    cells.extend(figures.iter().map(|figure| format!("{figure:.2}")));
    if let [measured, baseline] = figures[..] {
        cells.push(if baseline < MIN_SHOWN { String::new() } else { format!("{:.2}", measured / baseline) });
    }
    table.beside(cells);
}

fn is_detail(counter: &Counter) -> bool {
    matches!(counter, Counter::Request(_) | Counter::Statement(_))
}

fn label(counter: &Counter) -> String {
    match counter {
        Counter::Statements => "statements".to_owned(),
        Counter::Commits => "commits".to_owned(),
        Counter::Messages => "messages".to_owned(),
        Counter::Cpu => "CPU, ms".to_owned(),
        Counter::CpuOf(name) => format!("… of {name}"),
        Counter::Request(labels) => format!("request: {labels}"),
        Counter::Statement(text) => {
            let mut words: Vec<&str> = text.split(' ').collect();
            if words.len() > 2 * WORDS_SHOWN {
                let end = words.len() - WORDS_SHOWN;
                words = [&words[..WORDS_SHOWN], &["…"], &words[end..]].concat();
            }
            format!("`{}`", words.join(" ").replace('|', "\\|"))
        }
    }
}
