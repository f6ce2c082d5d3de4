//! The tour in `docs/internals/tour.md` matches the code: each step's file defines its function, and a step that is
//! said to call another does so.

use std::path::{Path, PathBuf};

/// A row of one of the tour's tables.
struct Step<'a> {
    number: usize,
    file: &'a str,
    /// The name of a function, or `Handle<M>` for the handler of a message.
    function: &'a str,
    /// The number of the step that calls the function directly, if one does.
    caller: Option<usize>,
}

fn in_project(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

/// A file of the tour, which is below `src/` unless its path starts at the project's root.
fn source_file(path: &str) -> PathBuf {
    Some(in_project("src").join(path)).filter(|file| file.exists()).unwrap_or_else(|| in_project(path))
}

fn tour() -> String {
    std::fs::read_to_string(in_project("docs/internals/tour.md")).unwrap()
}

fn step(line: &str) -> Option<Step<'_>> {
    let cells: Vec<&str> =
        line.strip_prefix('|')?.split('|').map(|cell| cell.trim_matches([' ', '`'])).collect();
    let number = cells[0].parse().ok()?;
    Some(Step { number, file: cells[1], function: cells[2], caller: cells[3].parse().ok() })
}

/// The code of a step's function after its first line. It ends at the brace that has the indentation of that line, as
/// rustfmt writes it. `None` if the file is missing or does not define the function.
fn body(step: &Step<'_>) -> Option<String> {
    let text = std::fs::read_to_string(source_file(step.file)).ok()?;
    let name = step.function;
    let openings = [format!("fn {name}("), format!("fn {name}<"), format!("impl {name} for ")];
    let mut lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
    let first = lines.find(|line| openings.iter().any(|opening| line.contains(opening.as_str())))?;
    let last = format!("{}}}", " ".repeat(first.len() - first.trim_start().len()));
    Some(lines.take_while(|line| *line != last.as_str()).collect())
}

fn calls(code: &str, function: &str) -> bool {
    ['.', ':', ' ', '('].iter().any(|before| code.contains(&format!("{before}{function}(")))
}

/// Describes each statement of the page's tables that the code does not bear out.
fn errors(page: &str) -> Vec<String> {
    let steps: Vec<Step<'_>> = page.lines().filter_map(step).collect();
    let mut found = Vec::new();
    if steps.iter().all(|step| step.caller.is_none()) {
        found.push(String::from("no table has a step with a direct call"));
    }
    for (index, step) in steps.iter().enumerate() {
        let (number, function) = (step.number, step.function);
        if number != index + 1 {
            found.push(format!("step {number} is out of order"));
        }
        if body(step).is_none() {
            found.push(format!("step {number}: {} does not define {function}", step.file));
        }
        if let Some(caller) = step.caller {
            let code = steps.iter().find(|other| other.number == caller).and_then(body);
            if !code.is_some_and(|code| calls(&code, function)) {
                found.push(format!("step {number}: step {caller} does not call {function}"));
            }
        }
    }
    found
}

#[test]
fn steps_match_the_code() {
    assert_eq!(errors(&tour()), Vec::<String>::new());
}

#[test]
fn one_step_has_the_insert_statement() {
    let page = tour();
    let row = page.lines().find(|line| line.contains("`INSERT INTO recordsets`")).unwrap();
    assert!(body(&step(row).unwrap()).unwrap().contains("INSERT INTO recordsets"));
}

#[test]
fn paths_in_the_text_exist() {
    let page = tour();
    for path in page.split('`').filter(|text| text.ends_with(".rs")) {
        assert!(source_file(path).exists(), "{path} does not exist");
    }
}

#[test]
fn empty_and_wrong_tables_are_detected() {
    assert_eq!(errors("| Step | File |\n|--:|---|\n"), ["no table has a step with a direct call"]);
    let page = "| 1 | `main.rs` | `main` | the system |\n| 2 | `main.rs` | `absent` | 1 |\n";
    let expected = ["step 2: main.rs does not define absent", "step 2: step 1 does not call absent"];
    assert_eq!(errors(page), expected);
}
