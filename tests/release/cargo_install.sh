#!/usr/bin/env bash
# Installs the last commit with `cargo install --git`, and has that binary serve a zone outside the checkout.
#
#   tests/release/cargo_install.sh
#
# It builds the debug profile in this checkout's target folder, so that dependencies are reused. Run no other build
# meanwhile. Uncommitted changes are not installed. Cargo keeps its clone of the repository in $CARGO_HOME/git.
set -euo pipefail
[ "$#" = 0 ] || { sed -n '2,7s/^# \{0,1\}//p' "$0" >&2; exit 2; }
cd "$(dirname "$0")/../.."
source scripts/lib/private.sh
scripts/lib/install.sh dig curl

target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
ordain=$work/root/bin/ordain
# The build replaces the checkout's own binary, which other scripts would then use.
built=$target/debug/ordain kept=$target/debug/ordain-before-install

at_end() {
    rm -f "$built"
    [ ! -e "$kept" ] || mv "$kept" "$built"
    [ "$1" = 0 ] || [ ! -e "$work/log" ] || tail -n 20 "$work/log" >&2
}

expect() { [ "$2" = "$1" ] || fail "expected $1, got $2"; }

install_from_git() {
    local members package options=()
    members=$(cargo tree --locked --workspace --depth 0 --prefix none | cut -d' ' -f1)
    [ ! -e "$built" ] || mv "$built" "$kept"
    # As in scripts/lib/previous.sh: without a distinct profile, each tree would take the other's artifacts as fresh.
    for package in $members; do
        options+=(--config "profile.dev.package.$package.codegen-units=60")
        options+=(--config "profile.dev.package.$package.incremental=false")
    done
    cargo install --locked --git "file://$PWD" ordain --debug --target-dir "$target" --root "$work/root" "${options[@]}"
    # Cargo's record of the installation has the whole commit id.
    grep -q "#$(git rev-parse HEAD))" "$work/root/.crates.toml" || fail "cargo installed another commit than HEAD"
}

serve_a_zone() {
    local api dns
    read -r api dns < <(free_ports 2)
    mkdir "$work/home"
    cd "$work/home"
    env -i "$ordain" dev --api "127.0.0.1:$api" --dns "127.0.0.1:$dns" &>"$work/log" &
    processes+=($!)
    answers_at "http://127.0.0.1:$api/healthcheck"
    env -i "$ordain" zone create example.org --wait --url "http://127.0.0.1:$api"
    env -i "$ordain" record set example.org www A 192.0.2.1 --wait --url "http://127.0.0.1:$api"
    expect 192.0.2.1 "$(dig @127.0.0.1 -p "$dns" www.example.org +short)"
    expect 192.0.2.1 "$(dig @127.0.0.1 -p "$dns" www.example.org +short +tcp)"
    curl --silent --show-error --fail --output /dev/null "http://127.0.0.1:$api/console/"
    "$ordain" --version | grep '^ordain [0-9]'
}

install_from_git
serve_a_zone
