"""Changes of a cluster's pool: in the database, or in the pool files of a site that began on SQLite."""

import json

from kit import require, until

from equal_hosts.servers import Master
from equal_hosts.site import ADDRESSES, HOME, SERVICE_PID, THREE, Site

POOLS = "/etc/ordain/pools.yaml"
# It answers, and has none of the cluster's zones, which is no problem for a server in `also_notifies`.
NOTIFIED = "master"


def stored(site: Site, host: str) -> str:
    return site.run(host, "ordain pool generate")


def require_files(site: Site, hosts: tuple[str, ...], *, exist: bool) -> None:
    having = tuple(host for host in hosts if site.file(host, POOLS).exists())
    require(having == (hosts if exist else ()), f"of {hosts}, these have a pool file: {having}")


def also_notifies(*servers: str) -> str:
    return f"also_notifies: {json.dumps([{'host': ADDRESSES[server], 'port': 53} for server in servers])}"


def notify_also(site: Site, host: str, *servers: str) -> None:
    """Edits a pool that the database alone keeps."""
    file = f"{HOME}/pools.yaml"
    site.run(host, f"ordain pool generate --file {file}")
    site.edit((host,), file, r"also_notifies: \[\]", also_notifies(*servers))
    site.run(host, f"ordain pool update --file {file}")


def edit_file(site: Site, host: str) -> None:
    site.run(host, f'echo "  $KEY" >>{POOLS}; systemctl reload ordain', KEY=also_notifies(NOTIFIED))


def await_notified_server_listed(site: Site) -> None:
    listed = rf"\AOK[\s\S]*^Name servers\n(.*: no problem\n){{3}}.*{ADDRESSES[NOTIFIED]}.*not watched"
    for host in THREE:
        until(lambda host=host: site.run(host, "ordain status", listed))


def change_in_database(site: Site) -> None:
    """One command on one host changes the pool. It needs no restart, and no restart undoes it."""
    Master(site)
    require_files(site, THREE, exist=False)
    processes = [site.run(host, f"echo {SERVICE_PID}") for host in THREE]
    notify_also(site, "ns1", NOTIFIED)
    await_notified_server_listed(site)
    require([site.run(host, f"echo {SERVICE_PID}") for host in THREE] == processes, "a host has restarted")
    changed = stored(site, "ns1")
    site.run("ns2", "systemctl restart ordain")
    await_notified_server_listed(site)
    site.run("ns2", "ordain doctor")
    require(stored(site, "ns2") == changed, "a restart has changed the pool")


def change_in_files(site: Site) -> None:
    """A file that only lacks a key changes no pool, and must still not pass for the current file."""
    Master(site)
    require_files(site, THREE, exist=True)
    edit_file(site, "ns1")
    until(lambda: site.run("ns1", "ordain pool show", ADDRESSES[NOTIFIED]))
    site.run("ns2", "systemctl restart ordain")
    site.run("ns2", "! ordain doctor", "file on ns2.example.org has an outdated definition")
    for host in THREE[1:]:
        edit_file(site, host)
    await_notified_server_listed(site)


def switch_to_database(site: Site) -> None:
    """Adding a server needs one pool for all hosts. After the switch, an edited file is reported and not applied."""
    before = stored(site, "ns1")
    site.run("ns1", "! ordain pool add-server 2>&1", "nothing was changed.*`ordain pool use-database`")
    site.run("ns2", "ordain pool use-database")
    require(stored(site, "ns1") == before, "the switch has changed the pool")
    text = site.file("ns3", POOLS).read_text()
    edit_file(site, "ns3")
    until(lambda: site.run("ns1", "! ordain status", "file on ns3.example.org has a change .* the database alone keeps"))
    require(stored(site, "ns1") == before, "a pool file was applied after the switch")
    site.file("ns3", POOLS).write_text(text)
    site.run("ns3", "systemctl reload ordain")
    notify_also(site, "ns1", NOTIFIED)
    changed = stored(site, "ns1")
    site.run("ns2", "systemctl restart ordain")
    await_notified_server_listed(site)
    require(stored(site, "ns2") == changed, "a restart has brought the pool file back")
