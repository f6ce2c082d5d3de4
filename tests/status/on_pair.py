"""What the rows do to the two servers of `ordain init`."""

import base64
import os
import shutil
import signal
import subprocess
import time
import tomllib
from pathlib import Path

from kit import ROOT, Failure, attempt, run, wait_until
from rows import Remedy, Steps, apply_as_told, expect_to_stay_ok, limit
from sites import ZONE, Pair, Process, Settings, Site, edit

POOLS = Pair.POOLS
SECONDARY = "secondary.example"
# In seconds, as `ordain init` writes it.
THRESHOLD_WAIT = 3
# What a few requests and transfers may take on a busy machine.
SOON = 15


def serves(address: str, query: str, text: str) -> None:
    wait_until(f"{address} has {text} for {query}", lambda: text in attempt(f"dig @{address} {query} +short").stdout)


def answer(address: str, query: str) -> str:
    return run(f"dig @{address} {query} +short")


def new_secrets_key(name: str) -> str:
    return f"{name}:{base64.b64encode(os.urandom(32)).decode()}"


def killed(site: Pair) -> Steps:
    site.stop("ns1", signal.SIGKILL)
    fix = yield
    run(fix.command("systemctl restart"))


def second_dead(site: Pair) -> Steps:
    """No zone changes, so only the periodic probes can find it."""
    site.stop("ns2", signal.SIGKILL)
    fix = yield
    fix.says("start or repair it")
    site.start("ns2")
    site.admin(fix.command("ordain pool recheck"))


def second_returns(site: Pair) -> Steps:
    """No client waits for the dead server. After its start, it must get what it has missed without a command."""
    site.client("ordain zone create deleted.example --wait")
    serves(site.SECOND, "deleted.example NS", "ns2")
    site.stop("ns2", signal.SIGKILL)
    start = time.monotonic()
    site.change("--wait")
    site.client("ordain zone create created.example --wait")
    site.client("ordain zone delete deleted.example --wait")
    if (elapsed := time.monotonic() - start) > 3 * THRESHOLD_WAIT + SOON:
        raise Failure(f"three changes have taken {elapsed:.0f} s")
    fix = yield
    fix.says("start or repair it")
    site.start("ns2")

    def differences() -> list[str]:
        queries = (f"www.{ZONE}", f"{ZONE} SOA", "created.example SOA", "deleted.example SOA")
        return [query for query in queries if answer(site.SECOND, query) != answer(site.FIRST, query)]

    try:
        wait_until("ns2 has caught up", lambda: not differences(), site.heartbeat + SOON)
    except Failure as failure:
        raise Failure(f"{failure}; it differs in {differences()}") from failure
    yield
    site.client("ordain zone delete created.example --wait")


def second_removed_by_command(site: Pair) -> Steps:
    site.stop("ns2", signal.SIGKILL)
    fix = yield
    site.admin(fix.command("ordain pool remove-server").replace("NAME", f"ns2.{ZONE}"))
    wait_until("ns2 has left the NS records", lambda: answer(site.FIRST, f"{ZONE} NS") == f"ns1.{ZONE}.\n")
    yield
    site.admin("ordain pool add-server", stdin=site.new_server("ns2", site.SECOND))


def second_removed(site: Pair) -> Steps:
    site.stop("ns2", signal.SIGKILL)
    fix = yield
    fix.says("remove it from the pool file")
    before = POOLS.read_text()
    POOLS.write_text(
        f"- name: default\n  ns_records: [{{ hostname: ns1.{ZONE}., priority: 1 }}]\n"
        f"  attributes: {{ ns_addresses_1: ns1.{ZONE}. {site.FIRST} }}\n"
        f"  nameservers: [{{ host: {site.FIRST}, port: 53 }}]\n  targets: [{{ type: native }}]\n"
    )
    apply_as_told(site, "ns1", fix)
    yield
    expect_to_stay_ok(site)
    site.start("ns2")
    POOLS.write_text(before)
    site.restart("ns1")
    site.change("--wait")


def reload_failed(site: Pair) -> Steps:
    edit(POOLS, "  nameservers:", "  nameserver:")
    site.send("ns1", signal.SIGHUP)
    fix = yield
    edit(POOLS, "  nameserver:", "  nameservers:")
    site.admin(fix.command("ordain config check"))
    apply_as_told(site, "ns1", fix)


def address_missing(site: Pair) -> Steps:
    address = "2001:db8::53"
    site.restart("ns1", {"mdns.listen": f"{site.FIRST}:53,[{address}]:53"})
    serves(site.FIRST, f"{ZONE} NS", "ns1")
    fix = yield
    fix.says("give this host the address")
    run(f"ip address add {address} dev lo")
    serves(address, f"{ZONE} NS", "ns1")
    yield
    site.restart("ns1", {"mdns.listen": None})
    run(f"ip address delete {address}/128 dev lo")


def second_stale(site: Pair) -> Steps:
    site.restart("ns1", {"mdns.allow_transfer": "127.0.0.0/8"})
    site.change()
    fix = yield
    fix.says("can transfer zones")
    fix.says("`ordain status` on that server")
    site.restart("ns1", {"mdns.allow_transfer": None})
    site.admin(fix.command("ordain pool recheck"))
    serves(site.SECOND, f"www.{ZONE}", f"203.0.113.{site.changes}")


def not_joined(site: Pair) -> Steps:
    before = POOLS.read_text()
    edit(POOLS, "priority: 2 }\n", f'priority: 2 }}\n    - {{ hostname: "ns3.{ZONE}.", priority: 3 }}\n')
    edit(POOLS, "  attributes:\n", f'  attributes:\n    ns_addresses_3: "ns3.{ZONE}. {site.THIRD}"\n')
    site.send("ns1", signal.SIGHUP)
    fix = yield
    site.admin(fix.command("ordain pool add-server"), stdin=site.new_server("ns3", site.THIRD))
    yield
    POOLS.write_text(before)
    (site.ETC / f"ns3.{ZONE}.pem").unlink()
    site.restart("ns1")
    site.remove_third()


def join_stalled(site: Pair) -> Steps:
    """The new server takes only one zone, and must stay out of the NS records until it serves all."""
    zones = (ZONE, "stalled.example")
    site.client(f"ordain zone create {zones[1]} --wait")
    code = site.new_server("ns3", site.THIRD)
    site.restart("ns3", {"central.quotas.zones": 1})
    if not attempt("ordain pool add-server --timeout 3", site.env(), code).returncode:
        raise Failure("`ordain pool add-server` has succeeded")
    fix = yield
    if listing := [zone for zone in zones if "ns3" in answer(site.FIRST, f"{zone} NS")]:
        raise Failure(f"ns3 lacks a zone, but is in the NS records of {listing}")
    fix.says("repair it")
    site.restart("ns3", {"central.quotas.zones": None})
    site.admin(fix.command("ordain pool recheck"))
    wait_until("ns3 is in the NS records", lambda: "ns3" in answer(site.FIRST, f"{ZONE} NS"), limit(site))
    if lacking := [zone for zone in zones if not answer(site.THIRD, f"{zone} SOA")]:
        raise Failure(f"ns3 is in the NS records, but lacks {lacking}")
    yield
    site.admin(f"ordain pool remove-server ns3.{ZONE}")
    site.remove_third()
    site.client(f"ordain zone delete {zones[1]} --wait")


def revoke_token_of_second(site: Pair) -> None:
    name = site.admin("ordain token list", "ns2").split()[0]
    site.admin(f"ordain token revoke {name}", "ns2")
    # This empties its cache of tokens.
    site.restart("ns2")


def replace_second_as_told(site: Pair, fix: Remedy) -> None:
    site.stop("ns2")
    site.admin(fix.command("ordain pool add-server --replace"), stdin=site.new_server("ns2", site.SECOND))


def second_token(site: Pair) -> Steps:
    revoke_token_of_second(site)
    site.client("ordain zone create token.example")
    fix = yield
    replace_second_as_told(site, fix)
    site.admin(fix.command("ordain pool recheck"))
    serves(site.SECOND, "token.example NS", "ns2")


def second_token_without_change(site: Pair) -> Steps:
    """No zone changes, so only the periodic check of the pool can find it."""
    site.restart("ns1", {"pools.check_interval": site.one_heartbeat()})
    revoke_token_of_second(site)
    fix = yield
    replace_second_as_told(site, fix)
    yield
    site.restart("ns1", {"pools.check_interval": None})


def second_certificate(site: Pair) -> Steps:
    cert, key = site.work / "other.pem", site.work / "other.key"
    site.certificate(cert, key)
    settings: Settings = {"api.tls_cert_file": cert, "api.tls_key_file": key}
    site.restart("ns2", settings)
    site.client("ordain zone create certificate.example")
    fix = yield
    fix.says("repair it")
    site.restart("ns2", dict.fromkeys(settings))
    site.admin(fix.command("ordain pool recheck"))
    serves(site.SECOND, "certificate.example NS", "ns2")


def old_certificate(site: Pair, name: str, days_left: int, settings: Settings) -> Steps:
    files = site.ETC / f"{name}.pem", site.ETC / f"{name}.key"
    site.certificate(*files, days_left)
    site.restart("ns1", settings)
    fix = yield
    fix.says("renew")
    site.certificate(*files)
    apply_as_told(site, "ns1", fix)


def api_certificate(site: Pair) -> Steps:
    return old_certificate(site, "api", 3, {})


def dns_certificate(site: Pair) -> Steps:
    files: Settings = {"mdns.tls.cert_file": site.ETC / "dns.pem", "mdns.tls.key_file": site.ETC / "dns.key"}
    return old_certificate(site, "dns", -1, files | {"mdns.tls.listen_tls": f"{site.FIRST}:853"})


def masters_authority(site: Pair) -> Steps:
    return old_certificate(site, "masters", -1, {"worker.xfr.tls_ca_file": site.ETC / "masters.pem"})


def token_expiring(site: Pair) -> Steps:
    """The token was made 25 days ago, so it is in the last third of its lifetime."""
    create = "ordain token create expiring --project admin --days 30"
    site.admin(f"faketime -f -25d {create}")
    fix = yield
    fix.says("repeat the `ordain token create` that made it")
    site.admin(create)
    yield
    site.admin("ordain token revoke expiring")


def secrets_key(site: Pair) -> Steps:
    site.restart("ns1", {"secrets.keys": new_secrets_key("other")}, health=503)
    fix = yield
    fix.says("correct [secrets] keys")
    site.configure("ns1", {"secrets.keys": None})
    apply_as_told(site, "ns1", fix)


def start_master(site: Site) -> subprocess.Popen[bytes]:
    master = site.spawn(f"{ROOT}/scripts/lib/named.sh {site.work}/master 5300 5301", site.work / "master.log")
    wait_until("BIND runs", lambda: attempt(f"rndc -c {site.work}/master/rndc.conf status").returncode == 0)
    return master


def create_secondary(site: Site, refresh: int) -> subprocess.Popen[bytes]:
    folder = site.work / "master"
    shutil.rmtree(folder, ignore_errors=True)
    master = start_master(site)
    (folder / "zone").write_text(f"$TTL 60\n@ SOA ns1.{ZONE}. admin 1 {refresh} {refresh} 86400 60\n@ NS ns1.{ZONE}.\n")
    run(f"""rndc -c {folder}/rndc.conf addzone {SECONDARY} '{{ type primary; file "zone"; }};'""")
    site.client(f"ordain zone create {SECONDARY} --master 127.0.0.1:5300 --wait")
    return master


def stop_master(master: subprocess.Popen[bytes]) -> None:
    master.terminate()
    master.wait()


def master_dead(site: Pair) -> Steps:
    stop_master(create_secondary(site, round(2 * site.heartbeat)))
    fix = yield
    fix.says("start or repair the master")
    master = start_master(site)
    yield
    site.client(f"ordain zone delete {SECONDARY} --wait")
    stop_master(master)


def master_went_back(site: Pair) -> Steps:
    def restart_with(master: subprocess.Popen[bytes], old: int, new: int) -> subprocess.Popen[bytes]:
        stop_master(master)
        edit(site.work / "master/zone", f"admin {old} ", f"admin {new} ")
        return start_master(site)

    master = restart_with(create_secondary(site, round(2 * site.heartbeat)), 1, 100)
    serves(site.SECOND, f"{SECONDARY} SOA", " 100 ")
    master = restart_with(master, 100, 50)
    fix = yield
    fix.says("no lower serial")
    master = restart_with(master, 50, 101)
    yield
    site.client(f"ordain zone delete {SECONDARY} --wait")
    stop_master(master)


def fill_disk(site: Pair, free: int) -> Path:
    filler = site.DATA / "filler"
    # The database must not grow between the two steps.
    site.send("ns1", signal.SIGSTOP)
    run(f"fallocate --length {shutil.disk_usage(site.DATA).free - free} {filler}")
    site.send("ns1", signal.SIGCONT)
    return filler


def disk_nearly_full(site: Pair) -> Steps:
    filler = fill_disk(site, 15 << 20)
    fix = yield
    fix.says("free space")
    run(fix.command("df"))
    filler.unlink()


def disk_full(site: Pair) -> Steps:
    # The write-ahead log is then new, so it has no allocated pages left to reuse.
    site.restart("ns1")
    filler = fill_disk(site, 0)
    fix = yield
    fix.says("free space")
    filler.unlink()
    yield
    site.change("--wait")


def copy_beside_original(site: Pair) -> Steps:
    folder = site.work / "copy"
    folder.mkdir()
    site.admin(f"ordain db backup {folder}/ordain.db")
    pools = Path(shutil.copy(POOLS, folder))
    # With the original's own file, commands would also read the original's file `environment`.
    config = Path(shutil.copy(site.ETC / "ordain.toml", folder))
    site.add("copy", Process(config, site.work / "copy.log", "127.0.0.1:9012", "https://127.0.0.1:9011"))
    own: Settings = {
        "database.url": f"sqlite:{folder}/ordain.db",
        "coordinator.state_path": folder / "coordinator",
        "pools.file": pools,
        "api.listen": "127.0.0.1:9011",
        "health.listen": "127.0.0.1:9012",
        "mdns.listen": "127.0.0.1:5354",
    }
    site.configure("copy", own)
    site.start("copy", health=503)
    site.watched = "copy"
    fix = yield
    pools.write_text(
        f"- name: default\n  ns_records: [{{ hostname: ns1.{ZONE}., priority: 1 }}]\n"
        f"  attributes: {{ ns_addresses_1: ns1.{ZONE}. 192.0.2.54 }}\n"
        "  nameservers: [{ host: 127.0.0.1, port: 5354 }]\n  targets: [{ type: native }]\n"
    )
    site.admin(fix.command("ordain pool update"))
    site.admin(fix.command("ordain db detach"))
    site.restart("copy")
    yield
    site.stop("copy")


def backup_overdue(site: Pair) -> Steps:
    """The failure begins when `max_age` has passed, which must leave the readers time to show OK after a backup."""
    max_age = round(12 * site.heartbeat)
    site.restart("ns1", {"backup.max_age": f"{max_age}s"})
    time.sleep(max_age)
    fix = yield
    site.admin(fix.command("ordain db backup").replace("FILE", f"{site.work}/overdue.db"))
    site.configure("ns1", {"backup.max_age": None})
    yield
    site.restart("ns1")


def join(site: Pair) -> None:
    code = site.new_server("ns3", site.THIRD)
    # The command restarts the first server.
    with site.unwatched:
        site.admin("ordain pool add-server", stdin=code)
    serves(site.THIRD, f"{ZONE} NS", "ns3")


def reload_pool(site: Pair) -> None:
    edit(POOLS, "- name: default\n", "- name: default\n  description: reloaded\n")
    site.send("ns1", signal.SIGHUP)
    wait_until("the pool has changed", lambda: "reloaded" in site.admin("ordain pool generate"))


def new_host_name(site: Pair) -> None:
    with site.unwatched:
        site.stop("ns1", signal.SIGKILL)
        site.configure("ns1", {"node.host": "renamed"})
        site.start("ns1")


def transfer_from_master(site: Pair) -> None:
    master = create_secondary(site, 3600)
    edit(site.work / "master/zone", "admin 1 ", "admin 77 ")
    run(f"rndc -c {site.work}/master/rndc.conf reload {SECONDARY}")
    serves("127.0.0.1 -p 5300", f"{SECONDARY} SOA", " 77 ")
    (zone,) = site.call("GET", f"/v2/zones?name={SECONDARY}.")["zones"]
    site.call("POST", f"/v2/zones/{zone['id']}/tasks/xfr", {})
    serves(site.SECOND, f"{SECONDARY} SOA", " 77 ")
    site.client(f"ordain zone delete {SECONDARY} --wait")
    stop_master(master)


def sign_zone(site: Pair) -> None:
    site.client(f"ordain zone dnssec enable {ZONE}")
    serves(site.SECOND, f"{ZONE} DNSKEY", "257 ")


def rotate_secrets_key(site: Pair) -> None:
    config = site.ETC / "ordain.toml"
    (old,) = tomllib.loads(config.read_text())["secrets"]["keys"]
    with site.unwatched:
        edit(config, f'"{old}"', f'"{new_secrets_key("next")}", "{old}"')
        site.restart("ns1")
    site.admin("runuser -u ordain -- ordain db seal")
