#!/usr/bin/env bash
# Compares the warnings about SPF and DKIM records with pyspf and dkimpy: receivers.sh PATH_TO_ORDAIN [--seed N]
set -euo pipefail
here=$(dirname "$0")
venv=$("$here/../../scripts/lib/mail_venv.sh")
exec "$venv/bin/python" -B "$here/receivers.py" "$@"
