#!/usr/bin/env bash
# The previous release (0.1.0), for compatibility checks.
#
#   previous.sh                  print the path of its binary: $ORDAIN_TEST_PREVIOUS, or one built once under target/
#   previous.sh folder           print the folder under target/ that caches what is built from it
#   previous.sh cargo COMMAND…   run a cargo command on its source
#   previous.sh versions         print the version of each release in tests/releases.txt, oldest first
#
# ORDAIN_RELEASE=0.2.0, or any later release, selects it instead; $ORDAIN_TEST_PREVIOUS does not apply to it.
# The release shares this checkout's target folder, so dependencies are compiled only once.
set -euo pipefail
cd "$(dirname "$0")/../.."

release=${ORDAIN_RELEASE:-0.1.0}
read -r line commit < <(awk -v release="$release" '$1 == release { print NR, $2 }' tests/releases.txt) ||
    { echo "There is no release $release." >&2; exit 2; }
# A number that no other release has; see release_cargo.
units=$((60 + line))
coordinator=ordain-coordinator
[ "$release" != 0.1.0 ] || coordinator=coordinator
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
folder=$target/previous-$commit

extract() {
    [ ! -d "$folder/source" ] || return 0
    if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
        echo "Commit $commit (release $release) is not in this checkout. In a shallow clone, run 'git fetch --unshallow'." >&2
        exit 1
    fi
    rm -rf "$folder/source.partial"
    mkdir -p "$folder/source.partial"
    git archive "$commit" | tar -x -C "$folder/source.partial"
    # Rename the binary, or building it would replace target/debug/ordain.
    sed -i -e '/^default-run = /d' -e '/^\[\[bin\]\]$/{n;s/"ordain"/"ordain-previous"/}' "$folder/source.partial/Cargo.toml"
    mv "$folder/source.partial" "$folder/source"
}

release_cargo() {
    extract
    # Cargo names artifacts by package, version, workspace-relative path and profile. The first three are equal in
    # both trees, so without a distinct profile each tree would take the other's artifacts as fresh.
    cargo "$@" --locked --manifest-path "$folder/source/Cargo.toml" --target-dir "$target" \
        --config "profile.dev.package.ordain.codegen-units=$units" \
        --config "profile.dev.package.$coordinator.codegen-units=$units" \
        --config profile.dev.package.ordain.incremental=false \
        --config "profile.dev.package.$coordinator.incremental=false"
}

case ${1:-binary} in
    folder) echo "$folder" ;;
    versions) cut -d' ' -f1 tests/releases.txt ;;
    cargo) release_cargo "${@:2}" ;;
    binary)
        if [ "$release" = 0.1.0 ] && [ -n "${ORDAIN_TEST_PREVIOUS:-}" ]; then
            [ -x "$ORDAIN_TEST_PREVIOUS" ] || { echo "ORDAIN_TEST_PREVIOUS is not an executable: $ORDAIN_TEST_PREVIOUS" >&2; exit 1; }
            echo "$ORDAIN_TEST_PREVIOUS"
            exit
        fi
        if [ ! -x "$folder/ordain" ]; then
            release_cargo build --bin ordain-previous >&2
            ln -f "$target/debug/ordain-previous" "$folder/ordain"
        fi
        echo "$folder/ordain"
        ;;
    *) echo "usage: $0 [folder | versions | cargo COMMAND…]" >&2; exit 2 ;;
esac
