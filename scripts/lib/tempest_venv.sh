#!/usr/bin/env bash
# Makes a virtual environment with OpenStack's functional tests of this API, once; prints its folder.
set -euo pipefail
venv=$(cd "$(dirname "$0")/../.." && pwd)/target/tempest-venv
mkdir -p "${venv%/*}"
exec 9>"$venv.lock"
flock 9
# scripts/tempest knows how many tests of this plugin must pass.
packages=(tempest==47.0.0 designate-tempest-plugin==0.30.0)
if [ "$(cat "$venv/complete" 2>/dev/null)" != "${packages[*]}" ]; then
    python3 -m venv --clear "$venv" >&2
    "$venv/bin/pip" install --quiet --disable-pip-version-check "${packages[@]}" >&2
    echo "${packages[*]}" >"$venv/complete"
fi
echo "$venv"
