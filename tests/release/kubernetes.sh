#!/usr/bin/env bash
# Runs the pods of packaging/kubernetes-cluster.yaml as processes in network namespaces, without Kubernetes; needs root.
#
#   tests/release/kubernetes.sh BINARY
set -euo pipefail
if [ "$#" != 1 ]; then
    sed -n '2,4s/^# \{0,1\}//p' "$0" >&2
    exit 2
fi
binary=$(realpath -e "$1")
cd "$(dirname "$0")/../.."
scripts/lib/install.sh basics postgres venv dig ip
venv=$(scripts/lib/kubernetes_venv.sh)
export PATH=$PATH:/usr/sbin PYTHONPATH=tests/start_pages:tests
# All processes and files end with the namespaces.
exec timeout --signal=KILL --foreground 900 unshare --mount --net --pid --fork --kill-child --mount-proc \
    "$venv/bin/python" -B -u tests/release/kubernetes/main.py "$binary"
