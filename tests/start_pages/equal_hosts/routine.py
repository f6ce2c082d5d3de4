"""The scenario with an operator's jobs after the set-up."""

import pages

from equal_hosts import database_recipes, guide, pool, servers
from equal_hosts.clients import ADDRESS, require_served
from equal_hosts.site import ADDRESSES, CONFIG, HOME, THREE, Site

TOKEN = "export ORDAIN_TOKEN=$(cat /etc/ordain/admin.token)"
ZONE_FILE = f"$TTL 60\n@ SOA old.example. admin 1 3600 600 1209600 60\n@ NS old.example.\nmail A {ADDRESS}\n"


def set_up_with_existing_zone(site: Site) -> str:
    """Imports the zone of the hosts' names, instead of creating it. Returns the database's URL."""
    database = servers.start_database(site)
    site.install(*THREE)
    guide.start_first_host(site, database)
    guide.join_other_hosts(site)
    site.file("ns1", f"{HOME}/zones").mkdir()
    site.file("ns1", f"{HOME}/zones/example.org.zone").write_text(ZONE_FILE)
    site.follow("ns1", pages.FIRST_SERVER, "Import your zones")
    guide.await_name_servers(THREE)
    require_served(THREE, "A", ["mail.example.org."], ADDRESS)
    guide.await_ok(site)
    return database


def drill(site: Site, database: str) -> None:
    restored = database_recipes.load_own_dump(site, database)
    site.run("ns1", "ordain db drill", "the backup is usable", ORDAIN_DRILL=restored)


def database_in_own_zone(site: Site) -> None:
    """Only the cluster knows its database's name, and all hosts stop together."""
    address = ADDRESSES["db1"]
    site.run("ns1", f"{TOKEN}; ordain record set example.org db1 A {address} --wait")
    site.edit(THREE, CONFIG, f"@{address}/", "@db1.example.org/")
    # A host that starts late is behind, and answers SERVFAIL. Like a resolver, it must then ask the others.
    resolvers = "".join(f"nameserver {ADDRESSES[host]}\n" for host in THREE)
    for host in THREE:
        site.run(host, 'echo "$RESOLVERS" >/etc/resolv.conf; systemctl stop ordain', RESOLVERS=resolvers)
    for host in THREE:
        site.run(host, "systemctl start ordain")
    guide.check(site)


def routine(site: Site) -> None:
    database = set_up_with_existing_zone(site)
    drill(site, database)
    database_in_own_zone(site)
    pool.change_in_database(site)


SCENARIOS = {"routine": routine}
