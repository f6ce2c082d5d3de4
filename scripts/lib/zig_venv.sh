#!/usr/bin/env bash
# Creates a virtual environment with maturin, Zig and cargo-zigbuild, once, and prints its folder.
set -euo pipefail
cd "$(dirname "$0")/../.."
venv=$(realpath -m "${CARGO_TARGET_DIR:-target}")/zig-venv
packages=(maturin==1.17.3 ziglang==0.17.1 cargo-zigbuild==0.25.1)
if [ "$(cat "$venv/complete" 2>/dev/null)" != "${packages[*]}" ]; then
    python3 -m venv --clear "$venv" >&2
    "$venv/bin/pip" install --quiet --disable-pip-version-check "${packages[@]}" >&2
    echo "${packages[*]}" >"$venv/complete"
fi
echo "$venv"
