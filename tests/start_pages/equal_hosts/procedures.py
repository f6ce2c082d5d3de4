"""The scenarios in which an operator sets a cluster up or changes it. Hosts in service must take every write."""

import time

import pages
from cluster.example import PASSWORD
from kit import require, until
from pages import CLUSTER, HOSTS

from equal_hosts import guide, pool, servers
from equal_hosts.clients import ADDRESS, SIGNED_ZONE, ZONE, Clients, dig, require_served
from equal_hosts.faults import add_secondary_zones, await_refresh
from equal_hosts.site import CONFIG, FIVE, HOME, SERVICE_PID, THREE, Site

THRESHOLD_WAIT = 3
# A section of the configuration, up to the next one.
TRANSPORT_SECTIONS = r"(?m)(^\[transport.*\n(?:(?!\[).*\n)*)+"


def in_turn(clients: Clients, hosts: tuple[str, ...], heading: str, number: int) -> None:
    for host in hosts:
        with clients.without(host):
            clients.site.follow(host, HOSTS, heading, number)


def set_up(site: Site) -> None:
    database = servers.start_database(site)
    guide.set_up(site, database)
    guide.create_zone_through_each_host(site)

    def state() -> list[str]:
        return [site.run(host, f"sha256sum /etc/ordain/*; echo {SERVICE_PID}") for host in THREE]

    before = state()
    guide.start_first_host(site, database)
    guide.join_other_hosts(site)
    require(state() == before, "repeating the commands has changed a file, or restarted a host")
    guide.check(site)
    clients = Clients(site)
    slowest = max(clients.time_until_active(host, THREE, one_may_lag_after=THRESHOLD_WAIT) for host in THREE)
    print(f"with all hosts, a change is ACTIVE after {slowest:.1f} s")


def open_api(site: Site) -> None:
    """A client on another machine uses one token with every host."""
    options = pages.span(CLUSTER, "--api ").replace("FILE", "/etc/ssl/host.pem", 1).replace("FILE", "/etc/ssl/host.key")
    guide.set_up(site, servers.start_database(site), options=options)
    token = guide.token_of(site, "ns3")
    site.install("ns4")
    for host in THREE:
        url = f"https://{host}.example:9001"
        site.run("ns4", f"curl --fail {url}{pages.span(CLUSTER, '/healthcheck')}")
        site.run("ns4", f"ordain zone create {host}.test --wait --url {url}", ORDAIN_TOKEN=token)


def grow(clients: Clients) -> None:
    site, heading = clients.site, "Add a fourth or fifth host"
    site.install(*FIVE[3:])
    site.follow("ns1", HOSTS, heading)
    for host in FIVE[3:]:
        site.copy("ns1", f"{HOME}/cluster.join", host)
        site.follow(host, HOSTS, heading, 2)
        clients.expect(host)
    in_turn(clients, FIVE, heading, 3)
    guide.await_name_servers(FIVE)
    guide.check(site, FIVE)


def lose_two_of_five(clients: Clients) -> None:
    site, lost, survivors = clients.site, FIVE[:2], FIVE[2:]
    with clients.without(lost[0]), clients.without(lost[1]):
        for host in lost:
            site.signal(host, "KILL")
        print(f"without two of five hosts, a change is ACTIVE after {clients.time_until_active('ns5', survivors):.1f} s")
        for host in lost:
            site.run(host, "systemctl start ordain")
    guide.await_ok(site, FIVE)


def shrink(clients: Clients) -> None:
    site, heading = clients.site, "Return to three hosts"
    in_turn(clients, FIVE, heading, 1)
    guide.await_name_servers(THREE)
    for host in FIVE[3:]:
        guide.await_revoked(site, guide.token_of(site, host))
    # Resolvers still ask the leaving hosts, so those must stay current.
    names = list(clients.acknowledged)
    until(lambda: require_served(FIVE, "A", names, ADDRESS))
    for host in FIVE[3:]:
        clients.excuse(host)
        site.follow(host, HOSTS, heading, 2, NAME=f"{host}.example.org")
    site.follow("ns1", HOSTS, heading, 3)
    guide.check(site)


def five_and_back(site: Site) -> None:
    guide.set_up(site, servers.start_database(site))
    clients = Clients(site)
    clients.excuse(*FIVE[3:])
    with clients.running(FIVE):
        grow(clients)
        lose_two_of_five(clients)
    clients.compare(FIVE)
    with clients.running(FIVE):
        shrink(clients)
    clients.compare()


def transport(site: Site) -> None:
    heading = "Change the transport"
    guide.set_up(site, servers.start_database(site))
    servers.start_broker(site)
    clients = Clients(site)
    with_broker = site.text(HOSTS, heading).replace("PASSWORD", PASSWORD)
    without_broker = f"[transport]\n{pages.span(HOSTS, 'kind = ')}\n"
    with clients.running():
        for section, connected in ((with_broker, THREE), (without_broker, ())):
            for host in THREE:
                site.edit((host,), CONFIG, TRANSPORT_SECTIONS, section)
                in_turn(clients, (host,), heading, 2)
                for writer in THREE:
                    clients.time_until_active(writer, THREE, one_may_lag_after=THRESHOLD_WAIT)
            servers.await_broker_clients(site, connected)
            guide.check(site)
        site.destroy("mq1")
        clients.await_writes(*THREE)
    clients.compare()


def two_of_three_lost(site: Site) -> None:
    guide.set_up(site, servers.start_database(site))
    survivor, *lost = THREE
    heading = "Replace a dead disk or host"
    for host in lost:
        site.destroy(host)
    site.follow(survivor, HOSTS, heading)
    for host in lost:
        site.install(host)
        site.copy(survivor, f"{HOME}/cluster.join", host)
        site.enter(host, f"! {site.text(HOSTS, heading, 2).strip()} 2>&1", prints="does not vote")
        require_served([host], "NS", [ZONE], *(f"{name}.{ZONE}" for name in THREE))
    site.follow(survivor, "docs/reference/cluster.md", "Replace two of three hosts")
    site.run(survivor, "test -s /var/lib/ordain/coordinator/ledger.db")
    guide.await_ok(site)
    guide.check(site)


def from_sqlite(site: Site) -> None:
    heading = guide.FROM_SQLITE
    database = servers.start_database(site)
    guide.start_on_sqlite(site)
    timers = "find /etc/systemd/system -name ordain-db-backup.timer"
    site.run("ns1", timers, "timer")
    clients = Clients(site)
    keys = dig("ns1", "DNSKEY", [SIGNED_ZONE])
    require(keys, "the zone is not signed")
    clients.excuse(*THREE[1:])
    with clients.running():
        clients.await_writes("ns1", count=10)
        with clients.without("ns1"):
            start = time.monotonic()
            for number in (1, 2):
                site.follow("ns1", HOSTS, heading, number, ORDAIN_COPY_TO=database)
            print(f"the server was down for {time.monotonic() - start:.1f} s")
        require_served(["ns1"], "NS", [ZONE], f"ns1.{ZONE}")
        guide.join_other_hosts(site)
        for host in THREE[1:]:
            clients.expect(host)
        in_turn(clients, THREE, heading, 3)
        guide.await_name_servers(THREE)
        guide.check(site)
    clients.compare()
    require_served(THREE, "DNSKEY", [SIGNED_ZONE], *(key for _, _, key in keys))
    for host in THREE:
        site.run(host, timers, "timer")
    pool.change_in_files(site)
    site.follow("ns1", HOSTS, heading, 4, prints="The database alone keeps the pools")
    guide.check(site)


def upgrade(site: Site) -> None:
    checksum = f"cksum </proc/{SERVICE_PID}/exe"
    guide.set_up(site, servers.start_database(site), release="previous")
    clients = Clients(site)
    master = add_secondary_zones(clients)

    def files() -> list[str]:
        return [site.run(host, "sha256sum /etc/ordain/*") for host in THREE]

    before = files(), pool.stored(site, "ns1")
    for host in THREE:
        guide.check_with_new_release(site, host)
    with clients.running():
        for host in THREE:
            previous = site.run(host, checksum)
            with clients.without(host):
                guide.upgrade_host(site, host)
            require(site.run(host, checksum) != previous, f"{host} still runs the previous release")
            guide.await_upgraded(site, host)
            for writer in THREE:
                clients.time_until_active(writer, THREE, one_may_lag_after=0)
            master.change()
            await_refresh(master, THREE)
    clients.compare()
    guide.check(site)
    require((files(), pool.stored(site, "ns1")) == before, "the upgrade has changed a file, or the pool")


def pool_to_database(site: Site) -> None:
    guide.set_up_with_pool_files(site, servers.start_database(site))
    servers.Master(site)
    pool.switch_to_database(site)
    guide.check(site)


SCENARIOS = {
    scenario.__name__: scenario
    for scenario in (five_and_back, transport, upgrade, from_sqlite, pool_to_database, set_up, open_api, two_of_three_lost)
}
