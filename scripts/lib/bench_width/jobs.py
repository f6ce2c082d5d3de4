"""The jobs, in the order in which they run. Later ones use what earlier ones have made."""

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial

from .estate import COMMON_ADDRESS, HUB, RARE_ADDRESS
from .sites import Site

POWERDNS = "/api/v1/servers/localhost/zones"
SNIPPET = '{label} A 192.0.2.7\n_{label} TXT "proof"\n{host} A 192.0.2.{octet}\n'
LONG, WIDE = "long.example.", "wide.example."


@dataclass(frozen=True)
class Job:
    name: str
    run: Callable[[], object]
    # Whether its work is ten times as much at ten times the size.
    grows: bool = False
    # A short job is repeated, and counts with its median.
    repeats: int = 1
    # It runs untimed if it is not selected, because later jobs need it.
    prepares: bool = False


def reads(site: Site) -> Iterator[Job]:
    estate = site.estate
    big, small = site.path(estate.big), site.path(estate.small[1])
    sets = f"{big}/recordsets"
    deep = site.last_page(f"{sets}?limit=max")["recordsets"][0]["id"]
    # A filter that no index serves has to look at every row.
    for name, path, grows in [
        ("zones, first page", "/v2/zones", False),
        ("zones, 1000 by name", "/v2/zones?limit=1000&sort_key=name", True),
        ("zones, by serial", "/v2/zones?sort_key=serial", True),
        ("zones, name=*7*", "/v2/zones?name=*7*", True),
        ("zones, the console's list", "/v2/zones?limit=100&include=dnssec,health", False),
        ("big, first page", sets, False),
        ("big, 500 with access", f"{sets}?limit=500&include=access", False),
        ("big, by TTL", f"{sets}?sort_key=ttl", True),
        ("big, type=TXT", f"{sets}?type=TXT", True),
        ("big, data=*7.3*", f"{sets}?data=*7.3*", True),
        ("big, status=PENDING", f"{sets}?status=PENDING", False),
        ("big, deep page", f"{sets}?marker={deep}", False),
        ("all recordsets, first page", "/v2/recordsets", False),
        ("all recordsets, name=www*", "/v2/recordsets?name=www*", True),
        ("all recordsets, type=MX", "/v2/recordsets?type=MX", True),
        ("all recordsets, data=*hub*", "/v2/recordsets?data=*hub*", True),
        ("all recordsets, by change", "/v2/recordsets?sort_key=updated_at", True),
        ("quota usage", "/v2/quota_usage", True),
        ("session", "/v2/session", False),
        ("changes of all zones", "/v2/changes", False),
        ("warnings, small", f"{small}/warnings", False),
        ("warnings, a page of big", f"{big}/warnings", False),
        ("dependents of the hub", f"{site.path(HUB)}/dependents", True),
        ("status of propagation", "/v2/status/propagation", True),
        ("status of activity", "/v2/status/activity", False),
        ("status findings", "/v2/status/findings", True),
        ("name server status", f"{big}/nameservers/status", False),
        ("PowerDNS, list zones", POWERDNS, True),
        ("PowerDNS, get small", f"{POWERDNS}/{estate.small[1]}", False),
        ("PowerDNS, get big", f"{POWERDNS}/{estate.big}", True),
        ("PowerDNS, one name of big", f"{POWERDNS}/{estate.big}?rrset_name={estate.host}.{estate.big}", False),
    ]:
        # PostgreSQL takes a statement's generic plan after its fifth use.
        yield Job(name, partial(site.call, "GET", path), grows, repeats=21)
    for name, path in [
        ("big, all pages of 20", f"{sets}?limit=20"),
        ("big, type=TXT in pages of 20", f"{sets}?limit=20&type=TXT"),
        ("all recordsets, type=MX in pages of 20", "/v2/recordsets?limit=20&type=MX"),
    ]:
        yield Job(name, partial(site.last_page, path), grows=True)


def create_until_active(site: Site, zone: str) -> str:
    body = {"name": f"{site.new_label()}.{zone}", "type": "A", "records": ["192.0.2.1"]}
    path = f"{site.path(zone)}/recordsets/" + str(site.call("POST", f"{site.path(zone)}/recordsets", body)["id"])
    site.until("an ACTIVE recordset", lambda: site.call("GET", path)["status"] == "ACTIVE")
    return path


def writes(site: Site, which: str, zone: str, host: str) -> Iterator[Job]:
    path = site.path(zone)
    created: list[str] = []
    names = [f"set{number}.{zone}" for number in range(500)]

    def change(op: str, chosen: list[str], **more: object) -> None:
        site.call(
            "POST",
            f"{path}/changesets",
            {"changes": [{"op": op, "name": name, "type": "A", **more} for name in chosen]},
        )

    def snippet() -> str:
        return SNIPPET.format(label=site.new_label(), host=host, octet=site.counter % 250 + 1)

    def patch() -> None:
        record = {"content": "192.0.2.1", "disabled": False}
        rrset = {
            "name": f"{site.new_label()}.{zone}",
            "type": "A",
            "ttl": 60,
            "changetype": "REPLACE",
            "records": [record],
        }
        site.call("PATCH", f"{POWERDNS}/{zone}", {"rrsets": [rrset]})

    def update() -> None:
        site.call("PUT", created[0], {"description": site.new_label()})

    yield Job(
        f"create until ACTIVE, {which}",
        lambda: created.append(create_until_active(site, zone)),
        repeats=9,
        prepares=True,
    )
    yield Job(f"update, {which}", update, repeats=9)
    yield Job(f"delete, {which}", lambda: site.call("DELETE", created.pop()), repeats=9)
    yield Job(f"change set of 500, {which}", lambda: change("create", names, records=["192.0.2.1"]), prepares=True)
    yield Job(f"change set that deletes one, {which}", lambda: change("delete", [names.pop()]), repeats=9)
    yield Job(f"change set that deletes 490, {which}", lambda: change("delete", names), prepares=True)
    yield Job(f"PowerDNS, PATCH {which}", patch, repeats=9)
    yield Job(
        f"dynamic update, {which}", lambda: site.update(zone, f"{site.new_label()}.{zone} 60 A 192.0.2.1"), repeats=5
    )
    add = f"record add {zone} {{}} A 192.0.2.1 --wait"
    yield Job(
        f"record add --wait, {which}", lambda: site.client(add.format(site.new_label())), repeats=5, prepares=True
    )
    yield Job(f"undo, {which}", lambda: site.client(f"zone undo {zone} --yes"), repeats=9)
    yield Job(
        f"merge of 3 lines, {which}", lambda: site.client(f"zone merge - {zone} --yes", text=snippet()), repeats=9
    )
    yield Job(
        f"preview of a paste, {which}",
        lambda: site.call("POST", f"{path}/plans", {"merge": {"snippet": snippet()}}),
        repeats=21,
    )


def commands(site: Site) -> Iterator[Job]:
    estate, big = site.estate, site.estate.big
    serial = site.call("GET", site.path(big))["serial"]
    chosen = [origin for origin in estate.small if origin.startswith("t-")]
    replaced: list[str] = []

    def command(name: str, words: str, *more: str, grows: bool = True, text: str = "") -> Job:
        return Job(name, lambda: site.client(words, *more, text=text), grows)

    yield Job("AXFR of big", lambda: site.dig(big, "AXFR"), grows=True, repeats=3)
    yield Job("IXFR of big", lambda: site.dig(big, f"IXFR={serial - 1}"), grows=True, repeats=3)
    yield command("history of big", f"zone history {big}", grows=False)
    yield command("rollback of big --wait", f"zone rollback {big} --change 2 --wait", grows=False)
    yield command("zone list", "zone list")
    yield command("record list of big", f"record list {big}")
    yield command("export of big", f"zone export {big}")
    yield command("export --all", "zone export --all", str(site.folder / "exported"))
    yield Job(
        "dig's transfers of all",
        lambda: site.dig(*(word for zone in [*estate.small, big] for word in (zone, "AXFR"))),
        True,
    )
    yield command("apply big, dry run", "zone apply --dry-run", estate.file(big))
    yield command("apply the chosen, dry run", "zone apply --dry-run", *map(estate.file, chosen[2:]), grows=False)
    yield command("check --hosted big", f"zone check --hosted {big}")
    yield command("check --hosted all", "zone check --hosted")
    yield command("find, one match", f"record find {RARE_ADDRESS}")
    yield command("find, in every zone", f"record find {COMMON_ADDRESS}")
    yield command("replace, one match", f"record replace {RARE_ADDRESS} 198.51.100.78 --yes")
    replace = f"record replace {COMMON_ADDRESS} 198.51.100.2 --zone t-* --yes --wait"
    yield Job("replace in the chosen --wait", lambda: replaced.append(site.client(replace)), prepares=True)
    yield Job(
        "undo of that edit",
        lambda: site.client(f"zone undo --yes --edit {replaced[0].split('--edit ')[-1].split()[0].strip('`')}"),
    )
    policy = '@ TXT "v=spf1 include:mail.example.net -all"\n_proof TXT "proof"\n'
    yield command("merge into the chosen", "zone merge - t-* --yes", grows=False, text=policy)
    yield command(
        "merge into all",
        "zone merge - *-* --yes",
        text='@ TXT "v=spf1 include:news.example.net -all"\nnews CNAME news.example.net.\n',
    )
    yield command("history --all --name", "zone history --all --name www.*", grows=False)
    yield command(
        "create --like small",
        f"zone create clone.example --email a@example.org --like {estate.small[2]} --yes",
        grows=False,
    )
    yield command("set --ttl of big --wait", f"zone set {big} --ttl 600 --wait")
    for words in ("status", "doctor", "pool verify", "pool recheck"):
        yield Job(words, partial(site.operator, words), grows=True)


def signed(site: Site) -> Iterator[Job]:
    big = site.estate.big
    yield Job("sign small --wait", lambda: site.client(f"zone dnssec enable {site.estate.small[1]} --wait"))
    yield Job("sign big --wait", lambda: site.client(f"zone dnssec enable {big} --wait"), grows=True, prepares=True)
    yield Job("create until ACTIVE, signed big", lambda: create_until_active(site, big), repeats=9)
    yield Job(
        "dynamic update, signed big", lambda: site.update(big, f"{site.new_label()}.{big} 60 A 192.0.2.1"), repeats=5
    )
    yield Job("AXFR of signed big", lambda: site.dig(big, "AXFR"), grows=True, repeats=3)
    yield Job("set --ttl of signed big --wait", lambda: site.client(f"zone set {big} --ttl 900 --wait"), grows=True)
    yield Job(
        "delete signed big --wait", lambda: site.client(f"zone delete {big} --yes --wait"), grows=True, prepares=True
    )
    yield Job(
        "undelete signed big --wait", lambda: site.client(f"zone undelete {big} --wait"), grows=True, prepares=True
    )


def long_history(site: Site, changes: int) -> Iterator[Job]:
    site.client(f"zone create {LONG} --email a@example.org --wait")
    path = site.path(LONG)
    serial = site.call("GET", path)["serial"]

    def fill() -> None:
        for number in range(changes):
            item = {"op": "upsert", "name": f"h{number % 50}.{LONG}", "type": "TXT", "records": [f'"{number}"']}
            site.call("POST", f"{path}/changesets", {"changes": [item]})

    yield Job("history: making it", fill, grows=True, prepares=True)
    site.analyse()
    for name, query, grows in [
        ("first page", f"{path}/changes", False),
        ("newest", f"{path}/changes?sort_dir=desc", False),
        ("without update keys", f"{path}/changes?update_keys=false", True),
        ("one name", f"{path}/changes?name=h7.{LONG}", True),
        ("the apex", f"{path}/changes?name={LONG}", True),
        ("one serial", f"{path}/changes?serial={serial}", False),
        ("all zones", "/v2/changes", False),
        ("all zones without update keys", "/v2/changes?update_keys=false", False),
        ("all zones, one name", f"/v2/changes?name=h7.{LONG}", True),
        ("all zones, one user", "/v2/changes?user=nobody", True),
        ("status of activity", "/v2/status/activity", True),
    ]:
        yield Job(f"history: {name}", partial(site.call, "GET", query), grows, repeats=11)
    yield Job("history: the command", lambda: site.client(f"zone history {LONG}"), grows=True)
    yield Job("history: undo, dry run", lambda: site.client(f"zone undo {LONG} --dry-run"), repeats=3)
    yield Job(
        "history: rollback of all, dry run", lambda: site.client(f"zone rollback {LONG} {serial} --dry-run"), grows=True
    )
    yield Job("history: IXFR of all", lambda: site.dig(LONG, f"IXFR={serial}"), grows=True, repeats=3)
    yield Job("history: create until ACTIVE", lambda: create_until_active(site, LONG), repeats=9)


def wide_recordset(site: Site, size: int) -> Iterator[Job]:
    site.client(f"zone create {WIDE} --email a@example.org --wait")
    path, name = site.path(WIDE), f"pool.{WIDE}"
    body = {
        "name": name,
        "type": "A",
        "ttl": 60,
        "records": [f"10.1.{number >> 8}.{number & 255}" for number in range(size)],
    }
    rrset = {
        "name": name,
        "type": "A",
        "ttl": 60,
        "changetype": "EXTEND",
        "records": [{"content": "10.2.0.3", "disabled": False}],
    }
    jobs: list[tuple[str, Callable[[], object]]] = [
        ("create", lambda: site.call("POST", f"{path}/recordsets", body)),
        ("record add", lambda: site.client(f"record add {WIDE} pool A 10.2.0.1")),
        ("dynamic update", lambda: site.update(WIDE, f"{name} 60 A 10.2.0.2")),
        ("PowerDNS, EXTEND", lambda: site.call("PATCH", f"{POWERDNS}/{WIDE}", {"rrsets": [rrset]})),
        ("undo", lambda: site.client(f"zone undo {WIDE} --yes")),
        ("replace an address", lambda: site.client(f"record replace 10.1.0.1 10.2.0.4 --zone {WIDE} --yes")),
        ("query over TCP", lambda: site.dig("+tcp", name, "A")),
        ("check --hosted", lambda: site.client(f"zone check --hosted {WIDE}")),
        ("page of history", lambda: site.call("GET", f"{path}/changes")),
        ("history of its name", lambda: site.client(f"zone history {WIDE} --name pool")),
    ]
    yield from (Job(f"wide: {title}", run, grows=True, prepares=title == "create") for title, run in jobs)


def backups(site: Site) -> Iterator[Job]:
    """`measure -- backups` has those of PostgreSQL, which need a role that may create databases."""
    file = site.folder / "backup.db"

    def run(words: str) -> None:
        site.run(site.binary, *words.split(), "--config", str(site.config))

    def start() -> None:
        site.start()
        site.until(
            "the big zone",
            lambda: (
                "SOA"
                in site.run(
                    "dig",
                    "@127.0.0.1",
                    "-p",
                    str(site.dns_port),
                    "+noall",
                    "+answer",
                    site.estate.big,
                    "SOA",
                    accepted=(0, 9),
                )
            ),
        )

    if site.postgres:
        yield Job("db export-copy", lambda: run(f"db export-copy {site.folder / 'copy'}"), grows=True)
    else:
        yield Job("db backup", lambda: run(f"db backup {file}"), grows=True, prepares=True)
        yield Job("db drill", lambda: run(f"db drill {file}"), grows=True)
    site.stop()
    if not site.postgres:
        yield Job("db restore", lambda: run(f"db restore {file}"), grows=True)
    yield Job("start until big answers", start, grows=True)


def imports(site: Site) -> Iterator[Job]:
    estate = site.estate
    yield Job("check all files", lambda: site.client("zone check", *estate.small_files()), grows=True)
    yield Job(
        "import the small zones",
        lambda: site.client("zone import", estate.file(HUB), *estate.small_files()),
        True,
        prepares=True,
    )


def all_of(site: Site, scale: int) -> Iterator[Job]:
    """`scale` is 1 at the usual size, and 10 at ten times that."""
    estate = site.estate
    yield from imports(site)
    yield Job(
        "import big --wait", lambda: site.client("zone import --wait", estate.file(estate.big)), True, prepares=True
    )
    site.analyse()
    yield Job("one idle second", lambda: time.sleep(1))
    site.settle()
    yield from reads(site)
    yield from writes(site, "small", estate.small[1], "shop")
    yield from writes(site, "big", estate.big, "shop")
    yield from commands(site)
    yield from signed(site)
    yield from wide_recordset(site, 400 * scale)
    yield from long_history(site, 2000 * scale)
    yield from backups(site)
