"""Moves the zones of estate.py to Ordain."""

from pathlib import Path

from estate import (
    DYNAMIC,
    FIRST,
    HEAD,
    SECOND,
    SIGNED,
    ZONE_FOLDER,
    ZONES,
    Estate,
    Visitors,
    name_servers,
    options,
)
from host import Host
from pages import FROM_BIND, Place

PLACES = LIST, START, IMPORT, UPDATE_KEY, COMPARE, CATCH_UP, CUT_OVER, RETRANSFER, WATCH, GO_BACK = (
    Place(FROM_BIND, "List the zones"),
    Place(FROM_BIND, "Start Ordain beside BIND"),
    Place(FROM_BIND, "Import the zones with their keys"),
    Place(FROM_BIND, "Import the zones with their keys", 2),
    Place(FROM_BIND, "Compare"),
    Place(FROM_BIND, "Cut over"),
    Place(FROM_BIND, "Cut over", 2),
    Place(FROM_BIND, "Keep BIND as the second server"),
    Place(FROM_BIND, "Keep BIND as the second server", 2),
    Place(FROM_BIND, "Go back"),
)
STAGED = f"@{FIRST} -p 5300"


def follow(host: Host, *places: Place) -> None:
    """Requires that every command succeeds."""
    for place in places:
        with host.follow(place) as steps:
            while steps.left:
                steps.run("")


def retransfer(host: Host) -> None:
    host.run(f'rndc() {{ command rndc -s {SECOND} "$@"; }}')
    follow(host, RETRANSFER)
    host.run("unset -f rndc")


def follow_guide(host: Host) -> None:
    estate = Estate(host)
    for zone in DYNAMIC:
        estate.update("journal", zone)
        host.serves(f"journal.{zone}", "192.0.2.99", at=f"@{SECOND}")
    visitors = Visitors()
    visitors.start()

    follow(host, LIST, START, IMPORT, UPDATE_KEY, COMPARE)
    host.run("ordain zone list | grep -c ACTIVE", "^30$")
    host.run("ordain zone dnssec show site0.org", "^state +unsigned")
    estate.update("late", "example.org")
    host.serves("late.example.org", "192.0.2.99", at=f"@{FIRST}")
    host.run(host.text(COMPARE).splitlines()[0], r"^\+ late\.example\.org\. 60 A", status=3)

    follow(host, CATCH_UP, CUT_OVER)
    visitors.expect_no_harm()
    retransfer(host)
    estate.await_equal_copies()
    follow(host, WATCH)
    # The second server accepts NOTIFY only from the first one's address, which is not the system's choice here.
    estate.update("after", "example.org")
    estate.update("local", "example.org", server="127.0.0.1")
    for name in ("late", "after", "local"):
        host.serves(f"{name}.example.org", "192.0.2.99", at=f"@{SECOND}")
    host.run("grep 'refused notify' /run/second.log", status=1)
    host.run("ordain zone delegation --all | grep -c 'to its name servers'", f"^{len(ZONES)}$")
    visitors.expect_no_harm()

    follow(host, GO_BACK)
    host.serves("www.site18.org", "192.0.2.80", at=f"@{FIRST}")
    retransfer(host)
    estate.await_equal_copies()
    host.run("grep ^after changed-zones/example.org.zone")
    visitors.expect_no_harm()


def leave_the_guide(host: Host) -> None:
    estate = Estate(host)
    hide_a_zone(host)
    follow(host, LIST, START)
    skip_the_keys(estate)
    break_delegations(estate)
    share_a_tsig_key(host)
    host.run("""sed -i 's/^resolvers = .*/resolvers = ["127.0.0.1:9"]/' /etc/ordain/ordain.toml""")
    host.run("systemctl restart ordain")
    host.run("ordain zone delegation site1.org", "could not be checked: the resolvers", status=1)
    child = "ordain zone import --from 127.0.0.1 lab.example.org"
    host.run(child, "The parent zone is hosted here and has DS records", status=1)
    host.run(f"{child} --key-dir {ZONE_FOLDER}", "(?s)(?=.*at the registrar yourself).*COMPLETE")


def hide_a_zone(host: Host) -> None:
    """The list is not written if BIND answers only some clients."""
    zone = 'zone "inner.test" { type primary; file "unused"; %s };'
    host.run('named-checkconf() { command named-checkconf "$@" /tmp/other.conf; }')
    for text, status in (
        (zone % "allow-query { any; };", 0),
        (zone % "allow-query { 10.0.0.0/8; };", 1),
        (zone % "allow-query { !192.0.2.9; any; };", 1),
        ("options { allow-query-on { 10.0.0.1; }; };" + zone % "", 1),
        ('view "inner" { %s };' % (zone % ""), 1),
    ):
        host.run(f"rm -f zones.txt; echo '{text}' >/tmp/other.conf")
        host.run(host.text(LIST), status=status)
        host.run("test -e zones.txt", status=status)
    host.run("unset -f named-checkconf")


def skip_the_keys(estate: Estate) -> None:
    host, stopped = estate.host, "has a DS record for key .*--key-dir"
    without_keys = host.text(IMPORT).replace(f"--key-dir {ZONE_FOLDER}", "")
    host.run(without_keys, r"(?s)^\[30/30\].*3 of 30 imports failed", status=1)
    host.run(f"ordain zone import {ZONE_FOLDER}/db.example.org", stopped, status=1)
    host.run("ordain zone apply --from 127.0.0.1 example.org --force", stopped, status=1)
    host.run("ordain zone import --from 127.0.0.1 example.org --denial nsec", "not among the given ones", status=1)
    wrong_key = "$(dnssec-keygen -q -a 13 -f KSK example.org)"
    host.run(f"ordain zone import {ZONE_FOLDER}/db.example.org --key {wrong_key}", stopped, status=1)
    for zone in SIGNED:
        host.run(f"ordain zone show {zone}", "there is no zone", status=1)

    estate.update("journal", "example.org")
    host.run("rndc sync")
    host.run(f"ordain zone check {ZONE_FOLDER}/db.example.org", r"a \.jnl file.*\n.*a \.signed file", wait=True)
    for command in ("check", "import", "apply"):
        host.run(f"ordain zone {command} {ZONE_FOLDER}/db.example.org.signed", "BIND's raw format", status=1)
        host.run(f"ordain zone {command} {ZONE_FOLDER}/db.example.org.jnl", "a journal of BIND", status=1)

    transfer = f"ordain zone import --from {FIRST} example.org --key-dir {ZONE_FOLDER}"
    host.run(transfer, "Refused.*--tsig-key", status=1)
    host.run(f"{transfer} --tsig-key <(tsig-keygen xfr)", "BADSIG", status=1)
    host.run(f"{transfer} --tsig-key /etc/bind/xfr.key --wait")


def break_delegations(estate: Estate) -> None:
    host, reported = estate.host, "ordain status | grep 'wrong DS record or wrong glue'"
    host.run("ordain zone import --from 127.0.0.1 split.org --force --wait")
    # The periodic check finds it, since no command has asked.
    host.run("echo ORDAIN__HEARTBEAT__INTERVAL=1s >/etc/ordain/environment && systemctl restart ordain")
    host.run(reported, r": 1, such as split\.org\.", wait=True)
    host.run("ordain zone delegation split.org", "fault: The DS record .* names no key", status=1)
    estate.edit_registry("/^split.org. .*DS/d")
    host.run("ordain zone delegation split.org", wait=True)
    host.run(reported, status=1)

    estate.edit_registry("s/^site1.org. NS ns2.*/site1.org. NS ns.other.example./")
    host.run("ordain zone delegation site1.org", r"servers to ns1\.example\.org, ns2\.example\.org", status=1, wait=True)
    host.run(reported, status=1)
    estate.edit_registry(f"s/{SECOND}/198.51.100.54/")
    host.run("ordain zone delegation example.org", f"set its addresses to {SECOND}", status=1, wait=True)
    host.run(reported)
    estate.edit_registry(f"s/198.51.100.54/{SECOND}/")
    host.run("ordain zone create unregistered.org && ordain zone create office.lan")
    host.run("ordain zone delegation unregistered.org", "(?s)does not delegate.*may have expired", status=1)
    host.run("ordain zone delegation office.lan", "private use")


def share_a_tsig_key(host: Host) -> None:
    master, moved, folder = "203.0.113.20", "203.0.113.21", Path("/run/partner")
    more = f"allow-transfer {{ key xfr; }}; also-notify {{ {FIRST} port 5300 key xfr; }};"
    text = 'include "/etc/bind/xfr.key";\n' + options(folder, master, moved, more)
    text += "".join(f'zone "{zone}.example" {{ type primary; file "db"; }};\n' for zone in "abc")
    (folder / "db").write_text(HEAD + name_servers("@") + "www A 192.0.2.1\n")
    (folder / "conf").write_text(text)
    host.run(f"ip address add {master}/32 dev lo && ip address add {moved}/32 dev lo")
    host.run(f"named -n 1 -c {folder}/conf -L {folder}/log")
    host.serves("www.c.example", "192.0.2.1", at=f"@{master}")
    # The masters have addresses of this host.
    host.run(f"ordain zone create a.example --master {master}", "allow_masters", status=1)
    allowed = f'[worker.xfr]\\nallow_masters = ["{master}", "{moved}", "127.0.0.1"]\\n'
    host.run(f"printf '{allowed}' >>/etc/ordain/ordain.toml && systemctl restart ordain")

    for zone in "ab":
        host.run(f"ordain zone create {zone}.example --master {master} --tsig-key /etc/bind/xfr.key --wait")
    host.run("ordain zone create c.example --master 127.0.0.1:9 --tsig-key <(tsig-keygen old)")
    host.run("ordain zone set c.example --tsig-key <(tsig-keygen xfr)", "different TSIG key named xfr", status=1)
    host.run(f"ordain zone set c.example --master {moved} --tsig-key /etc/bind/xfr.key --wait", f"^masters +{moved}")
    host.serves("www.c.example", "192.0.2.1", at=STAGED)
    # The key outlives the zone for which it was entered, and signs the NOTIFY for another.
    host.run("ordain zone delete a.example --wait")
    host.run(f"sed -i 's/2020010100/2020010101/; s/192.0.2.1$/192.0.2.2/' {folder}/db && rndc -s {moved} reload")
    host.serves("www.b.example", "192.0.2.2", at=STAGED)
