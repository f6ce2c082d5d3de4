"""The scenarios that follow the guides for the database: a restore, a standby that is promoted by hand, and Patroni."""

import json
import re
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pages
from cluster.example import DATABASES, PASSWORD, database_roles
from cluster.hosts import FOLDER
from kit import ROOT, require, until
from pages import BACKUP

from equal_hosts import guide, servers
from equal_hosts.clients import ADDRESS, ZONE, Clients, answers, require_served
from equal_hosts.resolver import Resolver
from equal_hosts.site import ADDRESSES, THREE, Site

BACKUP_REFERENCE = "docs/reference/backups.md"
STANDBY = "docs/standby.md"
PATRONI = "docs/postgresql.md"
UPGRADE = "docs/operations/upgrade-postgresql.md"
NEW_POSTGRESQL = FOLDER / "postgresql-new"
MAX_STANDBY_COMMANDS = 15
# After a minute, a host that alone lacked the database would have stopped answering.
OUTAGE = 60


@contextmanager
def querying(clients: Clients) -> Iterator[None]:
    """Requires that hosts without an excuse answer every query. Nothing is written."""
    clients.stop.clear()
    with ThreadPoolExecutor(len(THREE)) as pool:
        threads = [pool.submit(clients.keep_querying, host) for host in THREE]
        try:
            yield
        finally:
            clients.stop.set()
    for thread in threads:
        thread.result()


def on_each_host_in_turn(clients: Clients, restart: str) -> None:
    """Only the host whose command is running may fail a query."""
    for host in THREE:
        clients.excuse(host)
        clients.site.run(host, restart)
        require(answers(host), f"{host} has restarted, but does not answer DNS")
        clients.excused_until[host] = time.monotonic()


def as_postgres(site: Site, script: str, **variables: str) -> None:
    site.enter("db1", 'runuser -u postgres -- sh -ec "$SCRIPT"', SCRIPT=script, **variables)


def load_own_dump(site: Site, database: str) -> str:
    """Returns the URL of a database with a dump of `pg_dump`."""
    dump = pages.span(BACKUP_REFERENCE, "pg_dump")
    as_postgres(site, f"{dump}\n{site.text(BACKUP_REFERENCE, 'Your own dumps')}")
    return database.replace("/ordain?", "/ordain_restored?")


def restore_once(clients: Clients, number: int, back_up: Callable[[], str]) -> str:
    """The backup lacks a zone and a record, and has a zone that is deleted afterwards.

    `back_up` returns the command that restores it. Returns the file with the old database.
    """
    site, new, deleted, late = clients.site, f"new{number}.test.", f"deleted{number}.test.", f"late{number}.{ZONE}"
    clients.command("ns1", f"zone create {deleted}")
    clients.command("ns1", f"record set {deleted} www A {ADDRESS} --wait")
    restore_command = back_up()
    clients.command("ns1", f"zone create {new}")
    clients.command("ns1", f"record set {new} www A {ADDRESS} --wait")
    clients.command("ns1", f"record set {ZONE} {late} A {ADDRESS} --wait")
    clients.command("ns1", f"zone delete {deleted} --yes --wait")
    printed = site.enter("ns1", restore_command)
    until(lambda: require_served(THREE, "A", [f"www.{deleted}"], ADDRESS))
    until(lambda: require_served(THREE, "A", [late, f"www.{new}"]))
    guide.await_ok(site)
    return re.findall("the old database is saved as (.*)", printed)[0]


def undo_restore(clients: Clients, old_database: str, number: int) -> None:
    clients.site.run("ns1", f"ordain db restore {old_database}")
    until(lambda: require_served(THREE, "A", [f"late{number}.{ZONE}", f"www.new{number}.test."], ADDRESS))
    until(lambda: require_served(THREE, "A", [f"www.deleted{number}.test."]))
    guide.await_ok(clients.site)


def restore_lost_database(clients: Clients) -> None:
    """The nightly backup of another host lacks the last change."""
    site, late = clients.site, f"after-midnight.{ZONE}"
    site.run("ns2", "systemctl start ordain-db-backup.service")
    clients.command("ns1", f"record set {ZONE} {late} A {ADDRESS} --wait")
    for host in THREE:
        until(lambda host=host: site.run(host, f"cd; ordain db export-copy zones; grep -r {late.split('.')[0]} zones"))
    site.destroy("db1")
    servers.start_database(site)
    site.run("ns2", "ordain db restore /var/lib/ordain/backups/*", "the hosts recover the later changes")
    until(lambda: site.run("ns2", "ordain db recover", f"{ZONE} was recovered"))
    require_served(THREE, "A", [late], ADDRESS)
    site.run("ns2", "ordain db recover --dismiss")
    guide.await_ok(site)


def require_changes_resolved(clients: Clients) -> None:
    """Each host must take changes, and a validating resolver must get them from each."""
    with clients.running():
        clients.await_writes(*THREE)
    clients.compare()
    resolver = Resolver(clients.site, clients.paths, [zone for zone in clients.paths if zone != ZONE])
    resolver.names = dict.fromkeys(clients.acknowledged[-6:], ADDRESS)
    resolver.judge()
    guide.check(clients.site)


def restore(site: Site) -> None:
    database = servers.start_database(site)
    guide.set_up(site, database)
    clients = Clients(site)

    def back_up() -> str:
        site.follow("ns1", BACKUP, "Back up now")
        site.follow("ns1", BACKUP, "Test a backup", prints="the backup is usable")
        return site.text(BACKUP, "Restore")

    with querying(clients):
        restore_once(clients, 1, back_up)
        old_database = restore_once(clients, 2, lambda: f"ordain db restore '{load_own_dump(site, database)}'")
        undo_restore(clients, old_database, 2)
        restore_lost_database(clients)
    require_changes_resolved(clients)


def lone_upgrade(site: Site) -> None:
    """Debian's pg_upgradecluster gets conda-forge's build of PostgreSQL 16 in place of Debian's package."""
    guide.set_up(site, servers.start_database(site))
    clients = Clients(site)
    site.run("db1", 'cp -aT "$PREFIX" /usr/lib/postgresql/16', PREFIX=str(NEW_POSTGRESQL))
    site.run("db1", "pg_createcluster 16 main")
    with clients.running(may_refuse=True):
        clients.await_writes(*THREE)
        site.run("db1", pages.span(UPGRADE, "pg_renamecluster"), NEW="16")
        site.follow("db1", UPGRADE, "Upgrade a lone PostgreSQL", OLD="15")
        await_writes_after(clients, "the upgrade")
    servers.sql(site, "db1", "SHOW server_version", r"^16\.")
    guide.await_ok(site)
    require_changes_resolved(clients)


def add_standby(clients: Clients) -> None:
    site, heading = clients.site, "Set up the standby"
    site.boot("db2")
    site.run("db2", f"{servers.NEW_POSTGRESQL}pg_ctlcluster 15 main start")
    site.enter("db1", site.text(STANDBY, heading), PASSWORD, PASSWORD)
    site.enter("db2", site.text(STANDBY, heading, 2), PASSWORD)
    site.follow("db1", STANDBY, heading, 3)
    on_each_host_in_turn(clients, site.text(STANDBY, heading, 4))


def replace_standby(clients: Clients) -> None:
    """The guide's steps for a standby that is down."""
    site, heading = clients.site, "Set up the standby"
    site.run("db2", "pg_ctlcluster --mode immediate 15 main stop")
    first_problem = json.loads(site.run("ns1", "ordain status --json || true"))["problems"][:1]
    require("synchronous_standby_names" in str(first_problem), f"the status does not name the standby: {first_problem}")
    site.run("db1", site.text(STANDBY, heading, 3).replace("'*'", "''"))
    clients.await_writes(*THREE)
    site.enter("db2", site.text(STANDBY, heading, 2), PASSWORD)
    site.follow("db1", STANDBY, heading, 3)
    until(lambda: servers.sql(site, "db1", "SELECT sync_state FROM pg_stat_replication", "^sync$"))


def await_writes_after(clients: Clients, event: str) -> None:
    start = time.monotonic()
    clients.await_writes(*THREE, count=1)
    print(f"every host takes writes {time.monotonic() - start:.0f} s after {event}")


def standby(site: Site) -> None:
    count = sum(len(block.commands()) for block in pages.blocks(STANDBY))
    require(count <= MAX_STANDBY_COMMANDS, f"{STANDBY} has {count} commands")
    guide.set_up(site, servers.start_database(site))
    clients = Clients(site)
    with clients.running(may_refuse=True):
        add_standby(clients)
        guide.check(site)
        replace_standby(clients)
        clients.await_writes(*THREE)
        site.destroy("db1")
        time.sleep(OUTAGE)
        site.follow("db2", STANDBY, "Promote the standby")
        await_writes_after(clients, "the promotion")
    guide.give_up_standby(site)
    guide.await_ok(site)
    require_changes_resolved(clients)


def start_patroni(site: Site) -> str:
    """Uses the example's files without the watchdog and pgBackRest. Returns the database's URL."""
    example = ROOT / "examples/split"
    for host in DATABASES:
        site.boot(host)
        own = f"s/192.0.2.31/{ADDRESSES[host]}/"
        script = f"""
            cd "$EXAMPLE/database"
            mount -t tmpfs -o mode=755,uid=postgres none /var/lib/postgresql
            install -d -o postgres /run/postgresql
            adduser etcd ssl-cert
            install -g ssl-cert -m 640 /etc/ssl/host.* "$CA" /etc/patroni
            sed -E 's/^name: db1/name: {host}/; /(listen|connect_address):/{own}; s/CHANGE-ME/{PASSWORD}/
                s/mode: required/mode: "off"/
                s|(archive_command:).*|\\1 /bin/true|' patroni.yml >/etc/patroni/config.yml
            grep -A1 -x watchdog: /etc/patroni/config.yml | grep 'mode: "off"'
            sed 's/NAME=db1/NAME={host}/; /_URLS=/{own}' etcd.env >/etc/default/etcd
            cd /
            (set -a; . /etc/default/etcd; setsid --fork runuser -u etcd -- etcd &>/var/log/etcd)
            setsid --fork runuser -u postgres -- patroni /etc/patroni/config.yml &>/var/log/patroni
        """
        site.run(host, script, EXAMPLE=str(example), CA=str(site.certificates / "ca.pem"))
    primary = database_roles(site)["leader"]
    script = 'runuser -u postgres -- sh <"$EXAMPLE/create-database.sh"'
    site.run(primary, script, EXAMPLE=str(example), DATABASE_PASSWORD=PASSWORD)
    return site.text(PATRONI, "Connect Ordain").strip().replace("PASSWORD", PASSWORD)


def patroni(site: Site) -> None:
    database = start_patroni(site)
    site.install(*THREE)
    site.run("ns1", 'install -m 644 "$CA" /etc/ordain', CA=str(site.certificates / "ca.pem"))
    guide.start_first_host(site, database)
    guide.join_other_hosts(site)
    guide.create_first_zone(site)
    guide.check(site)
    clients = Clients(site)
    with clients.running(may_refuse=True):
        clients.await_writes(*THREE)
        successor = database_roles(site)["sync_standby"]
        site.run(successor, f"{site.text(PATRONI, 'Check the fail-over').strip()} --candidate {successor} --force")
        await_writes_after(clients, "the switch-over")
        until(lambda: require(database_roles(site)["leader"] == successor, f"{successor} does not lead"))
        clients.await_writes(*THREE)
        survivor = database_roles(site)["sync_standby"]
        site.destroy(successor)
        until(lambda: require(database_roles(site, 2, survivor)["leader"] == survivor, f"{survivor} does not lead"))
        await_writes_after(clients, "the fail-over")
        guide.await_ok(site)
    require_changes_resolved(clients)


SCENARIOS = {scenario.__name__: scenario for scenario in (restore, lone_upgrade, standby, patroni)}
