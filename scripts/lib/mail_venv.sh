#!/usr/bin/env bash
# Creates a virtual environment with the SPF and DKIM verifiers pyspf and dkimpy, once, and prints its folder.
set -euo pipefail
cd "$(dirname "$0")/../.."
venv=$(realpath -m "${CARGO_TARGET_DIR:-target}")/mail-venv
packages=(pyspf==2.0.14 dkimpy==1.1.8 dnspython==2.9.2 PyNaCl==1.6.2 cryptography==51.0.1)
if [ "$(cat "$venv/complete" 2>/dev/null)" != "${packages[*]}" ]; then
    python3 -m venv --clear "$venv" >&2
    "$venv/bin/pip" install --quiet --disable-pip-version-check "${packages[@]}" >&2
    echo "${packages[*]}" >"$venv/complete"
fi
echo "$venv"
