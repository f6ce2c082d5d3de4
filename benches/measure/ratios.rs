//! Runs a part with the binary `ORDAIN_MEASURE_BASELINE` and with this one in alternating turns, and gives the ratio of
//! every figure.
//!
//! Each turn is a process of this benchmark with its own `ORDAIN_BIN`, so a part needs no code for the comparison. Its
//! tables must have the same rows in every turn.

use std::path::Path;
use std::process::{Command, Stdio};

use fancy_regex::Regex;

use crate::metrics::quartiles;
use crate::support::part::program;
use crate::table::Table;

const BASELINE: &str = "ORDAIN_MEASURE_BASELINE";

/// One cell of a part's tables.
struct Figure {
    /// The headings of its table, row and column.
    label: String,
    text: String,
}

/// The binary to compare with, if one is set.
pub(crate) fn baseline() -> Option<String> {
    let baseline = std::env::var(BASELINE).ok()?;
    assert!(Path::new(&baseline).is_file(), "{BASELINE}={baseline} is not a file");
    Some(baseline)
}

/// The number of turns for each binary.
pub(crate) fn rounds() -> usize {
    let Ok(text) = std::env::var("ORDAIN_MEASURE_ROUNDS") else { return 3 };
    text.parse().ok().filter(|rounds| *rounds > 0).expect("ORDAIN_MEASURE_ROUNDS must be 1 or more")
}

pub(crate) fn measure(part: &str, baseline: &str, table: &mut Table) {
    let programs = [baseline.to_owned(), program()];
    let mut turns = [Vec::new(), Vec::new()];
    for round in 0..rounds() {
        // Each round starts with the other binary, so that a drift in the machine's speed affects both.
        for side in [round % 2, (round + 1) % 2] {
            eprintln!("{part}, {}:", programs[side]);
            let Some(figures) = turn(part, &programs[side]) else {
                // An earlier release may lack what the part measures, or miss its targets.
                assert_eq!(side, 0, "the part {part} failed");
                return table.row(part, "not compared, because the baseline fails it");
            };
            turns[side].push(figures);
        }
    }
    let count = turns[0][0].len();
    assert!(
        turns.iter().flatten().all(|turn| turn.len() == count),
        "the turns of {part} have different rows"
    );
    table.compare(&[&format!("{part}, median of {} turns", rounds()), "Baseline", "This binary", "Ratio"]);
    for (at, Figure { label, .. }) in turns[1][0].iter().enumerate() {
        let [(old_text, old), (new_text, new)] =
            turns.each_ref().map(|turns| median(&Vec::from_iter(turns.iter().map(|turn| &*turn[at].text))));
        let ratio =
            |(old, new): (&f64, &f64)| if *old > 0.0 { format!("{:.2}", new / old) } else { "-".into() };
        let ratios = Vec::from_iter(old.iter().zip(&new).map(ratio));
        table.beside(vec![label.clone(), old_text, new_text, ratios.join(" / ")]);
    }
}

/// Returns `None` if the part fails.
fn turn(part: &str, program: &str) -> Option<Vec<Figure>> {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.arg(part).env("ORDAIN_BIN", program).env_remove(BASELINE).stderr(Stdio::inherit());
    let output = command.output().unwrap();
    output.status.success().then(|| figures(&String::from_utf8_lossy(&output.stdout)))
}

/// Reads what [`Table::print`] writes.
fn figures(output: &str) -> Vec<Figure> {
    let stolen = Regex::new(r" \(\d+ % stolen\)").unwrap();
    let mut figures = Vec::new();
    for paragraph in output.split("\n\n") {
        let rows = paragraph.lines().filter_map(|line| line.strip_prefix("| ")?.strip_suffix(" |"));
        let rows: Vec<Vec<&str>> = rows.map(|row| row.split(" | ").collect()).collect();
        let Some((head, rows)) = rows.split_first() else { continue };
        for row in rows {
            for (column, text) in head.iter().zip(row).skip(1).filter(|(_, text)| !text.is_empty()) {
                let label = match *column {
                    "Figure" => row[0].to_owned(),
                    _ => format!("{}: {}, {column}", head[0], row[0]),
                };
                figures.push(Figure { label, text: stolen.replace_all(text, "").into_owned() });
            }
        }
    }
    figures
}

/// Replaces each number in the first text by its median over all texts. Also returns those medians.
fn median(texts: &[&str]) -> (String, Vec<f64>) {
    let number = Regex::new(r"\b\d+(\.\d+)?").unwrap();
    let numbers = |text: &&str| -> Vec<f64> {
        number.find_iter(text).map(|found| found.unwrap().as_str().parse().unwrap()).collect()
    };
    let turns = Vec::from_iter(texts.iter().map(numbers));
    let mut medians = Vec::new();
    let text = number.replace_all(texts[0], |_: &fancy_regex::Captures<'_, str>| {
        let values = turns.iter().filter_map(|turn| turn.get(medians.len()).copied());
        let [_, median, _] = quartiles(values.collect());
        medians.push(median);
        // The mean of two middle values can have a rounding error in its last digit.
        ((median * 1e4).round() / 1e4).to_string()
    });
    (text.into_owned(), medians)
}
