//! Links in every Markdown file of the repository resolve, with their anchors.

use std::path::Path;

use super::{anchor_of, pages, root};

fn has_heading(page: &Path, anchor: &str) -> bool {
    let text = std::fs::read_to_string(page).unwrap();
    let mut headings = text.lines().filter(|line| line.starts_with('#'));
    headings.any(|line| anchor_of(line) == anchor)
}

/// `scripts/site` makes the table of contents from the index, and fails for a page that the index lacks.
#[test]
fn index_lists_every_page() {
    let docs = root().join("docs");
    let index = std::fs::read_to_string(docs.join("README.md")).unwrap();
    for page in pages(&docs) {
        let name = page.strip_prefix(&docs).unwrap().to_str().unwrap();
        let is_listed = name == "README.md" || index.contains(&format!("]({name}"));
        assert!(is_listed, "docs/README.md does not list {name}");
    }
}

#[test]
fn links_resolve() {
    let pages = pages(root());
    for page in ["CHANGELOG.md", "raft/README.md", "docs/reference/cli.md"] {
        assert!(pages.contains(&root().join(page)), "{page} was not found");
    }
    let mut broken = Vec::new();
    for page in pages {
        let text = std::fs::read_to_string(&page).unwrap();
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains("://")) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            if !target.exists() || !anchor.is_empty() && !has_heading(&target, anchor) {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert_eq!(broken, Vec::<String>::new());
}
