#!/usr/bin/env bash
# Installs a wheel in a new virtual environment outside the checkout, with no Rust on the PATH. It then runs the guide's
# example for pytest and the fixture's tests, and checks that the binary needs no glibc after 2.28.
#
#   tests/release/wheel.sh WHEEL
set -euo pipefail
[[ $# = 1 && -f $1 ]] || { sed -n '2,5s/^# \{0,1\}//p' "$0" >&2; exit 2; }
wheel=$(realpath "$1")
cd "$(dirname "$0")/../.."
root=$PWD

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
awk '/^```/ { is_code = $0 == "```python"; next } is_code' docs/testing-other-languages.md >"$work/test_dns.py"
cd "$work"

start=$SECONDS
python3 -m venv venv
alone() { env -u ORDAIN_BIN PATH=/usr/bin:/bin timeout 300 "$work/venv/bin/$1" "${@:2}"; }
alone pip install --quiet --disable-pip-version-check --no-compile "$wheel" pytest openstacksdk dnspython
alone pytest --quiet test_dns.py
echo "From no virtual environment to a passed test: $((SECONDS - start)) s"

cp "$root/tests/python/test_fixture.py" .
alone pip install --quiet --disable-pip-version-check pytest-xdist
alone pytest --quiet --numprocesses 2 test_fixture.py

needed=$(objdump --private-headers venv/bin/ordain | sed -n 's/.* GLIBC_\([0-9.]*\)$/\1/p' | sort -V | tail -n 1)
dpkg --compare-versions "$needed" le 2.28 || { echo "The binary needs glibc $needed." >&2; exit 1; }
