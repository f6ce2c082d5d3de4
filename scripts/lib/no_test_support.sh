#!/usr/bin/env bash
# Fails if a build for operators would have the feature `testing`, with which a clock can be paused.
set -euo pipefail
cd "$(dirname "$0")/../.."
features=$(cargo tree --locked --no-default-features --edges normal --prefix none --format '{lib} {f}')
if grep -E '^(ordain|coordinator|tokio) .*(testing|test-util)' <<<"$features" >&2; then
    echo "Something has enabled the feature testing." >&2
    exit 1
fi
