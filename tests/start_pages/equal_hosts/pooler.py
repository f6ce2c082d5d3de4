"""The scenario in which the hosts reach PostgreSQL through PgBouncer, in session mode."""

import csv
import time
from concurrent.futures import ThreadPoolExecutor

from cluster.example import PASSWORD
from kit import require, until

from equal_hosts import guide, servers
from equal_hosts.clients import ADDRESS, Clients, require_served
from equal_hosts.site import ADDRESSES, HOME, THREE, Site

PORT = 6432
DEFAULT_POOL_SIZE = 20
# Leaves a quarter of the default pool for commands, and for a host that starts.
MAX_IDLE_CONNECTIONS = 15
FOLDER = "/run/pgbouncer"
SETTINGS = f"""[databases]
ordain = host=127.0.0.1
[pgbouncer]
pool_mode = session
listen_addr = *
listen_port = {PORT}
unix_socket_dir =
auth_type = scram-sha-256
auth_file = {FOLDER}/users
stats_users = ordain
client_tls_sslmode = require
client_tls_cert_file = /etc/ssl/host.pem
client_tls_key_file = /etc/ssl/host.key
pidfile = {FOLDER}/pid
logfile = /var/log/postgresql/pgbouncer.log
"""
ZONES_PER_HOST, RECORDS_PER_ZONE = 10, 200
# Together they could use three times the default pool.
WRITERS_PER_HOST, WRITES_PER_WRITER = 20, 10


def start_pgbouncer(site: Site, more_settings: str = "") -> None:
    script = f"""
        install -d -o postgres {FOLDER}
        echo "$SETTINGS" >{FOLDER}/pgbouncer.ini
        echo '"ordain" "{PASSWORD}"' >{FOLDER}/users
        runuser -u postgres -- pgbouncer --daemon --quiet {FOLDER}/pgbouncer.ini
    """
    site.run("db1", script, SETTINGS=SETTINGS + more_settings)
    until(lambda: show(site, "VERSION"))


def restart_pgbouncer(site: Site, more_settings: str = "") -> None:
    site.run("db1", f"pid=$(cat {FOLDER}/pid); kill -QUIT $pid; while [ -e /proc/$pid ]; do sleep 0.05; done")
    site.run("db1", f"rm -f {FOLDER}/pid")
    start_pgbouncer(site, more_settings)


def show(site: Site, subject: str) -> list[dict[str, str]]:
    command = f"psql --csv -h 127.0.0.1 -p {PORT} -U ordain pgbouncer -c 'SHOW {subject}'"
    return list(csv.DictReader(site.run("db1", command, PGPASSWORD=PASSWORD).splitlines()))


def await_idle(site: Site) -> None:
    def check() -> None:
        (pool,) = (pool for pool in show(site, "POOLS") if pool["database"] == "ordain")
        held, waiting = int(pool["cl_active"]), int(pool["cl_waiting"])
        require(held <= MAX_IDLE_CONNECTIONS and not waiting, f"{held} connections are held, and {waiting} wait")
        print(f"after {time.monotonic() - start:.0f} s, the idle cluster holds {held} of {DEFAULT_POOL_SIZE} connections")

    start = time.monotonic()
    until(check)


def import_zones(clients: Clients, host: str) -> None:
    zones = [f"imported{number}.{host}.test." for number in range(ZONES_PER_HOST)]
    text = "$TTL 60\n@ SOA old.example. admin 1 3600 600 1209600 60\n@ NS old.example.\n"
    text += "".join(f"host{number} A {ADDRESS}\n" for number in range(RECORDS_PER_ZONE))
    for zone in zones:
        clients.site.file(host, f"{HOME}/{zone}zone").write_text(text)
    clients.command(host, f"zone import {HOME}/*.zone --wait")
    until(lambda: require_served(THREE, "A", [f"host{RECORDS_PER_ZONE - 1}.{zone}" for zone in zones], ADDRESS))


def import_under_writes(clients: Clients) -> None:
    def write(host: str) -> None:
        for _ in range(WRITES_PER_WRITER):
            clients.write(host)

    with clients.running(), ThreadPoolExecutor(len(THREE) * (1 + WRITERS_PER_HOST)) as pool:
        tasks = [pool.submit(import_zones, clients, host) for host in THREE]
        tasks += [pool.submit(write, host) for host in THREE * WRITERS_PER_HOST]
        for task in tasks:
            task.result()
    clients.compare()


def pool_too_small(clients: Clients) -> None:
    """The hosts take every connection, so the commands get none."""
    site = clients.site
    restart_pgbouncer(site, "default_pool_size = 2")
    for command in ("ordain doctor", "ordain status"):
        until(lambda command=command: site.run("ns1", f"! {command}", "`default_pool_size`"))
    restart_pgbouncer(site)
    for host in THREE:
        clients.time_until_active(host, THREE, one_may_lag_after=0)


def pooler(site: Site) -> None:
    direct = servers.start_database(site)
    start_pgbouncer(site)
    limits = [int(row["value"]) for row in show(site, "CONFIG") if row["key"] == "default_pool_size"]
    require(limits == [DEFAULT_POOL_SIZE], f"PgBouncer's default pool is {limits}")
    guide.set_up(site, direct.replace(ADDRESSES["db1"], f"{ADDRESSES['db1']}:{PORT}"))
    await_idle(site)
    clients = Clients(site)
    import_under_writes(clients)
    await_idle(site)
    guide.check(site)
    pool_too_small(clients)
    guide.check(site)


SCENARIOS = {"pooler": pooler}
