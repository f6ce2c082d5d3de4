//! The generated pages of `docs/reference` match the binary.
//!
//! `ORDAIN_BLESS=1` rewrites the generated pages.

use std::process::Command;

use super::{anchor_of, root};

const NOTICE: &str =
    "<!-- Generated. To update: ORDAIN_BLESS=1 cargo test --workspace --test repo manual -->";

fn ordain(arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_ordain")).args(arguments).env_clear().output().unwrap();
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().lines().map(|line| format!("{}\n", line.trim_end())).collect()
}

fn assert_current(page: &str, expected: &str) {
    let path = root().join("docs/reference").join(page);
    if std::env::var_os("ORDAIN_BLESS").is_some() {
        std::fs::write(&path, expected).unwrap();
    }
    assert!(std::fs::read_to_string(&path).unwrap() == expected, "{page} is out of date\n{NOTICE}");
}

/// Options that many commands share. The reference describes them once, and links to that from each command.
struct SharedOptions {
    title: &'static str,
    /// Their lines in the help of one such command.
    lines: Vec<String>,
}

impl SharedOptions {
    fn read(title: &'static str, command: &[&str], flags: &[&str]) -> Self {
        let entries = entries(&ordain(&[command, &["--help"]].concat()));
        let entry_of = |flag: &&str| {
            let entry = entries.iter().find(|entry| entry.split_whitespace().next() == Some(*flag));
            entry.unwrap_or_else(|| panic!("{command:?} lacks {flag}")).trim_end().to_owned()
        };
        Self { title, lines: flags.iter().map(entry_of).collect() }
    }

    /// A command that has only some of the options, or describes one differently, keeps its own lines.
    fn are_all_in(&self, help: &str) -> bool {
        let entries = entries(help);
        self.lines.iter().all(|option| entries.iter().any(|entry| has_same_words(entry, option)))
    }

    fn section(&self) -> String {
        format!("\n## {}\n\n```text\n{}\n```\n", self.title, self.lines.join("\n"))
    }

    fn link(&self) -> String {
        format!("[{}](#{})", self.title, anchor_of(self.title))
    }
}

/// The help is laid out separately for each command, so the same option has other spaces and line breaks in each.
fn has_same_words(one: &str, other: &str) -> bool {
    one.split_whitespace().eq(other.split_whitespace())
}

fn is_option(text: &str) -> bool {
    text.trim_start().strip_prefix('-').is_some_and(|rest| !rest.starts_with(' '))
}

/// Splits a help text into its options, each with its description, and the paragraphs around them.
fn entries(help: &str) -> Vec<String> {
    let mut entries: Vec<String> = Vec::new();
    for line in help.lines() {
        let is_unindented = line.starts_with(|first| first != ' ');
        match entries.last_mut() {
            Some(entry) if !is_option(line) && !is_unindented => *entry += &format!("\n{line}"),
            _ => entries.push(line.to_owned()),
        }
    }
    entries
}

/// A help text without the shared options and `--help`, and without a heading whose options are all gone.
fn without_shared(help: &str, shared: &[&SharedOptions]) -> String {
    let is_shared = |entry: &str| {
        let mut options = shared.iter().flat_map(|group| &group.lines);
        entry.trim_start().starts_with("-h, --help") || options.any(|option| has_same_words(entry, option))
    };
    let mut kept = entries(help).into_iter().filter(|entry| !is_shared(entry)).peekable();
    let mut text = String::new();
    while let Some(entry) = kept.next() {
        let is_heading = matches!(entry.as_str(), "Options:" | "API options:");
        if is_heading && !kept.peek().is_some_and(|next| is_option(next)) {
            continue;
        }
        text += if is_option(&entry) { "\n" } else { "\n\n" };
        text += entry.trim_end();
    }
    text.trim_start().to_owned()
}

/// A help text without its list of subcommands. Each of those has a section that begins with the same description.
fn without_subcommands(help: &str) -> String {
    let kept: Vec<&str> = help.split("\n\n").filter(|part| !part.starts_with("Commands:")).collect();
    kept.join("\n\n")
}

/// The help of a command, followed by that of its subcommands.
fn help(command: &[&str], shared: &[SharedOptions]) -> String {
    let text = ordain(&[command, &["--help"]].concat());
    let subcommands = text.lines().skip_while(|line| *line != "Commands:").skip(1);
    let subcommands: String = subcommands
        .map_while(|line| line.split_whitespace().next())
        .filter(|name| *name != "help")
        .map(|name| help(&[command, &[name]].concat(), shared))
        .collect();
    let taken: Vec<&SharedOptions> = shared.iter().filter(|group| group.are_all_in(&text)).collect();
    let links: Vec<String> = taken.iter().map(|group| group.link()).collect();
    let note = if links.is_empty() { String::new() } else { format!("\nAlso: {}.\n", links.join(", ")) };
    let own = without_shared(&text, &taken);
    // The list of `ordain` itself stays, as the page's overview.
    let own = if command.is_empty() { own } else { without_subcommands(&own) };
    let (level, title) = (if command.len() > 1 { "###" } else { "##" }, [&["ordain"], command].concat());
    format!("\n{level} {}\n\n```text\n{own}\n```\n{note}{subcommands}", title.join(" "))
}

#[test]
fn cli_reference_matches_help() {
    let configuration = ["--config", "--data-dir", "--config-file", "--config-dir"];
    let api = ["--url", "--token", "--token-file", "--ca-file", "--timeout", "--json"];
    let shared = [
        SharedOptions::read("Configuration options", &["db", "seal"], &configuration),
        SharedOptions::read("API options", &["zone", "create"], &api),
    ];
    let commands = help(&[], &shared);
    assert!(commands.contains("### ordain cluster status"), "subcommands were not found");
    let introduction = "Every command takes `-h` or `--help`. Many also take the next two groups of options.";
    let sections: String = shared.iter().map(SharedOptions::section).collect();
    assert_current("cli.md", &format!("# Command line\n\n{NOTICE}\n\n{introduction}\n{sections}{commands}"));
}

#[test]
fn configuration_reference_matches_sample() {
    let mut page = format!("# Configuration\n\n{NOTICE}\n\n`ordain config sample` prints this file.\n");
    for section in ordain(&["config", "sample"]).split("\n\n") {
        if let Some(name) = section.lines().find(|line| line.starts_with('[')) {
            page += &format!("\n## {}\n", name.trim_matches(['[', ']']));
        }
        page += &format!("\n```toml\n{}\n```\n", section.trim_end());
    }
    assert_current("configuration.md", &page);
}
