//! The files from which the systemd units read their configuration, so that a command sees what the services see.

use std::io;
use std::path::{Path, PathBuf};

use ordain::deployment::ServiceName;

use super::default_files::{self, may_exist};

/// Lists the equal hosts of a cluster, beside the configuration of each.
pub(super) const HOSTS_FILE: &str = "hosts.toml";

/// The file of the unit `ordain@SERVICE`.
fn path_of(service: ServiceName) -> PathBuf {
    default_files::of_init().with_file_name(format!("{}.toml", service.as_str()))
}

/// Returns the file of `ordain init`, or else that of the first of `services` that is set up on this host.
pub(super) fn find(services: &[ServiceName]) -> Option<PathBuf> {
    let of_services = services.iter().copied().map(path_of);
    std::iter::once(default_files::of_init()).chain(of_services).find(|file| may_exist(file))
}

/// True if this host runs services of a cluster, each from a file of its own.
pub(super) fn is_split_host() -> bool {
    find(ServiceName::ALL).is_some_and(|file| file != default_files::of_init())
}

/// True if this host belongs to a cluster of either layout.
pub(super) fn is_cluster_host() -> bool {
    is_split_host() || default_files::of_init().with_file_name(HOSTS_FILE).exists()
}

/// True if `ordain.service`, or the unit of one of `services`, reads `file`.
pub(super) fn is_read_by(file: &Path, services: &[ServiceName]) -> bool {
    let absolute = |path: &Path| std::path::absolute(path).ok();
    let mut known = services.iter().copied().map(path_of).chain([default_files::of_init()]);
    default_files::of_image().is_none() && known.any(|known| absolute(&known) == absolute(file))
}

/// Reads the `ORDAIN__` variables of the file `environment` beside `config`, if there is one.
pub(super) fn variables_beside(config: &Path) -> io::Result<Vec<(String, String)>> {
    match std::fs::read(config.with_file_name("environment")) {
        Ok(bytes) => Ok(parse_variables(&String::from_utf8_lossy(&bytes))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// True if the environment sets a key of the configuration otherwise than the units' file does.
pub(super) fn has_other_variables() -> bool {
    let of_units = variables_beside(&default_files::of_init()).unwrap_or_default();
    let mut own = std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"ORDAIN__"));
    own.any(|(name, value)| !of_units.iter().any(|(known, same)| name == **known && value == **same))
}

/// Parses the format of systemd's `EnvironmentFile`.
fn parse_variables(text: &str) -> Vec<(String, String)> {
    let mut variables = Vec::new();
    let mut rest = text;
    while !rest.is_empty() {
        let (line, after_line) = rest.split_once(['\n', '\r']).unwrap_or((rest, ""));
        let is_assignment = line.trim_start().starts_with("ORDAIN__") && line.contains('=');
        match rest.split_once('=') {
            Some((name, after_name)) if is_assignment => {
                let mut characters = after_name.chars();
                variables.push((name.trim().to_owned(), parse_value(&mut characters)));
                rest = characters.as_str();
            }
            _ => rest = after_line,
        }
    }
    variables
}

/// Reads to the end of the line. Quoted parts are joined, and a quote after any other text is an ordinary character.
fn parse_value(characters: &mut std::str::Chars<'_>) -> String {
    let mut value = String::new();
    loop {
        *characters = characters.as_str().trim_start_matches([' ', '\t']).chars();
        let quote = characters.clone().next().filter(|first| matches!(first, '"' | '\''));
        if quote.is_none() {
            return value + parse_part(characters, None).trim_end();
        }
        characters.next();
        value += &parse_part(characters, quote);
    }
}

/// Reads up to the closing quote or, without one, to the end of the line.
fn parse_part(characters: &mut std::str::Chars<'_>, quote: Option<char>) -> String {
    let mut part = String::new();
    while let Some(character) = characters.next() {
        match (quote, character) {
            (None, '\n' | '\r') | (Some('"'), '"') | (Some('\''), '\'') => break,
            (None | Some('"'), '\\') => match characters.next() {
                None | Some('\n') => {}
                Some(next) if quote.is_none() || matches!(next, '"' | '\\' | '`' | '$') => part.push(next),
                Some(next) => part.extend(['\\', next]),
            },
            _ => part.push(character),
        }
    }
    part
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_read_as_systemd_reads_them() {
        for (text, expected) in [
            ("ORDAIN__A=b=c#d\nORDAIN__A=", vec!["b=c#d", ""]),
            (" ORDAIN__A = b \r\nORDAIN__A=c\r\n", vec!["b", "c"]),
            ("\u{feff}ORDAIN__A=b\nORDAIN__A=c", vec!["c"]),
            ("ORDAIN__A='b' # note\nORDAIN__A='b' \"c\"d'e'\n", vec!["b# note", "bcd'e'"]),
            ("# ORDAIN__A=b\n; it's off\nOTHER=c\nORDAIN__A\nexport ORDAIN__A=d", vec![]),
            (r"ORDAIN__A='b&\c '", vec![r"b&\c "]),
            (r#"ORDAIN__A="b\"\c""#, vec![r#"b"\c"#]),
            ("ORDAIN__A=b,\\\nc", vec!["b,c"]),
        ] {
            let expected = expected.into_iter().map(|value| (String::from("ORDAIN__A"), value.to_owned()));
            assert_eq!(parse_variables(text), Vec::from_iter(expected), "{text}");
        }
    }
}
