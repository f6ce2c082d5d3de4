#!/usr/bin/env bash
# Prints the path of the previous release's binary. That release is the last line of tests/releases.txt.
#
# The binary is $ORDAIN_TEST_PREVIOUS, or one that is built once from git. The build shares this checkout's target
# folder, so dependencies are compiled only once.
set -euo pipefail
[ "$#" = 0 ] || { echo "usage: $0" >&2; exit 2; }
cd "$(dirname "$0")/../.."

if [ -n "${ORDAIN_TEST_PREVIOUS:-}" ]; then
    [ -x "$ORDAIN_TEST_PREVIOUS" ] || { echo "ORDAIN_TEST_PREVIOUS is not an executable: $ORDAIN_TEST_PREVIOUS" >&2; exit 1; }
    realpath "$ORDAIN_TEST_PREVIOUS"
    exit
fi

read -r release commit < <(tail -n 1 tests/releases.txt)
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
folder=$target/previous-$commit

extract() {
    if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
        echo "Commit $commit (release $release) is not in this checkout. In a shallow clone, run 'git fetch --unshallow'." >&2
        exit 1
    fi
    rm -rf "$folder/source"
    mkdir -p "$folder/source"
    git archive "$commit" | tar -x -C "$folder/source"
    # Rename the binary, or building it would replace target/debug/ordain.
    find "$folder/source" -name Cargo.toml -exec \
        sed -i -e '/^default-run = /d' -e '/^\[\[bin\]\]$/{n;s/"ordain"/"ordain-previous"/}' {} +
}

build() {
    local manifest=$folder/source/Cargo.toml members package options=()
    members=$(cargo tree --locked --manifest-path "$manifest" --workspace --depth 0 --prefix none | cut -d' ' -f1)
    # Cargo names artifacts by package, version, workspace-relative path and profile. The first three can be equal in
    # both trees, so without a distinct profile each tree would take the other's artifacts as fresh.
    for package in $members; do
        options+=(--config "profile.dev.package.$package.codegen-units=61")
        options+=(--config "profile.dev.package.$package.incremental=false")
    done
    cargo build --locked --manifest-path "$manifest" --target-dir "$target" --bin ordain-previous "${options[@]}"
    ln -f "$target/debug/ordain-previous" "$folder/ordain"
}

# Tests call this concurrently.
mkdir -p "$folder"
exec 9>"$folder/lock"
flock 9
if [ ! -x "$folder/ordain" ]; then
    extract
    build >&2
fi
echo "$folder/ordain"
