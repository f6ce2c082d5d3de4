"""What the rows do to the cluster of scripts/cluster."""

import base64
import json
import os
import shutil
import signal
from collections.abc import Callable

from rows import Steps, apply_as_told, begin
from sites import ZONE, Cluster, Failure, Settings, attempt, edit, run, wait_until

POOL_ID = "794ccc2c-d751-44fe-b57f-8894c9f5c842"


def new_secret() -> str:
    return base64.b64encode(os.urandom(32)).decode()


def key_statement(name: str, secret: str) -> str:
    return f'key "{name}" {{ algorithm hmac-sha256; secret "{secret}"; }};\n'


def rndc(site: Cluster, bind: str, command: str) -> None:
    """Waits for a BIND that is starting."""
    line = f"rndc -c {site.work}/{bind}/rndc.conf {command}"
    wait_until(f"`{line}` succeeds", lambda: attempt(line).returncode == 0)


def killed(*names: str, watched: str = Cluster.MAIN) -> Callable[[Cluster], Steps]:
    def steps(site: Cluster) -> Steps:
        site.kill(*names)
        site.watched = watched
        fix = yield
        fix.says(f"`systemctl restart ordain@{site.processes[names[0]].service}`")
        site.start(*names)

    return steps


def host_replaced(site: Cluster) -> Steps:
    site.kill("worker2")
    site.configure("worker2", {"node.host": "worker3"})
    site.start("worker2")
    fix = yield
    site.admin(fix.command("ordain service clean"))


def broker_dead(site: Cluster) -> Steps:
    site.kill("rabbitmq")
    fix = yield
    fix.says("start RabbitMQ")
    site.start("rabbitmq", *site.processes)


def broker_alarm(command: str, too_strict: str, normal: str) -> Callable[[Cluster], Steps]:
    def steps(site: Cluster) -> Steps:
        site.script("rabbitmqctl", *command.split(), too_strict)
        fix = yield
        fix.says("end the alarm")
        site.script("rabbitmqctl", *command.split(), normal)

    return steps


def broker_certificate(site: Cluster) -> Steps:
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


def database_dead(site: Cluster) -> Steps:
    site.stop("postgres")
    fix = yield
    fix.says("start or repair the database")
    site.start("postgres")


def raft_disk_lost(site: Cluster) -> Steps:
    site.kill("producer3")
    shutil.rmtree(site.work / "producer3.coordinator")
    site.script("start", "producer3")
    fix = yield
    site.admin(fix.command("ordain cluster replace"), "producer1")


def producer_removed(site: Cluster) -> Steps:
    site.admin("ordain cluster remove producer3", "producer1")
    fix = yield
    site.admin(fix.command("ordain cluster add "), "producer1")
    site.admin(fix.command("ordain cluster promote"), "producer1")


def raft_secret(site: Cluster) -> Steps:
    before = site.configure("producer3", {"coordinator.raft.secret": new_secret()})
    site.script("restart", "producer3")
    fix = yield
    fix.says("[coordinator.raft] secret")
    site.configure("producer3", before)
    site.restart("producer3")


def raft_certificate(site: Cluster) -> Steps:
    for name in site.PRODUCERS:
        cert, key = site.work / f"{name}.pem", site.work / f"{name}.key"
        site.certificate(cert, key)
        tls = {"secret": None, "ca_file": str(site.ca), "cert_file": str(cert), "key_file": str(key)}
        site.configure(name, {f"coordinator.raft.{option}": value for option, value in tls.items()})
    # The change from the secret to TLS stops all producers, which is not this row's failure.
    site.restart(*site.PRODUCERS)
    begin(site)
    site.certificate(cert, key, 3)
    fix = yield
    fix.says("renew coordinator.raft.cert_file")
    site.certificate(cert, key)
    apply_as_told(site, "producer3", fix)


def bind_dead(site: Cluster) -> Steps:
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


def tsig_key(site: Cluster) -> Steps:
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


def rndc_key(site: Cluster) -> Steps:
    (site.work / "wrong.key").write_text(key_statement("ordain", new_secret()))
    site.edit_pool("bind2.key", "wrong.key")
    site.client("ordain zone create rndc.example")
    fix = yield
    fix.says("correct its options in the pool file")
    site.edit_pool("wrong.key", "bind2.key")
    site.admin(fix.command("ordain pool recheck"))


def pool_file_outdated(site: Cluster) -> Steps:
    site.edit_pool("priority: 2}", "priority: 3}", ("central1",))
    fix = yield
    fix.says("copy the current file there")
    shutil.copy(site.work / "central1.yaml", site.work / "central2.yaml")
    site.send("central2", signal.SIGHUP)


def version_bind(site: Cluster) -> Steps:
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


def rolling_restart(site: Cluster) -> None:
    for name in site.processes:
        with site.unwatched:
            site.watched = "central2" if name == "central1" else "central1"
        site.restart(name)
    site.change("--wait")


def reload_pool(site: Cluster) -> None:
    site.edit_pool("- name: default\n", "- name: default\n  description: reloaded\n")


def retransfer(site: Cluster) -> None:
    query = f"dig @127.0.0.1 -p {site.ports['bind2']} {ZONE} SOA +short"
    before = run(query)
    site.admin("ordain pool recheck --retransfer")
    wait_until("BIND has a new serial", lambda: run(query) not in ("", before))


def restart_bind(site: Cluster) -> None:
    site.stop("bind1")
    site.change()
    site.start("bind1")
    site.change("--wait")
