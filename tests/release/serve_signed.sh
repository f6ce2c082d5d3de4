#!/usr/bin/env bash
# Starts an ephemeral server, and lets the client create and sign a zone, which must then be served over UDP and TCP.
# It needs only Python and dig, so it also runs on macOS and under an emulator.
#
#   tests/release/serve_signed.sh [EMULATOR…] PATH_TO_ORDAIN
set -euo pipefail
[ "$#" -gt 0 ] || { sed -n '2,5s/^# \{0,1\}//p' "$0" >&2; exit 2; }

exec 3< <(exec "$@" dev --ephemeral --exit-with-parent --require-token)
read -r -t 300 ready <&3
field() { python3 -c 'import json, sys; print(json.loads(sys.argv[1])[sys.argv[2]])' "$ready" "$1"; }
ORDAIN_URL=$(field api_url) ORDAIN_TOKEN=$(field token) port=$(field dns_port)
export ORDAIN_URL ORDAIN_TOKEN

"$@" zone create example.org --email admin@example.org --wait
"$@" record add example.org www A 192.0.2.1 --wait
"$@" zone dnssec enable example.org --wait
for transport in +notcp +tcp; do
    answer=$(dig @127.0.0.1 -p "$port" +dnssec +noall +answer +time=30 "$transport" www.example.org A)
    echo "$answer"
    [[ $answer == *192.0.2.1* && $answer == *RRSIG* ]] || { echo "The signed address is not served." >&2; exit 1; }
done
