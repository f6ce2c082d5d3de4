#!/bin/sh
# Stands in for the cargo commands that would compile Ordain, with the binary $ORDAIN_BIN.
# tests/release/cargo_install.sh runs the real installation.
set -eu
case "$*" in
    'run -- '*) shift 2; exec "$ORDAIN_BIN" "$@" ;;
    'install --locked --no-default-features --git file://'*' ordain')
        mkdir -p "$HOME/.cargo/bin"
        ln -s "$ORDAIN_BIN" "$HOME/.cargo/bin/ordain"
        ;;
    'tree '*) PATH=${REAL_CARGO%/*}:$PATH exec "$REAL_CARGO" --offline "$@" ;;
    *) echo "unexpected: cargo $*" >&2; exit 1 ;;
esac
