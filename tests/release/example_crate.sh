#!/usr/bin/env bash
# Checks that examples/world.rs compiles as a test of another crate, with only the dependencies that its header names.
#
#   tests/release/example_crate.sh          type-checks it; the gate runs its tests
#   tests/release/example_crate.sh --run    builds it and runs its tests
#
# The crate gets this repository's lock file, toolchain, profiles and target folder, so that dependencies are reused.
set -euo pipefail
cd "$(dirname "$0")/../.."

case "$*" in
    '') command=check ;;
    --run) command='test' ;;
    *) sed -n '2,7s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
esac

CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}")
export CARGO_TARGET_DIR
# A fixed path, so that a second run compiles only what changed.
crate=$CARGO_TARGET_DIR/example-crate
mkdir -p "$crate/tests" "$crate/src"
cp Cargo.lock rust-toolchain.toml "$crate"
cp examples/world.rs "$crate/tests/dns.rs"
: >"$crate/src/lib.rs"

# shellcheck disable=SC2016 # the backticks are Markdown
dependencies=$(sed -n '\|^//! \[dev-dependencies\]|,\|^//! `|s|^//! \([^`]\)|\1|p' examples/world.rs)
[[ $dependencies == *'git = "URL"'* ]] || { echo "examples/world.rs does not name its dependencies" >&2; exit 1; }
{
    printf '[workspace]\n\n[package]\nname = "example-crate"\nedition = "2024"\n\n'
    printf '%s\n\n' "${dependencies/'git = "URL"'/"path = '$PWD'"}"
    sed -n '/^\[profile\.dev\]/,$p' Cargo.toml
} >"$crate/Cargo.toml"

cd "$crate"
cargo "$command" --offline --test dns
