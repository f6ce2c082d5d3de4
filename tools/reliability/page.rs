//! The page that a run is written into.
//!
//! Invariant: only the part between its heading and the next one is replaced; other commands write below it. (Its test runs with
//! `tests/repo/layers`, as examples have none of their own.)

const HEADING: &str = "## The run\n";

/// The page with this text in the place of the run before.
pub(crate) fn with_run(page: &str, text: &str) -> String {
    let (head, rest) = page.split_once(HEADING).unwrap_or((page, ""));
    let tail = rest.find("\n## ").and_then(|at| rest.get(at..)).unwrap_or_default();
    format!("{head}{HEADING}\n{}\n{tail}", text.trim_end())
}

#[cfg(test)]
mod tests {
    use super::with_run;

    #[test]
    fn a_run_replaces_the_one_before_and_nothing_else() {
        let page = "# Page\n\n## The run\n\nold\n\n| old |\n\n## Producers\n\nstay\n\n## More\n\nstays\n";
        let new = "# Page\n\n## The run\n\nnew\n\n## Producers\n\nstay\n\n## More\n\nstays\n";
        assert_eq!(with_run(page, "new\n"), new);
        assert_eq!(with_run(new, "new\n"), new);
        assert_eq!(with_run("# Page\n\n## The run\n\nold\n", "new"), "# Page\n\n## The run\n\nnew\n");
        assert_eq!(with_run("# Page\n\n", "new"), "# Page\n\n## The run\n\nnew\n");
    }
}
