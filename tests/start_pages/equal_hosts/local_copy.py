"""The scenarios in which hosts answer from their local copies, because the database is unusable."""

import calendar
import re
import time
from collections.abc import Iterator
from contextlib import contextmanager

from kit import holds_until, require, throughout, until, within

from equal_hosts import guide, servers, split_layout
from equal_hosts.clients import ADDRESS, ZONE
from equal_hosts.resolver import SERVFAIL, SILENCE, ask, ask_host
from equal_hosts.responses import Request, require_responses, send
from equal_hosts.sample_zones import (
    COPY_AGE,
    DOOMED_ZONE,
    LATE_ZONE,
    SCHEDULER,
    SECONDARY_ZONE,
    SampleZones,
    await_copies,
    metric,
)
from equal_hosts.servers import sql
from equal_hosts.service import (
    SECONDS,
    SECONDS_FROM_COPY,
    await_end,
    health,
    kill,
    require_unhealthy,
    start,
    status,
    stop,
)
from equal_hosts.site import ADDRESSES, THREE, Site, others

FOLDER = "/var/lib/ordain/coordinator"
COPY = f"{FOLDER}/zones.db"
DATA = "/var/lib/postgresql/15/main"
WWW = f"www.{ZONE}"
VICTIM = "ns3"
# A host yields to a heartbeat that is three intervals later. Its own can be one interval later than assumed.
HEARTBEAT_LEAD = 40
DRAIN_DELAY = 5
# The default of `graceful_shutdown_timeout`.
SHUTDOWN_TIMEOUT = 30
SECONDARY_EXPIRE = 90


def step(text: str) -> None:
    print(f"{time.strftime('%T')} {text}")


def add_settings(site: Site, host: str, *variables: str) -> None:
    with site.file(host, "/etc/ordain/environment").open("a") as file:
        file.writelines(f"{variable}\n" for variable in variables)


def set_up(site: Site, *variables: str) -> str:
    """Returns the database's URL."""
    database = servers.start_database(site)
    guide.set_up(site, database)
    for host in THREE:
        add_settings(site, host, SCHEDULER, *variables)
        site.run(host, "systemctl restart ordain")
    return database


def require_ok(zones: SampleZones) -> None:
    for host in THREE:
        zones.site.run(host, "curl --silent --fail-with-body http://127.0.0.1:9002/healthcheck")
    zones.site.run(zones.admin, "ordain status", r"\AOK")


def await_ok(zones: SampleZones) -> None:
    until(lambda: require_ok(zones))


def await_outage(site: Site, hosts: tuple[str, ...] = THREE) -> None:
    for host in hosts:
        until(lambda host=host: require_unhealthy(site, host, "database"))


@contextmanager
def without_database(site: Site) -> Iterator[None]:
    """The split layout loses its broker too."""
    has_broker = "mq1" in site.pids
    site.run("db1", "pg_ctlcluster --mode immediate 15 main stop")
    if has_broker:
        site.run("mq1", "rabbitmqctl stop_app")
    yield
    site.run("db1", "pg_ctlcluster 15 main start")
    if has_broker:
        site.run("mq1", "rabbitmqctl start_app")


def require_dns_health(site: Site, host: str, wanted: int) -> None:
    code, text = health(site, host, "/healthcheck/dns")
    require(code == wanted, f"{host}: /healthcheck/dns should give {wanted}, but gives {code} {text}")


def watch_start(site: Site, host: str, name: str, goal: str) -> None:
    """Starts a host, and queries it from the first moment. Until it gives `goal` for the name, it may only fail."""
    start(site, host)
    began = time.monotonic()
    while (found := ask((ADDRESSES[host], 53), name, 0.5)) != goal:
        require(found in (SERVFAIL, SILENCE), f"while it starts, {host} gives {found} for {name}")
        waited = time.monotonic() - began
        require(waited < SECONDS_FROM_COPY, f"{waited:.0f} s after its start, {host} gives {found} for {name}")
        time.sleep(0.02)
    print(f"  {host} gives {goal} {time.monotonic() - began:.1f} s after its start")


def start_from_copy(zones: SampleZones, host: str) -> None:
    watch_start(zones.site, host, WWW, ADDRESS)
    zones.judge(host)
    require_dns_health(zones.site, host, 200)


def restart_without_database(zones: SampleZones) -> None:
    site = zones.site
    with without_database(site):
        step("PostgreSQL has crashed")
        zones.judge(*THREE)
        await_outage(site)
        step("each host restarts")
        for host in THREE:
            stop(site, host)
            start_from_copy(zones, host)
        step("all hosts are killed, and one returns")
        for host in THREE:
            kill(site, host)
        start_from_copy(zones, "ns2")
        zones.resolver.judge(unfit=others("ns2"))
        for host in others("ns2"):
            start_from_copy(zones, host)
    step("PostgreSQL is back")
    holds_until(lambda: zones.compare(*THREE), lambda: require_ok(zones))
    zones.change()


def latest_heartbeat(site: Site) -> float:
    query = "SELECT max(heartbeated_at) FROM service_statuses"
    return int(site.run("db1", 'runuser -u postgres -- psql -Atc "$SQL" ordain', SQL=query)) / 1e6


def change_without_victim(zones: SampleZones) -> str:
    """Deletes a zone, creates one and changes three, while a host is down. Returns a new name."""
    site, resolver, fit = zones.site, zones.resolver, others(VICTIM)
    kill(site, VICTIM)
    last_read = latest_heartbeat(site)
    until(lambda: zones.command(f"zone delete {DOOMED_ZONE}"))
    zones.import_zone(LATE_ZONE)
    del resolver.names[f"www.{DOOMED_ZONE}"]
    resolver.names[f"www.{LATE_ZONE}"] = ADDRESS
    resolver.zones = (*(zone for zone in resolver.zones if zone != DOOMED_ZONE), LATE_ZONE)
    for host in fit:
        until(lambda host=host: require(ask_host(host, f"www.{DOOMED_ZONE}") == "REFUSED", f"{host} has {DOOMED_ZONE}"))
    name = zones.change(fit)
    until(lambda: require(latest_heartbeat(site) > last_read + HEARTBEAT_LEAD, "no new heartbeat"))
    await_copies(site, fit)
    return name


def yield_to_newer_host(zones: SampleZones) -> None:
    site, outdated = zones.site, zones.wanted
    step(f"{VICTIM} misses changes")
    new_name = change_without_victim(zones)

    def require_servfail() -> None:
        for name in (WWW, new_name, f"www.{DOOMED_ZONE}"):
            found = ask_host(VICTIM, name)
            require(found == SERVFAIL, f"{VICTIM} is behind, but gives {found} for {name}")

    def require_yielding() -> None:
        require_servfail()
        zones.require_nothing_wrong(VICTIM)
        require_dns_health(site, VICTIM, 503)

    with without_database(site):
        step(f"after a power cut, ns1 returns, and then {VICTIM}")
        for host in others(VICTIM):
            kill(site, host)
        start_from_copy(zones, "ns1")
        watch_start(site, VICTIM, f"www.{DOOMED_ZONE}", SERVFAIL)
        # A wrong answer could be brief: between the start and the first comparison with the other hosts.
        throughout(8, require_servfail, 0.05)
        require_yielding()
        zones.resolver.judge(unfit=others("ns1"))

        stop(site, "ns1")
        within(SECONDS, f"{VICTIM} answers as the last host", lambda: require_dns_health(site, VICTIM, 200))
        require_responses(VICTIM, outdated)
        start_from_copy(zones, "ns2")
        within(SECONDS, f"{VICTIM} yields again", require_yielding)
        start_from_copy(zones, "ns1")
    step("PostgreSQL is back")
    holds_until(lambda: zones.require_nothing_wrong(VICTIM), lambda: zones.compare(VICTIM))
    await_ok(zones)
    zones.change()

    step(f"{VICTIM} has caught up, and returns alone")
    for host in THREE:
        kill(site, host)
    site.run("db1", "pg_ctlcluster --mode immediate 15 main stop")
    start_from_copy(zones, VICTIM)


def outlive_database(zones: SampleZones, file: str) -> None:
    for host in THREE:
        zones.site.run(host, f"stat --format='%a %U' {file}", "^600 ordain$")
    restart_without_database(zones)
    yield_to_newer_host(zones)


def local_copy(site: Site) -> None:
    set_up(site)
    outlive_database(SampleZones(site), COPY)


def local_copy_split(site: Site) -> None:
    split_layout.set_up(site)
    add_settings(site, split_layout.CONTROL, SCHEDULER)
    site.run(split_layout.CONTROL, "systemctl restart ordain")
    outlive_database(SampleZones(site, split_layout.CONTROL), "/var/lib/ordain/mdns/zones.db")


@contextmanager
def hanging_database(site: Site) -> Iterator[None]:
    """Its port still accepts connections."""
    script = f"""
        server=$(head -1 {DATA}/postmaster.pid)
        kill -$SIGNAL $server
        kill -$SIGNAL $(pgrep --parent $server)
    """
    site.run("db1", script, SIGNAL="STOP")
    yield
    site.run("db1", script, SIGNAL="CONT")


def require_reports(zones: SampleZones, host: str, outage: float) -> None:
    """The age counts from the outage, also after a restart. `outage` is the time at which it began."""
    site = zones.site
    records = [record.split() for response in zones.wanted.values() for record in response.records]
    first = min(record[9] for record in records if record[4] == "RRSIG")
    expiry = calendar.timegm(time.strptime(first, "%Y%m%d%H%M%S"))
    found = metric(site, host, "ordain_signature_expiry_timestamp_seconds")
    require(found == expiry, f"{host} reports that the first signature expires at {found}, not at {expiry}")
    least = time.monotonic() - outage
    age = metric(site, host, COPY_AGE)
    require(least - 2 <= age <= least + SECONDS, f"{least:.0f} s into the outage, the copy of {host} is {age} s old")
    _, printed = status(site, host)
    line = rf"(?m)^DNS on this host: answers(?=.*copy)(?=.*signature).*{time.strftime('%F', time.gmtime(expiry))}"
    require(re.search(line, printed), f"the status lacks the copy or the first expiry:\n{printed}")


def require_distinct_nsids(site: Site) -> None:
    def nsid(host: str) -> str:
        return re.search(r"NSID: .*", site.run(host, f"dig @{ADDRESSES[host]} +nsid {WWW}", "NSID: "))[0]

    found = [nsid(host) for host in THREE]
    require(len(set(found)) == len(THREE), f"the hosts share an NSID: {found}")


def drain(site: Site, host: str, seconds: int = SECONDS) -> None:
    """A balancer must have time to withdraw the host before its answers end."""
    require_dns_health(site, host, 200)
    began = time.monotonic()
    site.signal(host, "TERM")
    within(DRAIN_DELAY / 2, f"{host} reports that it drains", lambda: require_dns_health(site, host, 503))
    answered = 0.0
    while ask_host(host, WWW) == ADDRESS:
        answered = time.monotonic() - began
        require(answered < DRAIN_DELAY + seconds, f"{host} does not stop")
        require(health(site, host, "/healthcheck/dns")[0] != 200, f"/healthcheck/dns passes while {host} drains")
    require(answered > DRAIN_DELAY - 1, f"{host} answered for only {answered:.1f} s of its drain delay")
    await_end(site, host)


def await_secondary_expiry(zones: SampleZones, outage: float) -> None:
    """A restart must not renew the timer."""

    def require_expired() -> None:
        for host in THREE:
            for request in (Request(SECONDARY_ZONE, "SOA"), Request(SECONDARY_ZONE, "AXFR", zones.pool_key)):
                code = send(host, request).code
                require(code in (SERVFAIL, "REFUSED"), f"{host} gives {code} for {request}")

    within(outage + SECONDARY_EXPIRE + 5 - time.monotonic(), "the secondary zone has expired", require_expired)
    kill(zones.site, VICTIM)
    watch_start(zones.site, VICTIM, WWW, ADDRESS)
    require_expired()


def start_beside_read_only_database(zones: SampleZones) -> None:
    site = zones.site
    step("the database is a standby")
    for host in THREE:
        kill(site, host)
    site.run("db1", f"install -o postgres /dev/null {DATA}/standby.signal; pg_ctlcluster 15 main restart")
    sql(site, "db1", "SELECT pg_is_in_recovery()", "^t$")
    for host in THREE:
        start_from_copy(zones, host)
    sql(site, "db1", "SELECT pg_promote()", "^t$")
    await_ok(zones)
    zones.change()


def unusable_database(site: Site) -> None:
    set_up(site, "ORDAIN__MDNS__MAX_MEMORY=64KiB", f"ORDAIN__API__DRAIN_DELAY={DRAIN_DELAY}s")
    zones = SampleZones(site, expire=SECONDARY_EXPIRE)
    require_distinct_nsids(site)
    drain(site, VICTIM)
    site.run(VICTIM, "systemctl start ordain")
    await_ok(zones)
    start_beside_read_only_database(zones)

    step("the database hangs")
    with hanging_database(site):
        outage = time.monotonic()
        await_outage(site)
        zones.judge(*THREE)
        # Tasks that wait for the database can use the whole time, and the name server stops after them.
        drain(site, VICTIM, SHUTDOWN_TIMEOUT)
        start_from_copy(zones, VICTIM)
        for host in ("ns1", VICTIM):
            require_dns_health(site, host, 200)
            require_reports(zones, host, outage)
        require_distinct_nsids(site)
        await_secondary_expiry(zones, outage)
    step("the database continues")
    await_ok(zones)
    zones.change()


# The longest come first.
SCENARIOS = {scenario.__name__: scenario for scenario in (local_copy_split, unusable_database, local_copy)}
