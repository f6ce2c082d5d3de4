"""Takes domains off the internet of estate.py. Unbound, the zone list and `ordain status` must agree."""

import re
from pathlib import Path

from estate import RESOLVER, Estate
from from_bind import CUT_OVER, IMPORT, LIST, START, WATCH, follow, retransfer
from host import Host

SETTINGS = f"""ORDAIN__HEARTBEAT__INTERVAL=1s
ORDAIN__DELEGATION__CHECK_INTERVAL=2s
ORDAIN__ALIAS__RESOLVERS={RESOLVER}:53
ORDAIN__ALIAS__MIN_INTERVAL=1s
ORDAIN__ALIAS__MAX_INTERVAL=2s
"""
LOST = "no longer delegated here: 1"


def cause_and_end(host: Host) -> None:
    estate = Estate(host)
    # This zone is never delegated here, so it must cause no warning.
    estate.edit_registry("/^site5.org/d")
    follow(host, LIST, START, IMPORT, CUT_OVER)
    retransfer(host)
    estate.await_equal_copies()
    follow(host, WATCH)
    restart(host)
    host.run("ordain zone list", r"^site5\.org\. .* not_delegated +-$", wait=True)
    break_delegations(estate)
    lose_an_alias_target(host)
    confirm_too_early(host)

    restart(host, "ORDAIN__DELEGATION__RESOLVERS=127.0.0.1:9")
    host.run("ordain status", "no delegation check gets an answer", status=1, wait=True)
    restart(host)
    expect_healthy(host, "site1.org", "www.site1.org")


def restart(host: Host, more: str = "") -> None:
    Path("/etc/ordain/environment").write_text(SETTINGS + more)
    host.run("systemctl restart ordain")


def expect_healthy(host: Host, zone: str, name: str) -> None:
    host.serves(name, "192.0.2.80", at=f"@{RESOLVER}")
    host.run(f"ordain zone list --name {zone}", " here +-$", wait=True)
    host.run("ordain status", "^OK", wait=True)


def expect_reported(host: Host, zone: str, columns: str, finding: str) -> str:
    host.run(f"ordain zone list --name {zone}", f" {columns}$", wait=True)
    host.run(f"ordain zone show {zone}", f"^problems {columns.split()[-1]}$")
    return host.run("ordain status", f"{finding}, such as {zone}", status=1, wait=True)


def break_delegations(estate: Estate) -> None:
    host = estate.host
    host.run("cp /run/registry/org /run/registry/right")
    # The status counts the zones of all projects, so its advice must work for an admin who does not own them.
    host.run("ordain token create op --project ops --roles admin >/run/op.token")
    for zone, script, answer, columns, finding in (
        ("site1.org", "d", "NXDOMAIN", "not_delegated +delegation_lost", LOST),
        ("site2.org", "s/NS .*/NS ns.parking.example./", "SERVFAIL", "elsewhere +delegation_lost", LOST),
        ("split.org", "s/[0-9A-F]\\{8\\}$/00000000/", "SERVFAIL", "here +wrong_ds", "wrong glue: 1"),
    ):
        expect_healthy(host, zone, f"www.{zone}")
        estate.edit_registry(f"/^{zone}/{script}")
        host.run(f"dig @{RESOLVER} www.{zone}", answer, wait=True)
        report = expect_reported(host, zone, columns, finding)
        advice = re.findall("`(ordain zone delegation .*?)`", report)[0].replace("ZONE", zone)
        host.run(f"ORDAIN_TOKEN=$(cat /run/op.token) {advice}", rf"^{zone}\.: .*\n  fault: ", status=1)
        host.run("cp /run/registry/right /run/registry/org")
        estate.edit_registry("")
        expect_healthy(host, zone, f"www.{zone}")


def lose_an_alias_target(host: Host) -> None:
    host.run("ordain record set site3.org @ ALIAS www.site4.org. --wait")
    expect_healthy(host, "site3.org", "site3.org")
    host.run("ordain record delete site4.org www A")
    host.serves("site3.org", at=f"@{RESOLVER}")
    expect_reported(host, "site3.org", "here +failing_alias", "cannot be looked up: 1")
    host.run("ordain zone check --hosted site3.org", r"\[failing_alias\]")
    host.run(f"grep 'an ALIAS has lost its addresses' {host.work}/log", "site3", wait=True)
    host.run("ordain record set site4.org www A 192.0.2.80")
    expect_healthy(host, "site3.org", "site3.org")


def confirm_too_early(host: Host) -> None:
    confirm = "ordain zone dnssec confirm split.org"
    objection = "The parent org. has the DS record"
    host.run("ordain zone dnssec disable split.org --wait")
    host.run("ordain zone dnssec show split.org", "ds_removed", wait=True)
    host.run(f"{confirm} --yes </dev/null", f"(?s){objection}.*--force", status=1)
    host.run(f"{confirm} --step ds_added --force", "another step", status=1)
    host.run("ordain zone dnssec show split.org", "ds_removed")
    host.run(f"{confirm} --step ds_removed --force", "next_step_waits_for +time")
