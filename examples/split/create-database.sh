#!/bin/sh
# Creates Ordain's role and database. Run it once, on the PostgreSQL primary, as a superuser:
#
#   DATABASE_PASSWORD=… runuser -u postgres -- sh create-database.sh
#
# pg_hba.conf must admit the hosts of central and mdns, as database/patroni.yml does, with a line such as:
#
#   hostssl ordain ordain 192.0.2.0/24 scram-sha-256
set -eu
: "${DATABASE_PASSWORD:?is not set}"

psql --no-psqlrc --set ON_ERROR_STOP=1 --dbname postgres <<'SQL'
\getenv password DATABASE_PASSWORD
CREATE ROLE ordain LOGIN PASSWORD :'password';
CREATE DATABASE ordain OWNER ordain ENCODING 'UTF8' TEMPLATE template0;
SQL
