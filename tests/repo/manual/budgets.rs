//! The manual stays short. Words are counted as by `wc -w`, code included.
//!
//! If it is over its budget, cut whole subjects, not words. `CONTRIBUTING.md` says where each kind of text goes.

use super::{pages, root};

/// Every page below `docs/`, including the generated ones.
const WHOLE_MANUAL: usize = 100_000;
const MAX_PAGES: usize = 105;
/// The Markdown files in the repository's root, so that text cannot leave the manual's budget by moving there.
const ROOT_FILES: usize = 7000;
const RELEASE_HEADINGS: [&str; 4] = ["Breaking", "Security", "Added", "Fixed"];

fn words(text: &str) -> usize {
    text.split_whitespace().count()
}

#[test]
fn whole_manual_is_within_its_budget() {
    let mut total = 0;
    for page in pages(&root().join("docs")) {
        total += words(&std::fs::read_to_string(page).unwrap());
    }
    assert!(total <= WHOLE_MANUAL, "docs/ has {total} words, and a budget of {WHOLE_MANUAL}");
}

#[test]
fn manual_has_few_pages() {
    let count = pages(&root().join("docs")).len();
    assert!(count <= MAX_PAGES, "docs/ has {count} pages, and a budget of {MAX_PAGES}");
}

#[test]
fn root_files_are_within_their_budget() {
    let mut total = 0;
    for page in pages(root()).iter().filter(|page| page.parent() == Some(root())) {
        total += words(&std::fs::read_to_string(page).unwrap());
    }
    assert!(total <= ROOT_FILES, "the root's Markdown has {total} words, and a budget of {ROOT_FILES}");
}

#[test]
fn release_notes_are_sorted_by_kind() {
    let changelog = std::fs::read_to_string(root().join("CHANGELOG.md")).unwrap();
    let releases: Vec<&str> = changelog.split("\n## ").skip(1).collect();
    assert!(!releases.is_empty());
    for notes in releases {
        let release = notes.lines().next().unwrap();
        let mut allowed = RELEASE_HEADINGS.iter();
        for heading in notes.lines().filter_map(|line| line.strip_prefix("### ")) {
            let is_in_order = allowed.any(|next| *next == heading);
            assert!(is_in_order, "{release}: '{heading}' does not follow the order {RELEASE_HEADINGS:?}");
        }
    }
}
