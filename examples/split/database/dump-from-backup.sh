#!/bin/sh
# Writes a pg_dump of Ordain's database as it was at a point in time, or without one at the end of the archive:
#
#   runuser -u postgres -- sh dump-from-backup.sh /var/lib/postgresql/ordain.dump '2030-01-31 14:05:00+00'
#
# It restores the backup into a temporary folder beside the dump, and changes neither the cluster nor the repository.
set -eu
dump=$(realpath "${1:?name the file to write}")
[ ! -e "$dump" ] || { echo "$dump exists already" >&2; exit 1; }
if [ $# -gt 1 ]; then set -- --type=time --target="$2" --target-action=promote; else set --; fi
umask 077
cd /

copy=$(mktemp -d "$dump.XXXXXX")
trap 'pg_ctl stop --silent --pgdata="$copy/data" --mode=immediate 2>/dev/null || true; rm -rf "$copy"' EXIT
trap 'exit 1' HUP INT TERM
fail() { tail "$copy/log" >&2; echo "The backup could not be recovered to that point." >&2; exit 1; }

# With archiving on, the copy would write its own timeline to the repository.
pgbackrest --stanza=ordain --pg1-path="$copy/data" --archive-mode=off "$@" restore
PATH=/usr/lib/postgresql/$(cat "$copy/data/PG_VERSION")/bin:$PATH
cat >>"$copy/data/postgresql.auto.conf" <<CONF
listen_addresses = ''
unix_socket_directories = '$copy'
hba_file = '$copy/data/pg_hba.conf'
ident_file = '$copy/data/pg_ident.conf'
ssl = off
primary_conninfo = ''
synchronous_standby_names = ''
CONF
pg_ctl start --silent --pgdata="$copy/data" --log="$copy/log" --timeout=86400 || fail
while recovering=$(psql -XAt --host="$copy" -c 'SELECT pg_is_in_recovery()') || fail; [ "$recovering" = t ]; do
    sleep 1
done
pg_dump --host="$copy" --format=custom --file="$copy/dump" ordain
mv "$copy/dump" "$dump"
