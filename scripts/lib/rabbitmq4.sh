#!/usr/bin/env bash
# Installs RabbitMQ 4.2 from conda-forge under target/, once, and prints the folder for ORDAIN_RABBITMQ_PREFIX.
set -euo pipefail
cd "$(dirname "$0")/../.."
prefix=${ORDAIN_RABBITMQ_PREFIX:-$(realpath -m "${CARGO_TARGET_DIR:-target}")/rabbitmq4}
if [ ! -x "$prefix/lib/rabbitmq/sbin/rabbitmq-server" ]; then
    command -v micromamba >/dev/null || { echo "RabbitMQ 4.2 is installed with micromamba, which is missing." >&2; exit 127; }
    micromamba create --yes --quiet --prefix "$prefix" --channel conda-forge 'rabbitmq-server=4.2' >&2
fi
echo "$prefix"
