//! The Markdown report of a run.
//!
//! Invariants: a change is attributed to the fault during which it was sent. Fault kinds are listed in order of first
//! occurrence.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use crate::judge::Findings;
use crate::ledger::Fate;
use crate::load::Sample;
use crate::nova::Nova;

/// A change that fails or takes longer than this to become ACTIVE counts as affected.
const USUAL: Duration = Duration::from_secs(1);

#[derive(Debug, Clone)]
pub(crate) struct Injected {
    pub(crate) title: String,
    pub(crate) victim: &'static str,
    pub(crate) at: Duration,
    pub(crate) undone: Duration,
    pub(crate) until: Duration,
}

/// What was published for the sinks.
#[derive(Debug)]
pub(crate) struct Notifications {
    /// Instances a second.
    rate: u32,
    sent: usize,
    /// Of those that the broker confirmed: how many must have their effect, may have it, and were undone by a restore.
    applied: usize,
    unknown: usize,
    lost: usize,
    samples: Vec<(Duration, Duration)>,
}

impl Notifications {
    pub(crate) fn of(nova: &Nova, rate: u32) -> Self {
        let ledger = nova.ledger.lock();
        let [applied, unknown, lost] =
            [Fate::Applied, Fate::Unknown, Fate::Lost].map(|fate| ledger.confirmed(fate));
        Self { rate, sent: ledger.position(), applied, unknown, lost, samples: nova.samples.lock().clone() }
    }

    /// The times until ACTIVE of the polled instances that were published `during` a period.
    fn until_active(&self, during: impl Fn(&Duration) -> bool) -> String {
        spread(self.samples.iter().filter(|(at, _)| during(at)).map(|(_, took)| *took).collect())
    }
}

#[derive(Debug)]
pub(crate) struct Report {
    pub(crate) command: String,
    pub(crate) rate: u32,
    pub(crate) faults: Vec<Injected>,
    pub(crate) samples: Vec<Sample>,
    pub(crate) notifications: Notifications,
    pub(crate) findings: Findings,
    pub(crate) serial_checks: u64,
    /// The most resident and private MiB of a process, before the first fault and at the end.
    pub(crate) memory: [[u64; 2]; 2],
    pub(crate) took: Duration,
}

impl Report {
    pub(crate) fn text(&self) -> String {
        let mut text = String::new();
        // Writing to a string cannot fail.
        let _ = self.write(&mut text);
        text
    }

    fn write(&self, out: &mut String) -> std::fmt::Result {
        let (f, n) = (&self.findings, &self.notifications);
        let failed = self.samples.iter().filter(|sample| sample.failure.is_some()).count();
        writeln!(
            out,
            "`{}`: {} s, {} changes and {} new instances a second.\n",
            self.command,
            self.took.as_secs(),
            self.rate,
            n.rate
        )?;
        writeln!(out, "| | |\n|---|---|")?;
        writeln!(
            out,
            "| changes sent / acknowledged / outcome unknown | {} / {} / {failed} |",
            self.samples.len(),
            self.samples.len() - failed
        )?;
        writeln!(
            out,
            "| unknown outcomes, except in deleted zones: applied / not applied | {} / {} |",
            f.unclear.0, f.unclear.1
        )?;
        self.write_sinks_and_restores(out)?;
        writeln!(
            out,
            "| zones / recordsets / records compared at the end on the API and each BIND | {} / {} / {} |",
            f.zones, f.recordsets, f.records
        )?;
        writeln!(out, "| serial checks | {} |", self.serial_checks)?;
        writeln!(out, "| faults | {} |", self.faults.len())?;
        writeln!(
            out,
            "| from the last fault until every zone was ACTIVE or gone | {:.1} s |",
            f.settled.as_secs_f64()
        )?;
        let [before, after] = self.memory.map(|[resident, private]| format!("{resident} ({private})"));
        writeln!(
            out,
            "| most resident (private) memory of a process before the faults / at the end | {before} / {after} MiB |"
        )?;
        writeln!(out, "| lost, doubled, stuck or otherwise wrong | **{}** |\n", f.wrong.len())?;
        if !f.wrong.is_empty() {
            writeln!(out, "```text")?;
            f.wrong.iter().take(30).try_for_each(|wrong| writeln!(out, "{wrong}"))?;
            writeln!(out, "```\n")?;
        }
        writeln!(
            out,
            "| fault | times | changes | not acknowledged | request p50 / p99 / max, ms | POST to ACTIVE p50 / p99 / max, ms | notification to ACTIVE p50 / p99 / max, ms | last affected change, s after the fault began / ended |"
        )?;
        writeln!(out, "|---|---|---|---|---|---|---|---|")?;
        let first = self.faults.first().map_or(Duration::MAX, |fault| fault.at);
        let calm: Vec<_> = self.samples.iter().filter(|sample| sample.at < first).collect();
        line(out, "none (before the first)", 1, &calm, &n.until_active(|at| *at < first), "")?;
        let mut kinds: Vec<(&str, Vec<&Injected>)> = Vec::new();
        for fault in &self.faults {
            match kinds.iter_mut().find(|(title, _)| *title == fault.title) {
                Some((_, those)) => those.push(fault),
                None => kinds.push((&fault.title, vec![fault])),
            }
        }
        for (title, those) in kinds {
            let during = |fault: &Injected| {
                self.samples.iter().filter(|s| (fault.at..fault.until).contains(&s.at)).collect::<Vec<_>>()
            };
            let samples: Vec<_> = those.iter().flat_map(|fault| during(fault)).collect();
            let slowest = those.iter().filter_map(|fault| recovery(fault, &during(fault))).max();
            let recovery = slowest.map_or_else(
                || String::from("none"),
                |(began, ended)| format!("{:.1} / {:.1}", began.as_secs_f64(), ended.as_secs_f64()),
            );
            let notified =
                n.until_active(|at| those.iter().any(|fault| (fault.at..fault.until).contains(at)));
            line(out, title, those.len(), &samples, &notified, &recovery)?;
        }
        Ok(())
    }

    fn write_sinks_and_restores(&self, out: &mut String) -> std::fmt::Result {
        let (f, n) = (&self.findings, &self.notifications);
        let mut row = |title: &str, counts: &[usize]| {
            let counts: Vec<_> = counts.iter().map(usize::to_string).collect();
            writeln!(out, "| {title} | {} |", counts.join(" / "))
        };
        let confirmed = n.applied + n.unknown + n.lost;
        row("notifications sent / confirmed / outcome unknown", &[n.sent, confirmed, n.sent - confirmed])?;
        row("confirmed notifications that an emptied broker or a restore may have lost", &[n.unknown])?;
        row(
            "instances with an unknown outcome: applied / not applied",
            &[f.unclear_instances.0, f.unclear_instances.1],
        )?;
        if f.losses.restores > 0 {
            row(
                "lost as expected between backup and restore: changes / notifications",
                &[f.losses.lost, n.lost],
            )?;
            row("changes acknowledged during the backup, which may hold them", &[f.losses.overlapping])?;
            row(
                "zones after the restore: deleted ones that came back / newer ones left on BIND",
                &[f.losses.revived, f.left_behind],
            )?;
        }
        Ok(())
    }
}

/// When the last affected change was sent, relative to the start and the end of the fault.
fn recovery(fault: &Injected, samples: &[&Sample]) -> Option<(Duration, Duration)> {
    let met = |sample: &&&Sample| sample.failure.is_some() || sample.active.is_some_and(|took| took > USUAL);
    let last = samples.iter().filter(met).map(|sample| sample.at).max()?;
    Some((last.saturating_sub(fault.at), last.saturating_sub(fault.undone)))
}

fn line(
    out: &mut String,
    title: &str,
    times: usize,
    samples: &[&Sample],
    notified: &str,
    recovery: &str,
) -> std::fmt::Result {
    let mut failures: BTreeMap<&str, usize> = BTreeMap::new();
    for failure in samples.iter().filter_map(|sample| sample.failure.as_deref()) {
        *failures.entry(failure).or_default() += 1;
    }
    let summary: Vec<_> = failures.iter().map(|(kind, count)| format!("{count} {kind}")).collect();
    let summary = if summary.is_empty() { String::from("0") } else { summary.join(", ") };
    let requests = spread(samples.iter().map(|sample| sample.took).collect());
    let active = spread(samples.iter().filter_map(|sample| sample.active).collect());
    writeln!(
        out,
        "| {title} | {times} | {} | {summary} | {requests} | {active} | {notified} | {recovery} |",
        samples.len()
    )
}

/// Returns a complaint unless 99 % of the polled changes of a fault became ACTIVE in less than `limit`.
pub(crate) fn misses_target(fault: &Injected, samples: &[Sample], limit: Duration) -> Option<String> {
    let during = samples.iter().filter(|sample| (fault.at..fault.until).contains(&sample.at));
    let mut times: Vec<_> = during.filter_map(|sample| sample.active).collect();
    times.sort_unstable();
    match percentile(&times, 0.99) {
        Some(time) if time < limit => None,
        Some(time) => {
            Some(format!("{}: p99 from POST to ACTIVE is {time:.1?}, not under {limit:?}", fault.title))
        }
        None => Some(format!("{}: no change was polled until ACTIVE", fault.title)),
    }
}

fn percentile(sorted: &[Duration], share: f64) -> Option<Duration> {
    sorted.get(((sorted.len() as f64 * share).ceil() as usize).saturating_sub(1)).copied()
}

/// Median, 99th percentile and maximum in milliseconds.
pub(crate) fn spread(mut times: Vec<Duration>) -> String {
    times.sort_unstable();
    let at = |share: f64| {
        percentile(&times, share)
            .map_or_else(|| String::from("–"), |time| format!("{:.0}", time.as_secs_f64() * 1e3))
    };
    format!("{} / {} / {}", at(0.5), at(0.99), at(1.0))
}
