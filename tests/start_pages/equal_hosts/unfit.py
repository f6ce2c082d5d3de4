"""The scenarios in which a host is unfit. It must do no harm to resolvers, and must say what is wrong with it."""

import itertools
import json
import re
import time
import tomllib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pages
from kit import holds_until, require, throughout, until, within
from pages import HOSTS

from equal_hosts import guide, pool, servers
from equal_hosts.clients import (
    ADDRESS,
    NO_ANSWER,
    SIGNED_ZONE,
    ZONE,
    Clients,
    records_in,
    require_served,
)
from equal_hosts.resolver import SERVFAIL, Resolver, ask_host
from equal_hosts.servers import sql
from equal_hosts.service import (
    CRITICAL,
    SECONDS,
    SECONDS_FROM_COPY,
    await_healthy,
    require_no_dns_reported,
    require_unhealthy,
    restart,
    start,
    status,
    stop,
)
from equal_hosts.site import (
    ADDRESSES,
    CONFIG,
    HOME,
    PRIVATE_ADDRESSES,
    SERVICE_PID,
    THREE,
    Site,
    others,
)

SIGNED = (ZONE, SIGNED_ZONE, "signed1.test.", "signed2.test.")
ZONES = (*SIGNED, "plain.test.")
UNFIT = "ns3"
FIT = others(UNFIT)
MINUTE = 60
EMPTY = ("is empty", "ordain db accept-empty")
UNIT = "/usr/lib/systemd/system/ordain.service"
UNUSED_ADDRESS = "192.0.2.99"


class Zones:
    """A few zones, the changes to them, and the resolver that must see each change."""

    def __init__(self, site: Site) -> None:
        self.site, self.clients = site, Clients(site)
        for zone in ZONES[2:]:
            self.clients.command("ns1", f"zone create {zone} --wait")
        for zone in SIGNED:
            if zone != SIGNED_ZONE:
                self.clients.command("ns1", f"zone dnssec enable {zone} --wait")
        self.ids = {zone["name"]: zone["id"] for zone in self.clients.get("ns1", "/v2/zones")["zones"]}
        self.resolver = Resolver(site, ZONES, SIGNED)
        self.resolver.names = {f"{host}.{ZONE}": ADDRESSES[host] for host in THREE}
        # The paths of the recordsets that are not yet ACTIVE and served, by name.
        self.unfinished: dict[str, str] = {}
        self.changes = 0
        self.change("ns1")
        until(self.require_finished)
        until(self.resolver.judge)
        guide.await_ok(site)

    def post(self, host: str, zone: str) -> tuple[int, str]:
        self.changes += 1
        recordset = {"name": f"change{self.changes}-{host}.{zone}", "type": "A", "records": [ADDRESS]}
        return self.clients.send(host, "POST", f"/v2/zones/{self.ids[zone]}/recordsets", recordset)

    def change(self, host: str, zones: tuple[str, ...] = ZONES) -> None:
        """Adds a name to each zone. The host must accept it."""
        for zone in zones:
            code, text = self.post(host, zone)
            require(code == 202, f"{host} refuses a change of {zone}: {code} {text}")
            created = json.loads(text)
            self.unfinished[created["name"]] = f"/v2/zones/{self.ids[zone]}/recordsets/{created['id']}"
            self.resolver.pending[created["name"]] = ADDRESS

    def note_finished(self, hosts: tuple[str, ...] = THREE) -> None:
        """The resolver must find a name from the moment that it is ACTIVE, and these hosts have served it."""
        for name, path in list(self.unfinished.items()):
            is_served = all(ask_host(host, name) == ADDRESS for host in hosts)
            if is_served and self.clients.get(hosts[0], path)["status"] == "ACTIVE":
                del self.unfinished[name]
                self.resolver.names[name] = self.resolver.pending.pop(name)

    def require_finished(self, hosts: tuple[str, ...] = THREE) -> None:
        self.note_finished(hosts)
        require(not self.unfinished, f"not ACTIVE, or not on all of {hosts}: {sorted(self.unfinished)}")

    def require_recovery(self) -> None:
        """Waits until the status is OK. Then every host must take changes, and serve them."""
        await_healthy(self.site)
        guide.await_ok(self.site)
        for host in THREE:
            self.change(host)
        until(self.require_finished)
        self.resolver.judge()


def set_up(site: Site) -> Zones:
    guide.set_up(site, servers.start_database(site))
    return Zones(site)


def set_up_with_private_network(site: Site) -> Zones:
    database = servers.start_database(site)
    site.install(*THREE)
    for host in THREE:
        site.add_private_address(host)
    peers = " ".join(f"--peer {host}.example.org={address}" for host, address in PRIVATE_ADDRESSES.items())
    guide.start_first_host(site, database, options=peers)
    guide.join_other_hosts(site)
    guide.create_first_zone(site)
    return Zones(site)


def require_answers(host: str, wanted: dict[str, str]) -> None:
    for name, result in wanted.items():
        found = ask_host(host, name)
        require(found == result, f"{host} gives {found} for {name}, not {result}")


def no_private_network(site: Site) -> None:
    zones = set_up_with_private_network(site)
    resolver = zones.resolver
    before = dict(resolver.names)

    def require_servfail() -> None:
        require_answers(UNFIT, dict.fromkeys(resolver.names, SERVFAIL))

    def require_yielding() -> None:
        require_servfail()
        resolver.judge(unfit=(UNFIT,))

    with site.cut(UNFIT, "db1"), site.cut(UNFIT, *FIT, addresses=PRIVATE_ADDRESSES), ThreadPoolExecutor() as threads:
        # A change can wait for a lock of the lost host, which must not count against the minute.
        suspended = threads.submit(within, MINUTE, f"{UNFIT} answers SERVFAIL", require_servfail)
        for host in FIT:
            until(lambda host=host: zones.change(host))
        suspended.result()
        until(lambda: zones.require_finished(FIT))
        require_yielding()
        require_no_dns_reported(site, UNFIT)

        # The other hosts still have the newer data when they lose the database too.
        with site.cut("db1", *FIT):
            for host in FIT:
                until(lambda host=host: require_unhealthy(site, host, "database"))
            throughout(SECONDS, require_yielding)

        list(threads.map(lambda host: stop(site, host), FIT))
        within(SECONDS, f"{UNFIT} answers as the last host", lambda: require_answers(UNFIT, before))
        current, resolver.names = resolver.names, before
        resolver.judge(unfit=FIT)
        resolver.names = current
        _, printed = status(site, UNFIT)
        with_age = r"(?m)^DNS on this host: answers(?! no).*\b\d+ ?(s|min)"
        require(re.search(with_age, printed), f"the status lacks the age of the data:\n{printed}")
    for host in FIT:
        start(site, host)
    zones.require_recovery()


def wrong_time(offset: str) -> str:
    """Returns a wrapper that shifts a command's wall clock, and neither its timers nor the times of files."""
    library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
    unchanged = "FAKETIME_DONT_FAKE_MONOTONIC=1 DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1"
    return f"/usr/bin/env LD_PRELOAD={library} FAKETIME={offset} {unchanged}"


def restart_with(site: Site, host: str, wrapper: str) -> None:
    """The unit's variables would reach libfaketime too early: it does not survive the change of the user."""
    site.edit((host,), UNIT, r"(?m)^ExecStart=.*(?=/usr/bin/ordain serve)", f"ExecStart={wrapper} ")
    restart(site, host)


def require_current_signatures(site: Site, host: str) -> None:
    """Transfers show the signatures that no query of the resolver needs."""
    transfers = " ".join(f"{zone} AXFR" for zone in SIGNED)
    records = records_in(site.run(host, f"dig @{ADDRESSES[host]} +noall +answer {transfers}"))
    now = time.strftime("%Y%m%d%H%M%S", time.gmtime())
    signatures = [(name, data.split()) for name, kind, data in records if kind == "RRSIG"]
    require({name for name, _ in signatures} >= set(SIGNED), f"{host} does not transfer every zone with signatures")
    for name, (kind, _, _, _, expiration, inception, *_) in signatures:
        is_valid = inception <= now <= expiration
        require(is_valid, f"at {now}, {host} serves a signature of {name} {kind} for {inception} to {expiration}")


def run_with_wrong_clock(zones: Zones, offset: str) -> None:
    site, wrapper = zones.site, wrong_time(offset)
    writers = itertools.cycle((UNFIT, *FIT))

    def require_valid(unfit: tuple[str, ...] = ()) -> None:
        for host in THREE:
            if host not in unfit:
                require_current_signatures(site, host)
        zones.resolver.judge(unfit=unfit)

    def require_started() -> None:
        require_answers(UNFIT, zones.resolver.names)
        zones.clients.get(UNFIT, "/v2/zones")

    def require_clock_reported(host: str, own_wrapper: str = "") -> None:
        code, printed = status(site, host, own_wrapper)
        require(code != 0 and "clock" in printed, f"{host}: the status exits with {code}:\n{printed}")

    def change_and_judge() -> None:
        # One host at a time, because a change through another host could get the wrong one's signed as well.
        if not zones.unfinished:
            zones.change(next(writers), SIGNED)
        require_valid()
        zones.note_finished()

    print(f"{time.strftime('%T')} the clock of {UNFIT} is off by {offset}")
    restart_with(site, UNFIT, wrapper)
    holds_until(lambda: require_valid((UNFIT,)), require_started)
    throughout(MINUTE, change_and_judge)
    holds_until(require_valid, zones.require_finished)
    # The first change may have taken the whole minute.
    for host in THREE:
        zones.change(host, SIGNED)
    holds_until(require_valid, zones.require_finished)
    require_unhealthy(site, UNFIT, "clock")
    # A command has the clock of its host.
    require_clock_reported(UNFIT, wrapper)
    require_clock_reported(FIT[0])


def wrong_clock(site: Site) -> None:
    zones = set_up(site)
    for offset in ("-30d", "+2h"):
        run_with_wrong_clock(zones, offset)
    restart_with(site, UNFIT, "")
    zones.require_recovery()


def empty_database(site: Site) -> None:
    sql(site, "db1", "DROP DATABASE ordain WITH (FORCE)")
    sql(site, "db1", "CREATE DATABASE ordain OWNER ordain ENCODING 'UTF8' TEMPLATE template0")


def count_tables(site: Site) -> int:
    query = "SELECT count(*) FROM pg_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema')"
    return int(site.run("db1", 'runuser -u postgres -- psql -Atc "$SQL" ordain', SQL=query))


def await_zones_noted(site: Site) -> None:
    for host in THREE:
        folder = tomllib.loads(site.file(host, CONFIG).read_text())["coordinator"]["state_path"]
        note = site.file(host, f"{folder}/database")
        within(SECONDS, f"{host} has noted its database", lambda note=note: require(note.exists(), f"no file {note}"))


def restart_beside_empty_database(zones: Zones) -> None:
    site = zones.site

    def require_untouched() -> None:
        require(count_tables(site) == 0, "a host has migrated the empty database")
        zones.resolver.judge()

    empty_database(site)
    restart(site, UNFIT)
    within(SECONDS_FROM_COPY, f"{UNFIT} answers from its copy", lambda: require_answers(UNFIT, zones.resolver.names))
    throughout(MINUTE, require_untouched)
    require_unhealthy(site, UNFIT, *EMPTY)
    code, printed = status(site, UNFIT)
    is_reported = code == CRITICAL and all(phrase in printed for phrase in EMPTY)
    require(is_reported, f"the status should name the empty database, but exits with {code}:\n{printed}")
    require_untouched()

    site.run(UNFIT, "ordain db migrate")
    require(count_tables(site) > 0, "`ordain db migrate` has made no table")
    throughout(MINUTE, zones.resolver.judge)


def restore_under_running_hosts(zones: Zones, dump: str) -> None:
    site = zones.site

    def processes() -> list[str]:
        return [site.run(host, f"echo {SERVICE_PID}") for host in THREE]

    before = processes()
    empty_database(site)
    restore = f"runuser -u postgres -- pg_restore --exit-on-error --dbname=ordain --no-owner --role=ordain {dump}"
    # A large restore spends a long time between these steps.
    for section in ("pre-data", "data"):
        site.run("db1", f"{restore} --section={section}")
        throughout(SECONDS, zones.resolver.judge)
    site.run("db1", f"{restore} --section=post-data")
    zones.require_recovery()
    require(processes() == before, "a host has restarted")


def accept_empty_database(site: Site) -> None:
    zone = "new.test."
    empty_database(site)
    site.run("ns1", "ordain db accept-empty")
    for host in THREE:
        restart(site, host)
    await_healthy(site)
    require("ns1.ordain.test." not in site.run("ns2", "ordain pool show"), "the pool has lost the cluster's hosts")
    # The tokens were in the database too.
    script = f"""
        ORDAIN_TOKEN=$(ordain token create new --project admin --roles admin)
        export ORDAIN_TOKEN
        ordain zone create {zone}
        ordain record set {zone} www A {ADDRESS} --wait
    """
    site.run("ns2", script)
    until(lambda: require_served(THREE, "A", [f"www.{zone}"], ADDRESS))
    resolver = Resolver(site, [zone])
    resolver.names[f"www.{zone}"] = ADDRESS
    resolver.judge()


def emptied_database(site: Site) -> None:
    zones = set_up(site)
    await_zones_noted(site)
    dump = f"{HOME}/ordain.dump"
    site.run("db1", f"runuser -u postgres -- pg_dump --format=custom --file={dump} ordain")
    restart_beside_empty_database(zones)
    restore_under_running_hosts(zones, dump)
    accept_empty_database(site)


def bad_setting(site: Site) -> None:
    zones = set_up(site)
    config = site.file(UNFIT, CONFIG)
    correct = config.read_text()
    site.edit((UNFIT,), CONFIG, r'"127\.0\.0\.1:9002"', rf'\g<0>, "{UNUSED_ADDRESS}:9002"')
    restart(site, UNFIT)
    until(lambda: site.run(UNFIT, f"grep -F {UNUSED_ADDRESS} /var/log/log; ! grep -qsa . /proc/{SERVICE_PID}/cmdline"), 0.1)
    # The other hosts have not yet missed a heartbeat, and no second attempt may wait for that.
    require_no_dns_reported(site, UNFIT)
    zones.resolver.judge(unfit=(UNFIT,))

    # With these settings the process starts.
    config.write_text(correct)
    site.edit((UNFIT,), CONFIG, rf'"{re.escape(ADDRESSES[UNFIT])}:53"', '"127.0.0.1:53"')
    site.run(UNFIT, "systemctl start ordain")
    require_no_dns_reported(site, UNFIT)
    config.write_text(correct)
    site.edit((UNFIT,), CONFIG, r'(?m)^secret = "', r"\g<0>other")
    restart(site, UNFIT)
    until(lambda: require_unhealthy(site, UNFIT, "raft peers"))
    # While the process is starting, the status reports only that.
    holds_until(
        lambda: require(status(site, UNFIT)[0] != 0, "the status is OK with a wrong Raft secret"),
        lambda: require("raft peers" in status(site, UNFIT)[1], "the status does not name the wrong Raft secret"),
    )
    config.write_text(correct)
    restart(site, UNFIT)
    await_healthy(site)
    guide.await_ok(site)

    stop(site, UNFIT)
    require_no_dns_reported(site, UNFIT)
    zones.resolver.judge(unfit=(UNFIT,))
    start(site, UNFIT)
    zones.require_recovery()


def replace(site: Site, lost: str, successor: str) -> None:
    """Rebuilds a host on a machine with another address."""
    heading, survivors = "Replace a dead disk or host", others(lost)
    command = pages.span(HOSTS, "ordain pool change-address")
    for host in survivors:
        site.run(host, command.replace("OLD", ADDRESSES[lost]).replace("NEW", ADDRESSES[successor]))
    site.install(successor)
    site.follow(survivors[0], HOSTS, heading)
    site.copy(survivors[0], f"{HOME}/cluster.join", successor)
    site.follow(successor, HOSTS, heading, 2)


def boot_replaced_host(zones: Zones, old: str, *, has_pool_files: bool) -> None:
    site, resolver, successor = zones.site, zones.resolver, "ns4"
    members = (*others(old), successor)

    def await_ok() -> None:
        for host in members:
            until(lambda host=host: site.run(host, "ordain status", r"\AOK"))

    def require_addresses() -> None:
        for host, machine in ((old, successor), *((host, host) for host in others(old))):
            require_served(members, "A", [f"{host}.{ZONE}"], ADDRESSES[machine])

    def check() -> None:
        require_addresses()
        require(pool.stored(site, successor) == new_pool, "the removed host has changed the pool")
        resolver.judge()
        code, text = zones.post(old, ZONE)
        require(code in (503, NO_ANSWER), f"the removed host answers a write with {code} {text}")

    site.disconnect(old)
    site.signal(old, "KILL")
    replace(site, old, successor)
    resolver.hosts, resolver.names[f"{old}.{ZONE}"] = members, ADDRESSES[successor]
    until(require_addresses)
    await_ok()
    pool.require_files(site, (old, *members), exist=has_pool_files)
    guide.await_revoked(site, guide.token_of(site, old), members)
    new_pool = pool.stored(site, successor)

    site.connect(old)
    start(site, old)
    holds_until(check, lambda: require_unhealthy(site, old, "was removed from the cluster"))
    throughout(30, check)
    stop(site, old)
    await_ok()
    check()


def removed_member(site: Site) -> None:
    boot_replaced_host(set_up(site), "ns1", has_pool_files=False)


def removed_member_with_files(site: Site) -> None:
    guide.set_up_with_pool_files(site, servers.start_database(site))
    # A server on SQLite does not record that the token `admin` is its host's, so no command can revoke that of ns1.
    boot_replaced_host(Zones(site), "ns2", has_pool_files=True)


# The longest come first.
SCENARIOS = {
    scenario.__name__: scenario
    for scenario in (
        wrong_clock,
        emptied_database,
        no_private_network,
        removed_member_with_files,
        removed_member,
        bad_setting,
    )
}
