//! Writes a run's results into the Markdown file of `--report`.
//!
//! Invariant: only the section under its heading is replaced, so that the file's other sections are kept. The test
//! runs as part of `tests/repo/layers`, since examples have no test target.

const HEADING: &str = "## The run\n";

/// Returns `page` with the previous run replaced by `text`.
pub(crate) fn with_run(page: &str, text: &str) -> String {
    let (head, rest) = page.split_once(HEADING).unwrap_or((page, ""));
    let tail = rest.find("\n## ").and_then(|at| rest.get(at..)).unwrap_or_default();
    format!("{head}{HEADING}\n{}\n{tail}", text.trim_end())
}

#[cfg(test)]
mod tests {
    use super::with_run;

    #[test]
    fn run_replaces_only_its_own_section() {
        let page = "# Page\n\n## The run\n\nold\n\n| old |\n\n## Producers\n\nstay\n\n## More\n\nstays\n";
        let new = "# Page\n\n## The run\n\nnew\n\n## Producers\n\nstay\n\n## More\n\nstays\n";
        assert_eq!(with_run(page, "new\n"), new);
        assert_eq!(with_run(new, "new\n"), new);
        assert_eq!(with_run("# Page\n\n## The run\n\nold\n", "new"), "# Page\n\n## The run\n\nnew\n");
        assert_eq!(with_run("# Page\n\n", "new"), "# Page\n\n## The run\n\nnew\n");
    }
}
