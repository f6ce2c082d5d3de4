//! The releases of `tests/releases.txt`: their versions, a test for each, and the last one's binary.
#![allow(unused_macros, unused_imports, reason = "only some test binaries have a test for each release")]

use std::process::{Command, Stdio};

/// The version of each release, oldest first.
pub(crate) fn versions() -> impl Iterator<Item = &'static str> {
    let lines = include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/releases.txt")).lines();
    lines.map(|line| line.split_once(' ').unwrap().0)
}

/// Makes a test for each release from an async function that takes a version.
///
/// A macro cannot take the names of tests from a file, so a further test compares them with `tests/releases.txt`.
macro_rules! for_each_release {
    ($test:ident) => {
        for_each_release!($test: from_0_1_0 from_0_2_0 from_0_3_0 from_0_4_0 from_0_5_0 from_0_6_0 from_0_7_0);
    };
    ($test:ident: $($name:ident)+) => {
        mod $test {
            use $crate::support::releases::{test_name, version_for, versions};

            $(
                #[tokio::test]
                async fn $name() {
                    super::$test(version_for(stringify!($name))).await;
                }
            )+

            #[test]
            fn every_release_has_a_test() {
                let expected: Vec<String> = versions().map(test_name).collect();
                assert_eq!(expected, [$(stringify!($name)),+], "add the release to `for_each_release!`");
            }
        }
    };
}
pub(crate) use for_each_release;

pub(crate) fn test_name(version: &str) -> String {
    format!("from_{}", version.replace('.', "_"))
}

pub(crate) fn version_for(test: &str) -> &'static str {
    versions().find(|version| test_name(version) == test).unwrap()
}

/// The path of the previous release's binary, which is built on first use.
pub(crate) fn previous_binary() -> String {
    let mut script = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/lib/previous.sh"));
    let output = script.stderr(Stdio::inherit()).output().unwrap();
    assert!(output.status.success(), "cannot get the binary of the previous release");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}
