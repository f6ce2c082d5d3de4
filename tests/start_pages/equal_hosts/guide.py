"""The steps of "Run a cluster" that the scenarios share."""

import re

import pages
from kit import require, until
from pages import CLUSTER, FIRST_SERVER, HOSTS

from equal_hosts.clients import ADDRESS, ZONE, require_served
from equal_hosts.site import ADDRESSES, CONFIG, THREE, Site

UPGRADE, UPGRADE_HEADING = "docs/rolling-upgrade.md", "Upgrade equal hosts"
FROM_SQLITE = "Turn a server on SQLite into a cluster"


def with_options(command: str, options: str) -> str:
    require(len(re.split(r"(?<!\\)\n|[;&|]", command.strip())) == 1, f"more than one command: {command}")
    return f"{command.strip()} {options}"


def start_first_host(site: Site, database: str, broker: str = "", options: str = "") -> None:
    if broker:
        options += " " + pages.span(CLUSTER, "--broker")
    site.enter("ns1", with_options(site.text(CLUSTER, "Start the first host"), options), database, broker)


def join_other_hosts(site: Site, options: str = "") -> None:
    for host in THREE[1:]:
        site.copy("ns1", pages.span(CLUSTER, "/etc/ordain/cluster.join"), host)
        site.enter(host, with_options(site.text(CLUSTER, "Join the other hosts"), options))


def create_first_zone(site: Site) -> None:
    site.follow("ns2", CLUSTER, "Create the first zone", prints=f"^{ADDRESS}$")
    await_name_servers(THREE)


def set_up(site: Site, database: str, broker: str = "", options: str = "", release: str = "current") -> None:
    """Takes one command on each host and one copied file, and edits nothing."""
    site.install(*THREE, release=release)
    start_first_host(site, database, broker, options)
    join_other_hosts(site, options)
    create_first_zone(site)
    check(site)


def start_on_sqlite(site: Site) -> None:
    """Installs all three hosts, and starts the first as a single server with one zone."""
    site.install(*THREE)
    site.enter("ns1", site.text(FIRST_SERVER, "Start the first server").replace("192.0.2.53", ADDRESSES["ns1"]))
    site.enter("ns1", site.text(CLUSTER, "Create the first zone").replace(ADDRESSES["ns3"], ADDRESSES["ns1"]))


def set_up_with_pool_files(site: Site, database: str) -> None:
    """A cluster that began on SQLite has a pool file on each host."""
    start_on_sqlite(site)
    for number in (1, 2):
        site.follow("ns1", HOSTS, FROM_SQLITE, number, ORDAIN_COPY_TO=database)
    join_other_hosts(site)
    for host in THREE:
        site.follow(host, HOSTS, FROM_SQLITE, 3)
    await_name_servers(THREE)
    check(site)


def check_with_new_release(site: Site, host: str) -> None:
    """The first step of the upgrade notes. The files that `ordain init` wrote must need no further line."""
    site.download(host, "current")
    script = f"""
        cd
        dpkg-deb --extract ordain_*.deb ordain-new
        ordain-new/usr/bin/ordain config check --config {CONFIG}
        rm -r ordain-new ordain_*.deb
    """
    site.run(host, script, "is valid")


def upgrade_host(site: Site, host: str) -> None:
    site.download(host, "current")
    site.follow(host, UPGRADE, UPGRADE_HEADING)


def await_upgraded(site: Site, host: str) -> None:
    until(lambda: site.follow(host, UPGRADE, UPGRADE_HEADING, 2, prints=r"\AOK"))


def await_ok(site: Site, hosts: tuple[str, ...] = THREE, edges: int = 0) -> None:
    """Waits until exactly these hosts vote, and `ordain status` is OK on each."""

    def check_voters() -> None:
        status = site.run(hosts[0], "ordain cluster status")
        members = re.findall(r"(?m)^.*?(ns\d)\.example\.org.*:9005 +(leader|voter|learner)\b", status)
        require(sorted(host for host, _ in members) == list(hosts), status)
        require(sorted(role for _, role in members) == ["leader"] + ["voter"] * (len(hosts) - 1), status)

    until(check_voters)
    # A name server's problem changes the first line only once it is a minute old.
    name_servers = rf"^Name servers\n(.*: no problem\n){{{len(hosts) + edges}}}(.*an outside secondary.*\n)*\S"
    until(lambda: site.run(hosts[0], "ordain status", name_servers))
    for host in hosts:
        until(lambda host=host: site.run(host, "ordain status", r"\AOK"))


def check(site: Site, hosts: tuple[str, ...] = THREE) -> None:
    """Requires that `status`, `doctor` and the client work on each host, without options or variables."""
    await_ok(site, hosts)
    for host in hosts:
        printed = site.follow(host, CLUSTER, "Check the cluster", prints=r"\AOK")
        (site.logs / host / "check").write_text(printed)
        site.run(host, "ordain zone list --token-file /etc/ordain/admin.token")


def give_up_standby(site: Site) -> None:
    """After a promotion, `ordain status` misses the standby until its advice is followed."""
    until(lambda: site.run("ns1", "! ordain status", "(?m)^  standby: "))
    for host in THREE:
        site.run(host, f"sed -i '/postgresql:/s|@[^@/,]*,|@|' {CONFIG}; systemctl restart ordain")


def token_of(site: Site, host: str) -> str:
    return site.file(host, "/etc/ordain/admin.token").read_text().strip()


def await_revoked(site: Site, token: str, hosts: tuple[str, ...] = THREE) -> None:
    script = "curl --silent --write-out '\\n%{http_code}' --header \"X-Auth-Token: $TOKEN\" 127.0.0.1:9001/v2/zones"
    for host in hosts:
        until(lambda host=host: site.run(host, script, r"^401\Z", TOKEN=token))


def await_name_servers(hosts: tuple[str, ...]) -> None:
    """Waits until each host names exactly these hosts as name servers, and knows their addresses."""
    until(lambda: require_served(hosts, "NS", [ZONE], *(f"{host}.{ZONE}" for host in hosts)))
    for host in hosts:
        until(lambda host=host: require_served(hosts, "A", [f"{host}.{ZONE}"], ADDRESSES[host]))


def create_zone_through_each_host(site: Site) -> None:
    for host in THREE:
        script = f"""
            export ORDAIN_TOKEN=$(cat /etc/ordain/admin.token)
            ordain zone create {host}.test
            ordain record set {host}.test www A {ADDRESS} --wait
        """
        site.run(host, script)
        until(lambda host=host: require_served(THREE, "A", [f"www.{host}.test."], ADDRESS))
