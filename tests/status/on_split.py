"""What the rows do only to separate services, with their RabbitMQ and BIND."""

import json
import re
import shutil
import signal
import time
from collections.abc import Callable
from pathlib import Path

from clusters import Split, write_config
from kit import Failure, attempt, run, wait_until
from on_cluster import new_secret
from rows import Steps, apply_as_told, begin
from sites import ZONE, Settings, edit

POOL_ID = "794ccc2c-d751-44fe-b57f-8894c9f5c842"


def key_statement(name: str, secret: str) -> str:
    return f'key "{name}" {{ algorithm hmac-sha256; secret "{secret}"; }};\n'


def rndc(site: Split, bind: str, command: str) -> None:
    """Waits for a BIND that is starting."""
    line = f"rndc -c {site.work}/{bind}/rndc.conf {command}"
    wait_until(f"`{line}` succeeds", lambda: attempt(line).returncode == 0)


def killed(*names: str, watched: str = Split.MAIN) -> Callable[[Split], Steps]:
    def steps(site: Split) -> Steps:
        site.kill(*names)
        site.watched = watched
        fix = yield
        fix.says(f"`systemctl restart ordain@{site.processes[names[0]].service}`")
        site.start(*names)

    return steps


def worker_gone(site: Split) -> Steps:
    site.stop("worker2")
    fix = yield
    site.admin(fix.command("ordain service clean"))
    yield
    site.start("worker2")


def host_lost(site: Split) -> Steps:
    def move(hosts: dict[str, str]) -> None:
        for name, host in hosts.items():
            site.configure(name, {"node.host": host})
        site.restart(*hosts)
        site.admin("ordain service clean")

    names = ("api2", "central2", "mdns2", "producer3", "worker2")
    move(dict.fromkeys(names, "shared"))
    begin(site)
    site.kill(*names)
    site.await_api()
    fix = yield
    units = fix.command("systemctl restart").split()
    site.start(*(name for name in names if f"ordain@{site.processes[name].service}" in units))
    yield
    move({name: name for name in names})


def broker_password(site: Split) -> Steps:
    """The api runs, but cannot report its return. The readers of the API fail if HAProxy uses it."""
    (url,) = site.settings("api2")["transport.amqp.urls"]
    before = site.configure("api2", {"transport.amqp.urls": [url.replace(":guest@", ":mistyped@")]})
    site.script("restart", "api2")
    site.await_health("api2", 503)
    site.await_api()
    fix = yield
    fix.says("`journalctl -u ordain@api`")
    site.configure("api2", before)
    apply_as_told(site, "api2", fix)


def broker_dead(site: Split) -> Steps:
    site.kill("rabbitmq")
    fix = yield
    fix.says("start RabbitMQ")
    site.start("rabbitmq", *site.processes)


def broker_alarm(command: str, too_strict: str, normal: str) -> Callable[[Split], Steps]:
    def steps(site: Split) -> Steps:
        site.script("rabbitmqctl", *command.split(), too_strict)
        fix = yield
        fix.says("end the alarm")
        site.script("rabbitmqctl", *command.split(), normal)

    return steps


def broker_certificate(site: Split) -> Steps:
    cert, key = site.work / "client.pem", site.work / "client.key"
    site.certificate(cert, key, 3)
    url = f"amqps://guest:guest@localhost:{site.BROKER_TLS_PORT}/%2f"
    tls: Settings = {"urls": [url], "ca_file": str(site.ca), "cert_file": str(cert), "key_file": str(key)}
    site.configure("sink2", {f"transport.amqp.{name}": value for name, value in tls.items()})
    site.restart("sink2")
    fix = yield
    fix.says("renew transport.amqp.cert_file")
    site.certificate(cert, key)
    apply_as_told(site, "sink2", fix)


def bind_dead(site: Split) -> Steps:
    site.kill("bind2")
    site.change()
    fix = yield
    for command, env in (("", site.env()), (f"--url {site.processes[site.MAIN].api}", site.client_env())):
        servers = json.loads(attempt(f"ordain status --json {command}", env).stdout)["nameservers"]
        healthy, dead = sorted(servers, key=lambda server: server["address"])
        if healthy["zones_behind"] or healthy["lag_seconds"] or healthy["error"] or not dead["zones_behind"]:
            raise Failure(f"only the dead server should lag: {servers}")
    fix.says("start or repair it")
    site.start("bind2")
    rndc(site, "bind2", "status")
    site.admin(fix.command("ordain pool recheck"))


def below_threshold(site: Split) -> Steps:
    def set_threshold(percentage: int | None) -> None:
        for name in site.running("worker"):
            site.configure(name, {"worker.threshold_percentage": percentage})
            site.restart(name)

    set_threshold(50)
    site.kill("bind2")
    site.change("--wait")
    fix = yield
    fix.says("start or repair it")
    site.start("bind2")
    rndc(site, "bind2", "status")
    site.admin(fix.command("ordain pool recheck"))
    yield
    set_threshold(None)


def bind_skips_masters(site: Split) -> Steps:
    """Connections for transfers fail for a moment, as after a crash, and BIND remembers that for ten minutes."""
    binds = ("bind1", "bind2")
    masters = (site.ports["mdns1"], site.ports["mdns2"])

    def change_is_skipped() -> bool:
        site.change()
        time.sleep(1)
        logs = [(site.work / f"{bind}.log").read_text() for bind in binds]
        return all(re.search(rf"#{port} .*unreachable \(cached\)", log) for log in logs for port in masters)

    # The rule for local addresses comes first, unless it is moved.
    run("ip rule add priority 2 table local")
    run("ip rule delete priority 0")
    run(f"ip rule add priority 1 ipproto tcp dport {'-'.join(masters)} unreachable")
    wait_until("BIND skips its masters", change_is_skipped)
    run("ip rule delete priority 1")
    fix = yield
    fix.says("restart BIND")
    site.restart(*binds)
    for bind in binds:
        rndc(site, bind, "status")
    site.admin(fix.command("ordain pool recheck"))


def tsig_key(site: Split) -> Steps:
    right, wrong, keys = new_secret(), new_secret(), site.work / "bind2/rndc.key"
    keys.write_text(keys.read_text() + key_statement("poll", wrong))
    rndc(site, "bind2", "reconfig")
    key = {"name": "poll", "algorithm": "hmac-sha256", "secret": right, "scope": "POOL", "resource_id": POOL_ID}
    key_id, port = site.call("POST", "/v2/tsigkeys", key)["id"], site.ports["bind2"]
    site.edit_pool(f"port: {port}}}", f"port: {port}, tsigkey_id: {key_id}}}")
    fix = yield
    fix.says("give the server the name, algorithm and secret")
    edit(keys, wrong, right)
    rndc(site, "bind2", "reconfig")
    site.admin(fix.command("ordain pool recheck"))


def rndc_key(site: Split) -> Steps:
    (site.work / "wrong.key").write_text(key_statement("ordain", new_secret()))
    site.edit_pool("bind2.key", "wrong.key")
    site.client("ordain zone create rndc.example")
    fix = yield
    fix.says("correct its options in the pool file")
    site.edit_pool("wrong.key", "bind2.key")
    site.admin(fix.command("ordain pool recheck"))


def rndc_key_without_change(site: Split) -> Steps:
    """No zone changes, so only the periodic check of the pool can find it."""
    workers, key = site.running("worker"), site.work / "bind2.key"
    for name in workers:
        site.configure(name, {"pools.check_interval": site.one_heartbeat()})
        site.restart(name)
    right = key.read_text()
    key.write_text(key_statement("ordain", new_secret()))
    fix = yield
    fix.says("rndc_key_file")
    key.write_text(right)
    site.admin(fix.command("ordain pool update"))
    yield
    for name in workers:
        site.configure(name, {"pools.check_interval": None})
        site.restart(name)


def pool_file_outdated(site: Split) -> Steps:
    name = site.running("central")[-1]
    site.edit_pool("priority: 2", "priority: 4", but=name)
    fix = yield
    fix.says("copy the current file there")
    shutil.copy(site.settings(site.MAIN)["pools.file"], site.settings(name)["pools.file"])
    site.send(name, signal.SIGHUP)


def pool_file_ignored(site: Split) -> Steps:
    name, change = "central2", ("priority: 1", "priority: 3")
    own, generated = Path(site.settings(name)["pools.file"]), site.work / "generated.yaml"
    site.admin("ordain pool use-database")
    before = site.admin("ordain pool generate")
    edit(own, *change)
    site.send(name, signal.SIGHUP)
    fix = yield
    if site.admin("ordain pool generate") != before:
        raise Failure("the edited file was applied")
    site.admin(fix.command("ordain pool generate").replace("FILE", str(generated)))
    edit(generated, *change)
    site.admin(fix.command("ordain pool update").replace("FILE", str(generated)))
    fix.says("remove [pools] from that host's configuration, and restart it")
    with_file = site.configure(name, {"pools.file": None})
    site.restart(name)
    yield
    # The workers now use the rndc keys from the database.
    site.client("ordain zone create ignored.example --wait")
    site.client("ordain zone delete ignored.example --wait")
    # No command leads back to pool files, which other rows need.
    site.sql("DELETE FROM pool_definitions WHERE pool = ''")
    edit(own, *reversed(change))
    site.admin("ordain pool update")
    site.configure(name, with_file)
    site.restart(*site.running("central"))


def version_bind(site: Split) -> Steps:
    tenant = site.admin("ordain token create tenant --project tenant").strip()
    site.client("ordain zone create version.bind.", tenant)
    fix = yield
    zone = json.loads(site.client("ordain zone show version.bind. --json", tenant))
    if zone["status"] != "ERROR" or not zone["status_reason"]:
        raise Failure(f"the tenant is not told: {zone}")
    (pool,) = site.call("GET", "/v2/status/propagation")["pools"]
    if any(server["error"] for server in pool["nameservers"]):
        raise Failure(f"a name server is blamed: {pool}")
    site.client(fix.command("ordain zone delete").replace("ZONE", "version.bind.") + " --wait", tenant)


def plain_commands(site: Split) -> None:
    """A fresh shell on a host that has the files of examples/split."""
    etc = Path("/etc/ordain")
    etc.mkdir(exist_ok=True)
    central = site.settings("central1")
    (etc / "environment").write_text(f"ORDAIN__DATABASE__URL={central.pop('database.url')}\n")
    write_config(etc / "central.toml", central)
    write_config(etc / "producer.toml", site.settings("producer1"))
    for command in ("ordain service list", "ordain status", "ordain cluster status"):
        if "producer1" not in (printed := run(command)):
            raise Failure(f"`{command}` has not found the deployment: {printed}")
    if Path("/var/lib/ordain/ordain.db").exists():
        raise Failure("a command has created a database")
    shutil.rmtree(etc)


def new_names(site: Split) -> None:
    """Replaces instances as Kubernetes does, after an orderly stop and after a crash."""
    for name, how in (("api2", "stop"), ("worker2", "kill")):
        site.configure(name, {"node.host": f"{name}-new"})
        site.stop(name, how=how)
        site.start(name)


def retransfer(site: Split) -> None:
    query = f"dig @127.0.0.1 -p {site.ports['bind2']} {ZONE} SOA +short"
    before = run(query)
    site.admin("ordain pool recheck --retransfer")
    wait_until("BIND has a new serial", lambda: run(query) not in ("", before))


def restart_bind(site: Split) -> None:
    site.stop("bind1")
    site.change()
    site.start("bind1")
    site.change("--wait")


def reload_pool(site: Split) -> None:
    site.edit_pool("- name: default\n", "- name: default\n  description: reloaded\n")
