//! Reads the fixtures and compares current answers with recorded ones.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use crate::support::http::try_request;
use crate::support::part::{Part, program};
use crate::support::wait::eventually;

/// A release with fixtures.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Release(pub(crate) &'static str);

pub(crate) const V0_1: Release = Release("0.1.0");
pub(crate) const V0_2: Release = Release("0.2.0");
pub(crate) const V0_3: Release = Release("0.3.0");
pub(crate) const V0_4: Release = Release("0.4.0");
pub(crate) const V0_5: Release = Release("0.5.0");
pub(crate) const V0_6: Release = Release("0.6.0");

/// The lines that the fixtures need today: their masters are on loopback, and their pools name another port.
pub(crate) const FORMER_DEFAULTS: &str = "worker.xfr.allow_masters = ['127.0.0.1']\nmdns.pools = ['*']\n";

/// Every release, oldest first.
pub(crate) fn releases() -> impl Iterator<Item = Release> {
    crate::support::releases::versions().map(Release)
}

/// The latest release.
pub(crate) fn previous() -> Release {
    releases().last().unwrap()
}

impl Release {
    pub(crate) fn is_since_0_3(self) -> bool {
        ![V0_1, V0_2].contains(&self)
    }

    pub(crate) fn is_since_0_4(self) -> bool {
        self.is_since_0_3() && self != V0_3
    }

    pub(crate) fn is_since_0_5(self) -> bool {
        self.is_since_0_4() && self != V0_4
    }

    pub(crate) fn is_since_0_6(self) -> bool {
        self.is_since_0_5() && self != V0_5
    }

    pub(crate) fn is_since_0_7(self) -> bool {
        self.is_since_0_6() && self != V0_6
    }

    fn path(self, name: &str) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(self.0).join(name)
    }

    /// A text fixture.
    pub(crate) fn text(self, name: &str) -> String {
        let text = std::fs::read_to_string(self.path(name)).unwrap();
        assert!(!text.is_empty(), "{name} is empty");
        text
    }

    /// A fixture with one JSON value per line.
    pub(crate) fn json_lines(self, name: &str) -> Vec<Value> {
        self.text(name).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// A temporary folder with the content of an archive.
    pub(crate) fn unpack(self, name: &str) -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        output(Command::new("tar").arg("-xmzf").arg(self.path(name)).arg("-C").arg(folder.path()));
        folder
    }
}

/// Standard output of a command that must succeed.
pub(crate) fn output(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// The current binary with these arguments.
pub(crate) fn ordain(arguments: &[&str]) -> Command {
    let mut command = Command::new(program());
    command.args(arguments).env_remove("ORDAIN_CONFIG");
    command
}

/// The answer section as sorted lines. Record data is in hex (RFC 3597), which does not vary with the version of dig.
pub(crate) fn dig(server: SocketAddr, arguments: &[&str]) -> Vec<String> {
    let mut command = Command::new("dig");
    command.args([format!("@{}", server.ip()), "-p".to_owned(), server.port().to_string()]);
    command.args(["+tcp", "+timeout=60", "+noall", "+answer", "+unknownformat"]).args(arguments);
    let normalize = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut lines: Vec<String> = output(&mut command).lines().map(normalize).collect();
    lines.sort();
    lines
}

/// Waits until a process is healthy and its API listens. The health listener can report OK before that.
pub(crate) async fn until_serving(server: &mut Part, api: SocketAddr) {
    server.until_ready();
    eventually(async || try_request(api, "GET", "/healthcheck", "").map(drop).ok_or_else(|| server.log()))
        .await;
}

/// Where `current` departs from `recorded`. New object fields are allowed; everything else must be equal.
pub(crate) fn differences(at: &str, recorded: &Value, current: &Value) -> Vec<String> {
    match (recorded, current) {
        (Value::Object(recorded), Value::Object(current)) => recorded
            .iter()
            .flat_map(|(key, value)| match current.get(key) {
                Some(now) => differences(&format!("{at}.{key}"), value, now),
                None => vec![format!("{at}.{key} is missing")],
            })
            .collect(),
        (Value::Array(recorded), Value::Array(current)) if recorded.len() == current.len() => {
            let pairs = recorded.iter().zip(current).enumerate();
            pairs.flat_map(|(n, (value, now))| differences(&format!("{at}[{n}]"), value, now)).collect()
        }
        _ if recorded == current => Vec::new(),
        _ => vec![format!("{at} was {recorded}, is {current}")],
    }
}

#[test]
fn comparison_allows_new_fields_only() {
    let recorded = json!({"items": [{"ttl": null}]});
    assert!(differences("", &recorded, &json!({"items": [{"ttl": null, "new": 1}], "new": 1})).is_empty());
    for items in [json!([{}]), json!([{"ttl": 1}]), json!([]), json!([{"ttl": null}, {"ttl": null}])] {
        assert_eq!(differences("", &recorded, &json!({"items": items})).len(), 1, "{items}");
    }
}
