"""BIND, Knot and NSD as outside secondaries of one zone, each with its own key and with the guide's settings."""

import re

from kit import require, until

from equal_hosts import pool
from equal_hosts.clients import ADDRESS, ZONE, Clients, require_served
from equal_hosts.site import ADDRESSES, HOME, THREE, Site

GUIDE, HEADING = "docs/zone-apex.md", "Add an outside secondary"
OUTSIDE = ("bind", "knot", "nsd")
NAMES = tuple(f"{server}.example." for server in OUTSIDE)
GUIDE_KEY = "example-org-xfr"
# Longer than any scenario, so that only NOTIFY can bring a change.
REFRESH = 86400
SETTINGS = f"{HOME}/secondary.conf"
# Each server also allows transfers to its own address, for the comparison with the API.
BIND = f"""options {{
    directory "{HOME}"; pid-file "named.pid"; session-keyfile none;
    notify no; recursion no; dnssec-validation no; try-tcp-refresh no; allow-transfer {{ {ADDRESSES["bind"]}; }};
}};
controls {{ }};
"""
KNOT = f"""server:
  rundir: {HOME}
  listen: {ADDRESSES["knot"]}@53
  automatic-acl: on
log:
  - target: /var/log/knot
    any: info
database:
  storage: {HOME}
template:
  - id: default
    storage: {HOME}
acl:
  - id: itself
    address: {ADDRESSES["knot"]}
    action: transfer
"""
NSD = f"""server:
    ip-address: {ADDRESSES["nsd"]}
    username: ""
    database: ""
    zonesdir: {HOME}
    zonelistfile: zone.list
    xfrdfile: xfrd.state
    xfrdir: {HOME}
    pidfile: {HOME}/nsd.pid
    logfile: /var/log/nsd
    verbosity: 2
remote-control:
    control-enable: no
"""
START = {
    "bind": f"named -n 1 -c {SETTINGS} -L /var/log/named",
    "knot": f"knotd --daemonize --config {SETTINGS}",
    "nsd": f"nsd -c {SETTINGS}",
}


def for_each_host(text: str, pattern: str) -> str:
    """Repeats the parts that name the guide's one server, as the guide asks for a cluster."""

    def repeat(part: re.Match[str]) -> str:
        return "".join(part[0].replace(ADDRESSES["ns1"], ADDRESSES[host]).replace("ordain1", host) for host in THREE)

    text, count = re.subn(pattern, repeat, text)
    require(count, f"the guide's settings have no /{pattern}/")
    return text


def settings_of(site: Site, server: str) -> str:
    text = site.text(GUIDE, HEADING, 2 + OUTSIDE.index(server))
    if server == "bind":
        return BIND + for_each_host(text, r"192\.0\.2\.1[^;]*; ")
    if server == "knot":
        text = for_each_host(text, r"  - id: ordain1\n(    .*\n)+").replace("[ordain1]", f"[{', '.join(THREE)}]")
        return f"{KNOT}{text}    acl: itself\n"
    text = for_each_host(text, r".*192\.0\.2\.1.*\n")
    return f"{NSD}{text}    provide-xfr: {ADDRESSES[server]} NOKEY\n"


def start(clients: Clients, server: str) -> None:
    site, key = clients.site, f"{server}-xfr"
    printed = site.run("ns1", site.text(GUIDE, HEADING).replace(GUIDE_KEY, key), ORDAIN_TOKEN=clients.token)
    (secret,) = re.findall(r'secret "(.+)"', printed)
    site.boot(server)
    site.file(server, SETTINGS).write_text(settings_of(site, server).replace(GUIDE_KEY, key).replace("SECRET", secret))
    site.run(server, f"{START[server]} &>/var/log/console")
    until(lambda: require_served([server], "A", [f"www.{ZONE}"], ADDRESS))


def add_all(clients: Clients) -> None:
    site = clients.site
    clients.command("ns1", f"zone soa {ZONE} --refresh {REFRESH} --wait")
    for server in OUTSIDE:
        start(clients, server)
    for server in ("knot", "nsd"):
        unsigned_notify = f"dig @{ADDRESSES[server]} +opcode=notify +norecurse +aaflag {ZONE} SOA"
        site.run("ns1", unsigned_notify, "status: (REFUSED|NOTAUTH)")
    pool.notify_also(site, "ns2", *OUTSIDE)
    for name in NAMES:
        commands = site.text(GUIDE, HEADING, 6).replace("ns.example.net", name.rstrip("."))
        site.run("ns3", commands, "status: NOERROR", ORDAIN_TOKEN=clients.token)
