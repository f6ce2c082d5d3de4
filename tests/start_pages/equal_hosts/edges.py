"""The scenario with name servers beyond the three hosts: an edge behind a slow link, and three outside secondaries."""

import re
import statistics
import time
import tomllib
from concurrent.futures import ThreadPoolExecutor

from cluster.example import PASSWORD
from cluster.load import SIGNER_TYPES
from kit import Failure, holds_until, require, throughout, until

from equal_hosts import guide, outside, servers
from equal_hosts.clients import (
    ADDRESS,
    SIGNED_ZONE,
    ZONE,
    Clients,
    Record,
    answers,
    dig,
    records_in,
    require_served,
)
from equal_hosts.delay import SlowLink
from equal_hosts.faults import add_secondary_zones, await_refresh, killed
from equal_hosts.outside import OUTSIDE
from equal_hosts.resolver import NXDOMAIN, Resolver, ask_host
from equal_hosts.servers import SECONDARY_ZONES, Master
from equal_hosts.service import SECONDS, kill
from equal_hosts.site import ADDRESSES, CONFIG, SERVICE_PID, THREE, Site, others

GUIDE = "docs/edges.md"
EDGE, ANYCAST_EDGE = "edge4", "edge5"
EDGE_NAME, ANYCAST_EDGE_NAME = f"ns4.{ZONE}", f"ns5.{ZONE}"
ANYCAST_ADDRESS = "203.0.113.53"
SEVEN = (*THREE, EDGE, *OUTSIDE)
HOST_NAMES = tuple(f"{host}.{ZONE}" for host in THREE)
# The outside secondaries have only its parent, which is not signed.
SUBZONE = f"sub.{ZONE}"
SIGNED_SUBZONE = f"sub.{SIGNED_ZONE}"
SIGNED = (SIGNED_ZONE, SIGNED_SUBZONE)
PRIMARY_ZONES = (ZONE, SUBZONE, *SIGNED)
NEW_ZONE, DOOMED_ZONE = "new.test.", "doomed.test."
ROUND_TRIP = 0.1
CUT_SECONDS = 60
POLL_PAUSE = 0.02


def create_zone(clients: Clients, zone: str) -> None:
    clients.command("ns1", f"zone create {zone} --wait")
    clients.command("ns1", f"record set {zone} www A {ADDRESS} --wait")


def processes(site: Site) -> list[str]:
    return [site.run(host, f"echo {SERVICE_PID}") for host in THREE]


def await_ok_under_writes(site: Site) -> None:
    """Some change is nearly always in flight to the edge, so the name servers' lines may count zones that are behind."""
    for host in THREE:
        until(lambda host=host: site.run(host, "ordain status", r"\AOK[\s\S]*^Name servers\n(.*: no problem.*\n){4}"))


def join_code(site: Site, edge: str, heading: str) -> str:
    """Sets the edge up, and returns the code that it prints."""
    printed = site.follow(edge, GUIDE, heading)
    code = site.file(edge, "/etc/ordain/join-code").read_text().strip()
    require(code in printed, f"{edge} does not print its join code:\n{printed}")
    return code


def add_server(site: Site, host: str, code: str) -> str:
    return site.enter(host, site.text(GUIDE, "Add an edge", 2), code, prints=r"serves all \d+ zones")


def require_delay() -> None:
    def round_trip() -> float:
        start = time.monotonic()
        require(ask_host(EDGE, f"www.{ZONE}") == "REFUSED", "the new edge does not refuse a query")
        return time.monotonic() - start

    shortest = min(round_trip() for _ in range(10))
    print(f"the round trip to the edge takes {shortest * 1000:.0f} ms")
    require(ROUND_TRIP <= shortest < 2 * ROUND_TRIP, f"the round trip should take {ROUND_TRIP} s")


def zones_with_edge() -> set[str]:
    records = {record for host in THREE for record in dig(host, "NS", PRIMARY_ZONES)}
    return {zone for zone, _, server in records if server == EDGE_NAME}


def require_listed_only_if_complete(site: Site) -> None:
    if not zones_with_edge():
        return
    zones = {*PRIMARY_ZONES, DOOMED_ZONE, *SECONDARY_ZONES}
    queries = " ".join(f"{zone} SOA" for zone in zones)
    records = records_in(site.run(EDGE, f"dig @{ADDRESSES[EDGE]} +noall +answer +dnssec {queries}"))
    missing = ({(zone, "SOA") for zone in zones} | {(zone, "RRSIG") for zone in SIGNED}) - {one[:2] for one in records}
    require(not missing, f"the edge is in the NS records, but lacks {sorted(missing)}")


def add_edge(site: Site) -> SlowLink:
    """At first a firewall stops the edge's transfers, so that an early NS record cannot go unseen."""
    firewall = "ipproto tcp dport 53 prohibit"
    site.install(EDGE)
    link = SlowLink(site, EDGE, ROUND_TRIP)
    code = join_code(site, EDGE, "Add an edge")
    require_delay()
    before = processes(site)

    def require_unlisted() -> None:
        require(not zones_with_edge(), "the edge is in the NS records without any zone")

    def require_transfer_tried() -> None:
        if not adding.done():
            site.run(EDGE, f"""grep -q 'zone transfer failed","zone":"{ZONE}"' /var/log/log""")

    site.run(EDGE, f"ip rule add {firewall}")
    with ThreadPoolExecutor(1) as thread:
        adding = thread.submit(add_server, site, "ns2", code)
        holds_until(require_unlisted, require_transfer_tried)
        throughout(SECONDS, require_unlisted)
        if adding.done():
            raise Failure(f"add-server has returned before any transfer:\n{adding.result()}")
        site.run(EDGE, f"ip rule delete {firewall}")
        start = time.monotonic()
        while not adding.done():
            require_listed_only_if_complete(site)
        adding.result()
    print(f"add-server returns {time.monotonic() - start:.0f} s after the firewall opens")
    require_listed_only_if_complete(site)
    await_name_servers((*THREE, EDGE), EDGE_NAME)
    require(processes(site) == before, "a host has restarted")
    await_ok_under_writes(site)
    site.follow("ns3", GUIDE, "Check the edge", prints=rf"\AOK[\s\S]*^{EDGE_NAME}$")
    return link


def await_name_servers(hosts: tuple[str, ...], *edges: str, extra: tuple[str, ...] = ()) -> None:
    """Waits until these servers list exactly the three hosts and these edges, and in the parent also `extra`."""
    until(lambda: require_served(hosts, "NS", [ZONE], *HOST_NAMES, *edges, *extra))
    until(lambda: require_served(hosts, "NS", PRIMARY_ZONES[1:], *HOST_NAMES, *edges))


def require_no_secrets(site: Site) -> None:
    settings = tomllib.loads(site.file("ns1", CONFIG).read_text())
    require(PASSWORD in settings["database"]["url"], "the hosts have another password")
    keys = [key.partition(":")[2] for key in settings["secrets"]["keys"]]
    for secret in (PASSWORD, settings["coordinator"]["raft"]["secret"], *keys):
        # Only the exit code 1 means that all files were read, and none has the text.
        site.run(EDGE, 'grep -rlFe "$SECRET" /etc/ordain /var/lib/ordain || echo "$?"', r"\A1$", SECRET=secret)


def time_until_served(clients: Clients, host: str) -> tuple[str, float]:
    """Returns a new name, and the time from the start of its request until the edge serves it to a client nearby."""
    start = time.monotonic()
    created = clients.write(host)
    require(created, f"{host} refuses a write")
    name = created["name"]

    def check() -> None:
        require(ask_host(EDGE, name) == ADDRESS, f"the edge does not serve {name}")

    clients.site.in_network_of(EDGE, lambda: until(check, POLL_PAUSE))
    return name, time.monotonic() - start


def require_following(clients: Clients, writers: tuple[str, ...], situation: str) -> None:
    times = dict(time_until_served(clients, host) for host in writers)
    median, longest = statistics.median(times.values()), max(times.values())
    print(f"{situation}, the edge serves {len(times)} changes after {median:.2f} s (median) and {longest:.2f} s (maximum)")
    names = [name for name in clients.acknowledged if name.endswith(ZONE)]
    until(lambda: require_served(OUTSIDE, "A", names, ADDRESS))


def kill_each_host(clients: Clients, master: Master) -> None:
    site = clients.site
    for host in THREE:
        with clients.without(host), killed(site, host):
            require_following(clients, others(host) * 5, f"without {host}")
            clients.time_until_active(others(host)[0], others(host))
            master.change()
            await_refresh(master, (EDGE,))
        await_ok_under_writes(site)


def cut_edge_off(clients: Clients, link: SlowLink) -> None:
    site = clients.site
    clients.command("ns1", f"record set {ZONE} doomed A {ADDRESS} --wait")
    until(lambda: require_served(SEVEN, "A", [f"doomed.{ZONE}"], ADDRESS))
    named = rf"\A.*({re.escape(ADDRESSES[EDGE])}|{re.escape(EDGE_NAME.rstrip('.'))})\b"
    times = []

    def require_working() -> None:
        times.append(clients.time_until_active(THREE[len(times) % 3], THREE))
        require(site.in_network_of(EDGE, lambda: answers(EDGE)), "the edge does not answer in its own network")

    def require_caught_up() -> None:
        require_served([EDGE], "A", [f"www.{NEW_ZONE}", *missed], ADDRESS)
        require(ask_host(EDGE, f"doomed.{ZONE}") == NXDOMAIN, "the edge still has a deleted record")
        require(ask_host(EDGE, f"www.{DOOMED_ZONE}") == "REFUSED", "the edge still has a deleted zone")

    clients.excuse(EDGE)
    with link.cut():
        start = time.monotonic()
        create_zone(clients, NEW_ZONE)
        clients.command("ns2", f"zone delete {DOOMED_ZONE} --yes --wait")
        clients.command("ns3", f"record delete {ZONE} doomed A")
        until(lambda: require_served(THREE, "A", [f"doomed.{ZONE}"]))
        print(f"without the edge, a zone is created and another deleted after {time.monotonic() - start:.0f} s")
        require_working()
        throughout(start + CUT_SECONDS - time.monotonic(), require_working)
        print(f"without the edge, a change is ACTIVE after at most {max(times):.1f} s")
        for host in THREE:
            holds_until(require_working, lambda host=host: site.run(host, "! ordain status", named))
        print(f"status names the edge after at most {time.monotonic() - start:.0f} s")
        missed = list(clients.acknowledged)
    start = time.monotonic()
    clients.expect_answers(EDGE)
    until(lambda: site.in_network_of(EDGE, require_caught_up))
    print(f"the edge has caught up {time.monotonic() - start:.0f} s after its return")
    await_ok_under_writes(site)


def transfer(site: Site, server: str, zone: str) -> set[Record]:
    return records_in(site.run(server, f"dig @{ADDRESSES[server]} +noall +answer {zone} AXFR"))


def compare(clients: Clients) -> None:
    """Waits until each server has exactly the API's records, for each zone that it should have."""
    site = clients.site
    clients.paths = {zone["name"]: f"/v2/zones/{zone['id']}" for zone in clients.get("ns1", "/v2/zones?limit=1000")["zones"]}
    clients.compare()

    def check(server: str, zone: str) -> None:
        stored, served = (
            {record for record in records if record[1] not in SIGNER_TYPES}
            for records in (clients.stored("ns1", zone), transfer(site, server, zone))
        )
        require(served == stored, f"{zone} on {server} and in the API differ in {sorted(served ^ stored)[:10]}")

    for server in SEVEN:
        for zone in (ZONE,) if server in OUTSIDE else (*PRIMARY_ZONES, NEW_ZONE):
            until(lambda server=server, zone=zone: check(server, zone))
    for zone in SIGNED:
        site.run(EDGE, f"dig @{ADDRESSES[EDGE]} {zone} AXFR | dnssec-verify -z -o {zone} /dev/stdin")


def require_subzone_resolved(site: Site) -> None:
    """Unbound knows one server, and only as that of the parent."""
    resolver = Resolver(site, [ZONE])
    resolver.names = {f"www.{zone}": ADDRESS for zone in (ZONE, SUBZONE)}
    for server in SEVEN:
        resolver.require_resolved((server,))


def outlive_all_hosts(site: Site) -> None:
    resolver = Resolver(site, (*PRIMARY_ZONES, NEW_ZONE), SIGNED)
    resolver.names = {f"www.{zone}": ADDRESS for zone in (SUBZONE, SIGNED_SUBZONE, NEW_ZONE)}
    for host in THREE:
        kill(site, host)
    throughout(SECONDS, lambda: resolver.require_resolved((EDGE,)))
    site.run(EDGE, "systemctl restart ordain")
    resolver.require_resolved((EDGE,))
    with ThreadPoolExecutor() as threads:
        list(threads.map(lambda host: site.run(host, "systemctl start ordain"), THREE))
    guide.await_ok(site, edges=1)


def add_anycast_edge(site: Site) -> None:
    heading = "Use an anycast address"
    site.install(ANYCAST_EDGE)
    site.run(ANYCAST_EDGE, f"ip address add {ANYCAST_ADDRESS} dev lo")
    add_server(site, "ns3", join_code(site, ANYCAST_EDGE, heading))
    site.follow(ANYCAST_EDGE, GUIDE, heading, 2)
    for host in THREE:
        site.run(host, f"ip route add {ANYCAST_ADDRESS} via {ADDRESSES[ANYCAST_EDGE]} dev eth0 onlink")
        site.run(host, f"dig @{ANYCAST_ADDRESS} www.{SUBZONE} +short", f"^{ADDRESS}$")
    until(lambda: require_served(SEVEN, "A", [ANYCAST_EDGE_NAME], ADDRESSES[ANYCAST_EDGE], ANYCAST_ADDRESS))
    guide.await_ok(site, edges=2)


def remove_edge(site: Site) -> None:
    def require_transfers(edge: str, result: str) -> None:
        for host in THREE:
            site.run(edge, f"dig @{ADDRESSES[host]} +comments {SUBZONE} AXFR", f"status: {result}")

    require_transfers(EDGE, "NOERROR")
    before = processes(site)
    site.follow("ns1", GUIDE, "Remove an edge")
    await_name_servers((*THREE, ANYCAST_EDGE), ANYCAST_EDGE_NAME, extra=outside.NAMES)
    until(lambda: require_served(OUTSIDE, "NS", [ZONE], *HOST_NAMES, ANYCAST_EDGE_NAME, *outside.NAMES))
    for server in OUTSIDE:
        until(lambda server=server: require_delegation(site, server, *HOST_NAMES, ANYCAST_EDGE_NAME))
    until(lambda: require_transfers(EDGE, "REFUSED"))
    require_transfers(ANYCAST_EDGE, "NOERROR")
    require(processes(site) == before, "a host has restarted")
    site.run(EDGE, "systemctl stop ordain")
    guide.await_ok(site, edges=1)


def require_delegation(site: Site, server: str, *names: str) -> None:
    found = {data for name, kind, data in transfer(site, server, ZONE) if (name, kind) == (SUBZONE, "NS")}
    require(found == set(names), f"{server} delegates {SUBZONE} to {sorted(found)}")


def edges(site: Site) -> None:
    guide.set_up(site, servers.start_database(site))
    clients = Clients(site)
    for zone in (SUBZONE, SIGNED_SUBZONE, DOOMED_ZONE):
        create_zone(clients, zone)
    clients.command("ns1", f"zone dnssec enable {SIGNED_SUBZONE} --wait")
    master = add_secondary_zones(clients)
    with clients.running():
        link = add_edge(site)
    # Without writes, because `--wait` of a zone command needs a zone that becomes ACTIVE.
    outside.add_all(clients)
    with clients.running(also_queried=(EDGE, *OUTSIDE)):
        require_following(clients, THREE * 10, "with all hosts")
        kill_each_host(clients, master)
        cut_edge_off(clients, link)
    compare(clients)
    guide.await_ok(site, edges=1)
    require_subzone_resolved(site)
    require_no_secrets(site)
    outlive_all_hosts(site)
    add_anycast_edge(site)
    remove_edge(site)


SCENARIOS = {"edges": edges}
