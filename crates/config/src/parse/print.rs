//! Renders the declared keys as TOML: the sample file and the effective configuration.
//!
//! Invariants: a commented-out key starts with `#` and no space, a description with `# `, so uncommenting keys yields a
//! valid file.

use super::reader::{Fallback, Line};

/// Renders every key commented out, with its default or, if it has none, an example.
pub(crate) fn sample(lines: &[Line]) -> String {
    let mut text = String::from(
        "# Ordain configuration. Each key shows its default, or an example if it is unset by default.\n\
         # Environment variables override keys: ORDAIN__SECTION__KEY or ORDAIN__SECTION__SUBSECTION__KEY,\n\
         # with list items separated by commas. Durations are an integer and a unit: ms, s, m, h or d.\n",
    );
    for line in lines {
        match line {
            Line::Section { path, about } => text.push_str(&format!("\n# {about}\n[{path}]\n")),
            Line::Key { key, about, default: Fallback::Default(value), .. } => {
                text.push_str(&format!("# {about}\n#{key} = {value}\n"));
            }
            Line::Key { key, about, default: Fallback::Nothing { example }, .. } => {
                text.push_str(&format!("# {about} Unset by default, for example:\n#{key} = {example}\n"));
            }
        }
    }
    text
}

/// Renders every key that has a value.
pub(crate) fn show(lines: &[Line]) -> String {
    let mut text = String::new();
    for line in lines {
        match line {
            Line::Section { path, .. } => text.push_str(&format!("\n[{path}]\n")),
            Line::Key { key, value: Some(value), .. } => text.push_str(&format!("{key} = {value}\n")),
            Line::Key { value: None, .. } => {}
        }
    }
    text.trim_start().to_owned()
}
