//! Project rules the compiler does not check: imports only go down the layers, every source file has a header and is at
//! most 500 lines long, and all database engines have the same migrations.

mod central;
/// Included here because Cargo does not run the tests of examples.
#[path = "../../../tools/reliability/page.rs"]
mod page;
mod paths;
mod rules;

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

const MAX_LINES: usize = 500;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// All Rust files below those `folders` that exist, relative to the project root.
fn sources(folders: &[&str]) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut open: Vec<PathBuf> =
        folders.iter().map(|folder| root().join(folder)).filter(|p| p.exists()).collect();
    while let Some(folder) = open.pop() {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() && !path.ends_with("node_modules") {
                open.push(path);
            } else if path.extension() == Some(OsStr::new("rs")) {
                files.push(path.strip_prefix(root()).unwrap().to_owned());
            }
        }
    }
    files.sort();
    files
}

/// `src/actors/central/mod.rs` is the module `actors::central`.
fn module_of(file: &Path) -> Vec<String> {
    let inside = file.strip_prefix("src").unwrap().with_extension("");
    let mut module: Vec<String> = inside.iter().map(|part| part.to_str().unwrap().to_owned()).collect();
    if module.last().is_some_and(|last| last == "mod" || last == "lib") {
        module.pop();
    }
    module
}

fn is_test(module: &[String]) -> bool {
    module.iter().any(|part| part == "tests" || part.ends_with("_tests"))
}

fn text_of(file: &Path) -> String {
    std::fs::read_to_string(root().join(file)).unwrap()
}

#[test]
fn imports_go_downward_only() {
    let mut breaches = Vec::new();
    for file in sources(&["src"]) {
        let module = module_of(&file);
        if is_test(&module) {
            continue;
        }
        for path in paths::find(&text_of(&file), &module) {
            if let Some(why) = rules::breach(&module, &path) {
                breaches.push(format!("{} imports {}: {why}", file.display(), path.join("::")));
            }
        }
    }
    assert!(breaches.is_empty(), "\n{}", breaches.join("\n"));
}

#[test]
fn files_have_header_and_fit_line_limit() {
    let mut breaches = Vec::new();
    for file in sources(&["src", "crates", "raft", "tests", "examples", "tools", "benches"]) {
        let text = text_of(&file);
        breaches.extend(shape(&text).into_iter().map(|why| format!("{}: {why}", file.display())));
    }
    assert!(breaches.is_empty(), "\n{}", breaches.join("\n"));
}

fn shape(text: &str) -> Vec<String> {
    let mut wrong = Vec::new();
    if !text.starts_with("//! ") {
        wrong.push("does not start with a //! header".into());
    }
    let lines = text.lines().count();
    if lines > MAX_LINES {
        wrong.push(format!("has {lines} lines, the limit is {MAX_LINES}: split it by responsibility"));
    }
    wrong
}

#[test]
fn missing_header_and_long_file_are_detected() {
    assert_eq!(shape("//! Purpose.\nfn f() {}\n"), Vec::<String>::new());
    assert_eq!(shape("fn f() {}\n").len(), 1);
    assert_eq!(shape(&"\n".repeat(MAX_LINES + 1)).len(), 2);
}

#[test]
fn file_paths_map_to_modules() {
    for (file, module) in [
        ("src/actors/central/mod.rs", "actors::central"),
        ("src/lib.rs", ""),
        ("src/internal.rs", "internal"),
    ] {
        assert_eq!(module_of(Path::new(file)).join("::"), module);
    }
}

#[test]
fn engines_have_same_migrations() {
    let names = |engine: &str| -> Option<BTreeSet<_>> {
        let entries = std::fs::read_dir(root().join("migrations").join(engine)).ok()?;
        Some(entries.map(|entry| entry.unwrap().file_name()).collect())
    };
    if let (Some(sqlite), Some(postgres)) = (names("sqlite"), names("postgres")) {
        assert_eq!(sqlite, postgres);
    }
}
