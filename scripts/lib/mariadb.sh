#!/usr/bin/env bash
# Runs a private MariaDB on 127.0.0.1 in the foreground: mariadb.sh FOLDER PORT [SERVER OPTION…]
# The process becomes mariadbd, so stop it by its pid. Its data and its socket, mariadb.sock, are in FOLDER. The user root has
# no password. Commits are not durable.
set -euo pipefail
PATH="$PATH:/usr/sbin:/sbin"
[ $# -ge 2 ] || { echo "usage: $0 FOLDER PORT [SERVER OPTION…]" >&2; exit 2; }
command -v mariadbd >/dev/null 2>&1 || { echo "mariadbd is missing: run scripts/lib/install.sh, or install mariadb-server" >&2; exit 127; }
mkdir -p "$1/tmp"
folder=$(cd "$1" && pwd)
common=(--no-defaults --user="$(id -un)" --datadir="$folder/data" --tmpdir="$folder/tmp" --innodb-log-file-size=16M
    --innodb-flush-log-at-trx-commit=0 --innodb-doublewrite=0 --debug-no-sync)
if [ ! -d "$folder/data/mysql" ]; then
    mariadb-install-db "${common[@]}" --auth-root-authentication-method=normal --skip-test-db --skip-name-resolve >&2
fi
exec mariadbd "${common[@]}" --bind-address=127.0.0.1 --port="$2" --socket="$folder/mariadb.sock" \
    --pid-file="$folder/mariadb.pid" --skip-name-resolve "${@:3}"
