#!/usr/bin/env bash
# Creates a virtual environment with octoDNS, its RFC 2136 and PowerDNS providers, and powerdns-migrator on first use, and
# prints its folder.
set -euo pipefail
venv=$(cd "$(dirname "$0")/../.." && pwd)/target/octodns-venv
if [ ! -e "$venv/complete-3" ]; then
    python3 -m venv --clear "$venv" >&2
    "$venv/bin/pip" install --quiet --disable-pip-version-check 'octodns==1.22.*' 'octodns-bind==1.1.*' \
        'octodns-powerdns==1.2.*' 'powerdns-migrator==0.2.*' >&2
    touch "$venv/complete-3"
fi
echo "$venv"
