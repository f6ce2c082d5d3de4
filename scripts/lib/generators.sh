#!/usr/bin/env bash
# Installs the generators of API clients into target/generators on first use.
set -euo pipefail
folder=$(cd "$(dirname "$0")/../.." && pwd)/target/generators
python=openapi-python-client==0.29.1
# openapi-typescript accepts only TypeScript 5.
node=(openapi-typescript@7.13.0 typescript@5.9.3)
if [ "$(cat "$folder/complete" 2>/dev/null)" != "$python ${node[*]}" ]; then
    python3 -m venv --clear "$folder"
    "$folder/bin/pip" install --quiet --disable-pip-version-check "$python"
    npm install --prefix "$folder" --ignore-scripts --no-audit --no-fund --loglevel=error "${node[@]}"
    echo "$python ${node[*]}" >"$folder/complete"
fi
