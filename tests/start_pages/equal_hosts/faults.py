"""The scenarios in which a host or the database fails. The configuration stays as `ordain init` wrote it."""

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial

from kit import require, until
from pages import HOSTS

from equal_hosts import guide, servers
from equal_hosts.clients import Clients, require_served
from equal_hosts.servers import SECONDARY_ZONES, Master, sql
from equal_hosts.site import ADDRESSES, HOME, THREE, Site, others

Fault = Callable[[Site, str], AbstractContextManager[None]]


@contextmanager
def killed(site: Site, host: str) -> Iterator[None]:
    site.signal(host, "KILL")
    yield
    site.run(host, "systemctl start ordain")


@contextmanager
def frozen(site: Site, host: str) -> Iterator[None]:
    site.signal(host, "STOP")
    yield
    site.signal(host, "CONT")


@contextmanager
def cut_off(site: Site, host: str) -> Iterator[None]:
    site.disconnect(host)
    yield
    site.connect(host)


def await_servfail(site: Site, host: str) -> None:
    """A host that finds a name server with much newer data sends resolvers there."""
    until(lambda: site.run(others(host)[0], f"dig @{ADDRESSES[host]} www.example.org", "status: SERVFAIL"))


@contextmanager
def cut_from_database(site: Site, host: str) -> Iterator[None]:
    with site.cut(host, "db1"):
        yield
        await_servfail(site, host)


@contextmanager
def rebuilt(site: Site, host: str) -> Iterator[None]:
    token = guide.token_of(site, host)
    site.destroy(host)
    yield
    survivor = others(host)[0]
    site.install(host)
    site.run(survivor, f"rm -f {HOME}/cluster.join")
    site.follow(survivor, HOSTS, "Replace a dead disk or host")
    site.copy(survivor, f"{HOME}/cluster.join", host)
    site.follow(host, HOSTS, "Replace a dead disk or host", 2)
    guide.await_revoked(site, token)


FAULTS = (rebuilt, cut_off, cut_from_database, frozen, killed)


def add_secondary_zones(clients: Clients) -> Master:
    master = Master(clients.site)
    for zone in SECONDARY_ZONES:
        body = {"name": zone, "type": "SECONDARY", "masters": [ADDRESSES["master"]]}
        status, text = clients.send("ns1", "POST", "/v2/zones", body)
        require(status == 202, f"creating {zone}: {status} {text}")
    await_refresh(master, THREE)
    return master


def await_refresh(master: Master, hosts: tuple[str, ...]) -> None:
    until(lambda: require_served(hosts, "TXT", SECONDARY_ZONES, f'"{master.serial}"'))


def await_first_problem(site: Site, host: str, text: str) -> None:
    def check() -> None:
        printed = site.run(host, "! ordain status")
        require(text in printed.splitlines()[0], f"{host} reports:\n{printed}")
        (site.logs / host / "problem").write_text(printed)

    until(check)


def survive(clients: Clients, master: Master, fault: Fault, host: str) -> None:
    site, survivors = clients.site, others(host)
    clients.await_writes(*THREE)
    print(f"{time.strftime('%T')} {host} is {fault.__name__.replace('_', ' ')}")
    with clients.without(host), fault(site, host):
        start = time.monotonic()
        first = clients.time_until_active(survivors[0], survivors)
        # Any refresh that the host had begun is over by now.
        master.change()
        await_refresh(master, survivors)
        print(f"  every secondary zone is refreshed after {time.monotonic() - start:.0f} s")
        name = f"{host}.example.org"
        for survivor in survivors:
            await_first_problem(site, survivor, name if fault is cut_from_database else f"the host {name} is lost")
            clients.require_health(survivor, 200)
        print(f"  status names the host after at most {time.monotonic() - start:.0f} s")
        with clients.taking_every_write(*survivors):
            later = max(clients.time_until_active(survivor, survivors) for survivor in survivors)
            print(f"  the first change is ACTIVE after {first:.1f} s, and later ones after {later:.1f} s")
            clients.command(survivors[0], f"zone create without-{host}-{master.serial}.test --wait")
        if fault in (cut_off, cut_from_database):
            until(lambda: clients.require_health(host, 503))
        start = time.monotonic()
    guide.await_ok(site)
    print(f"  status is OK {time.monotonic() - start:.0f} s after the repair began")
    await_refresh(master, THREE)
    names = [f"{other}.example.org." for other in THREE]
    until(lambda: require_served(THREE, "NS", [f"without-{host}-{master.serial}.test."], *names))


def survive_all(site: Site, steps: list[tuple[Fault, str]], *, may_refuse: bool) -> None:
    clients = Clients(site)
    master = add_secondary_zones(clients)
    with clients.running(may_refuse=may_refuse):
        for fault, host in steps:
            survive(clients, master, fault, host)
    clients.compare()
    guide.check(site)


def each_host_in_turn(fault: Fault, site: Site) -> None:
    guide.set_up(site, servers.start_database(site))
    # A host that falls silent inside a transaction keeps its locks, until PostgreSQL ends the session.
    survive_all(site, [(fault, host) for host in THREE], may_refuse=fault is not killed)


def broker(site: Site) -> None:
    """The set-up with RabbitMQ, and each fault once."""
    guide.set_up(site, servers.start_database(site), servers.start_broker(site))
    servers.await_broker_clients(site, THREE)
    guide.create_zone_through_each_host(site)
    survive_all(site, list(zip(FAULTS, THREE * 2, strict=False)), may_refuse=True)


@contextmanager
def promotion_unseen_by_ns3(site: Site) -> Iterator[None]:
    """Promotes db2, while ns3 reaches only db1. At the end, db1 is gone and ns3 reaches db2."""
    with site.cut("db2", "ns3"), site.cut("db1", "db2", "ns1", "ns2"):
        sql(site, "db2", "SELECT pg_promote()", "^t$")
        yield
        site.destroy("db1")


def fail_over(site: Site) -> None:
    """With synchronous replication, no write is lost although the writes never pause."""
    guide.set_up(site, servers.start_database_with_standby(site))
    clients = Clients(site)
    master = add_secondary_zones(clients)
    with clients.running(may_refuse=True):
        clients.await_writes(*THREE, count=10)
        with clients.without("ns3"), promotion_unseen_by_ns3(site):
            start, accepted = time.monotonic(), clients.accepted["ns3"]
            clients.await_writes(*others("ns3"), count=1)
            print(f"writes continue {time.monotonic() - start:.1f} s after the promotion")
            master.change()
            await_refresh(master, others("ns3"))
            with clients.taking_every_write(*others("ns3")):
                clients.await_refusals("ns3", 3)
                await_servfail(site, "ns3")
            require(clients.accepted["ns3"] == accepted, "ns3 took a write on the former primary")
        clients.await_writes(*THREE)
    clients.compare()
    guide.give_up_standby(site)
    guide.check(site)


def await_former_primary_noticed(site: Site) -> None:
    until(lambda: site.run("ns3", "curl --silent http://127.0.0.1:9002/healthcheck", "a former primary"), 0.2)


def former_primary(site: Site) -> None:
    """With asynchronous replication, the former primary can commit, so only Ordain can refuse the writes.

    Such a fail-over loses what is written during it. The writes therefore pause until ns3 has noticed.
    """
    guide.set_up(site, servers.start_database_with_standby(site))
    servers.set_replication(site, "async")
    site.run("ns1", "! ordain doctor", "a fail-over can lose acknowledged changes")
    clients = Clients(site)
    master = add_secondary_zones(clients)
    with clients.running():
        clients.await_writes(*THREE)
    clients.compare()
    position = sql(site, "db1", "SELECT pg_current_wal_lsn()")
    until(lambda: sql(site, "db2", f"SELECT pg_last_wal_replay_lsn() >= '{position}'", "^t$"))
    clients.excuse("ns3")
    with promotion_unseen_by_ns3(site):
        start, accepted = time.monotonic(), clients.accepted["ns3"]
        await_former_primary_noticed(site)
        print(f"ns3 notices {time.monotonic() - start:.1f} s after the promotion")
        with clients.running(may_refuse=True):
            clients.await_writes(*others("ns3"))
            master.change()
            await_refresh(master, others("ns3"))
            with clients.taking_every_write(*others("ns3")):
                clients.await_refusals("ns3", 10)
                await_servfail(site, "ns3")
            require(clients.accepted["ns3"] == accepted, "ns3 took a write on the former primary")
            # The start may wait for the right database.
            site.run("ns3", "systemctl stop ordain; setsid --fork systemctl start ordain &>/dev/null")
            await_former_primary_noticed(site)
            clients.await_refusals("ns3", 10)
            await_servfail(site, "ns3")
        require(clients.accepted["ns3"] == accepted, "after a restart, ns3 took a write on the former primary")
    with clients.running():
        clients.expect("ns3")
    clients.compare()
    guide.give_up_standby(site)
    guide.check(site)


def no_database(site: Site) -> None:
    """What the guide says about the loss of the only PostgreSQL server."""
    guide.set_up(site, servers.start_database(site))
    clients = Clients(site)
    with clients.running(may_refuse=True):
        clients.await_writes(*THREE)
        site.run("db1", "pg_ctlcluster --mode immediate 15 main stop")
        for host in THREE:
            until(lambda host=host: clients.require_health(host, 503))
        clients.excuse("ns3")
        site.run("ns3", "systemctl stop ordain; setsid --fork systemctl start ordain &>/dev/null")
        clients.expect_answers("ns3")
        until(lambda: clients.require_health("ns3", 503))
        # After a minute, a host that alone lacked the database would have stopped answering.
        end = time.monotonic() + 60
        while time.monotonic() < end:
            clients.await_refusals("ns1", 1)
        site.run("db1", "pg_ctlcluster 15 main start")
        guide.await_ok(site)
        with clients.taking_every_write(*THREE):
            guide.check(site)
    clients.compare()


# The longest come first.
SCENARIOS = {
    "broker": broker,
    **{fault.__name__: partial(each_host_in_turn, fault) for fault in FAULTS},
    **{scenario.__name__: scenario for scenario in (fail_over, former_primary, no_database)},
}
