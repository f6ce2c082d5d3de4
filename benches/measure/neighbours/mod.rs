//! What one project's costliest requests cost another: its slowest write meanwhile, and the server's memory.
//!
//! `ORDAIN_MEASURE_INPUTS` selects the [inputs](inputs) whose row contains one of its comma-separated texts. A text that
//! begins with `!` leaves them out.
//!
//! Invariants:
//! - An input is measured until its project has no pending import or zone, so the work that follows it counts.
//! - The run fails if an input gets another response than it expects, or if a write of the other project fails.

mod bodies;
mod inputs;
mod scene;
mod send;

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use tokio::time::Instant;

use self::inputs::Input;
use self::scene::{Scene, Zones};
use crate::table::{Table, millis};

pub(crate) const SELECTION: &str = "ORDAIN_MEASURE_INPUTS";
const SLOWEST_WRITE: Duration = Duration::from_secs(1);
const MAX_GROWTH_MIB: u64 = 200;
/// Memory that the allocator keeps would hide the next input's growth, so the server restarts after more than this.
const MAX_KEPT_MIB: u64 = 16;
/// Between two writes of the other project.
const PAUSE: Duration = Duration::from_millis(10);

struct Outcome {
    status: u16,
    /// The response, or the final state of the import that it starts.
    text: String,
    took: Duration,
    /// The error is the response to a write that failed.
    slowest_write: Result<Duration, String>,
    growth_mib: u64,
}

pub(crate) fn measure(table: &mut Table) {
    let head = ["Operation", "Input", "Status", "Time", "Other project's slowest write", "Growth", "Target"];
    table.compare(&head);
    let (mut current, mut wrong) = (None::<Scene>, Vec::new());
    for input in inputs::all().iter().filter(|input| is_selected(input)) {
        let reused = current.take().filter(|scene| scene.zones == input.zones);
        let mut scene = reused.unwrap_or_else(|| Scene::start(input.zones));
        let outcome = run(&scene, input);
        let Outcome { status, text, slowest_write, growth_mib, .. } = &outcome;
        if *status != input.status || !text.contains(input.says) {
            wrong.push(format!("{}, {}: {status} {text:.300}", input.operation(), input.what));
        }
        wrong.extend(slowest_write.as_ref().err().map(|error| format!("beside {}: {error}", input.what)));
        table.beside(row(input, &outcome));
        let has_changed = input.zones != Zones::Empty && !input.request.starts_with("GET") && *status < 300;
        if !has_changed || input.is_harmless {
            if *growth_mib > MAX_KEPT_MIB {
                scene.restart();
            }
            current = Some(scene);
        }
    }
    assert!(wrong.is_empty(), "unexpected responses, or failed writes beside them:\n{}", wrong.join("\n"));
}

fn is_selected(input: &Input) -> bool {
    let (row, given) = (format!("{} {}", input.operation(), input.what), std::env::var(SELECTION));
    let texts = given.iter().flat_map(|given| given.split(','));
    let (unwanted, wanted): (Vec<_>, Vec<_>) = texts.partition(|text| text.starts_with('!'));
    (wanted.is_empty() || wanted.iter().any(|text| row.contains(text)))
        && !unwanted.iter().any(|text| row.contains(&text[1..]))
}

fn run(scene: &Scene, input: &Input) -> Outcome {
    let send = scene.prepare(input);
    scene.settle();
    // 5 resets the peak of resident memory to its present value.
    std::fs::write(format!("/proc/{}/clear_refs", scene.pid()), "5").unwrap();
    let (before, is_done) = (scene.memory_kib("VmHWM"), AtomicBool::new(false));
    thread::scope(|scope| {
        let neighbour = scope.spawn(|| write_until(scene, &is_done));
        let sender = scope.spawn(|| {
            let begun = Instant::now();
            let (status, text) = send();
            scene.settle();
            (status, text, begun.elapsed())
        });
        let sent = sender.join();
        is_done.store(true, Ordering::Relaxed);
        let ((status, text, took), slowest_write) = (sent.unwrap(), neighbour.join().unwrap());
        let growth_mib = scene.memory_kib("VmHWM").saturating_sub(before) / 1024;
        Outcome { status, text: scene.final_state(text), took, slowest_write, growth_mib }
    })
}

/// Writes as the other project, and returns the longest time that a write took.
fn write_until(scene: &Scene, is_done: &AtomicBool) -> Result<Duration, String> {
    let mut slowest = Duration::ZERO;
    loop {
        // The last write begins after the input, and so meets the checkpoint that the input may have left to it.
        let (is_last, begun) = (is_done.load(Ordering::Relaxed), Instant::now());
        scene.write_as_neighbour()?;
        slowest = slowest.max(begun.elapsed());
        if is_last {
            return Ok(slowest);
        }
        thread::sleep(PAUSE);
    }
}

fn row(input: &Input, outcome: &Outcome) -> Vec<String> {
    let slowest = outcome.slowest_write.as_ref().ok().copied();
    let is_quick = slowest.is_some_and(|slowest| slowest < SLOWEST_WRITE || input.may_be_slow);
    vec![
        format!("`{}`", input.operation()),
        input.what.to_owned(),
        outcome.status.to_string(),
        millis(outcome.took),
        slowest.map_or_else(|| "failed".to_owned(), millis),
        format!("{} MiB", outcome.growth_mib),
        if is_quick && outcome.growth_mib <= MAX_GROWTH_MIB { "met" } else { "MISSED" }.to_owned(),
    ]
}
