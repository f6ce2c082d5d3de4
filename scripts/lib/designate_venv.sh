#!/usr/bin/env bash
# Creates a virtual environment with OpenStack Designate, once, and prints its directory.
set -euo pipefail
venv=$(cd "$(dirname "$0")/../.." && pwd)/target/designate-venv
mkdir -p "${venv%/*}"
exec 9>"$venv.lock"
flock 9
if [ ! -e "$venv/complete" ]; then
    python3 -m venv --clear "$venv" >&2
    "$venv/bin/pip" install --quiet --disable-pip-version-check designate pymysql >&2
    touch "$venv/complete"
fi
echo "$venv"
