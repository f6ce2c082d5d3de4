"""What the rows do to Raft. Together they follow the remedy of each of its problems."""

import json
import shutil
import signal
from pathlib import Path

from clusters import Cluster
from kit import Failure, attempt, run, wait_until
from on_cluster import new_secret
from rows import Remedy, Steps, apply_as_told, begin, next_remedy


def last(site: Cluster) -> str:
    return site.running("producer")[-1]


def address(site: Cluster, name: str) -> str:
    return str(site.settings(name)["coordinator.raft.listen"])


def state(site: Cluster, name: str) -> Path:
    return Path(site.settings(name)["coordinator.state_path"])


def operate(site: Cluster, command: str) -> str:
    return site.admin(command, site.running("producer")[0])


def members(site: Cluster) -> dict[int, object]:
    status = json.loads(operate(site, "ordain cluster status --json"))["status"]
    return {member["node"]: member["peer"] for member in status["members"]}


def restart_empty(site: Cluster, *names: str, how: str = "stop") -> None:
    site.stop(*names, how=how)
    for name in names:
        shutil.rmtree(state(site, name))
    site.start_unhealthy(*names)


def replace_as_told(site: Cluster, fix: Remedy) -> None:
    site.await_health(last(site))
    operate(site, fix.command("ordain cluster replace").replace("ADDRESS", address(site, last(site))))


def disk_lost(site: Cluster) -> Steps:
    restart_empty(site, last(site), how="kill")
    fix = yield
    advice = [line for line in site.processes[last(site)].log.read_text().splitlines() if "as a learner" in line]
    if not advice or fix.command("ordain cluster replace") not in advice[-1]:
        raise Failure(f"the learner's log does not agree with the remedy: {advice}")
    replace_as_told(site, fix)


def disk_full(site: Cluster) -> Steps:
    name = last(site)
    disk = site.work / "small-disk"
    run(f"mount --mkdir -t tmpfs -o size=16m none {disk}")
    site.stop(name)
    shutil.move(state(site, name), disk / "state")
    site.configure(name, {"coordinator.state_path": str(disk / "state")})
    site.start(name)
    # The space that the log has reserved would last for minutes.
    site.send(name, signal.SIGSTOP)
    run(f"fallocate --dig-holes {max(disk.glob('state/log-*'))}")
    run(f"fallocate --length {shutil.disk_usage(disk).free} {disk}/filler")
    site.send(name, signal.SIGCONT)

    def write_fails() -> bool:
        # Adding a member again changes nothing, but fills the last block of the log.
        attempt(f"ordain cluster add {address(site, name)}", site.env(name))
        return "disk is full" in site.processes[name].log.read_text()

    wait_until("Raft cannot write", write_fails)
    fix = yield
    fix.says("free or repair the disk")
    (disk / "filler").unlink()


def member_gone(site: Cluster) -> Steps:
    site.stop(last(site))
    site.admin("ordain service clean")
    fix = yield
    fix.says("start a new node")
    restart_empty(site, last(site))
    replace_as_told(site, fix)


def removed(site: Cluster) -> Steps:
    operate(site, f"ordain cluster remove {address(site, last(site))}")
    fix = yield
    operate(site, fix.command("ordain cluster add "))
    operate(site, fix.command("ordain cluster promote"))


def learner(site: Cluster) -> Steps:
    for verb in ("remove", "add"):
        operate(site, f"ordain cluster {verb} {address(site, last(site))}")
    fix = yield
    operate(site, fix.command("ordain cluster promote"))


def expect_refusal(site: Cluster, name: str, cause: str) -> None:
    service = site.processes[name].service
    done = attempt(f"timeout 30 ordain serve {service and '--services'} {service}", site.env(name))
    printed = done.stdout + done.stderr
    if done.returncode != 1 or cause not in printed or "[coordinator.raft] advertise" not in printed:
        raise Failure(f"the copy has ended with {done.returncode}: {printed}")


def identity_copied(site: Cluster) -> Steps:
    """A lost member is rebuilt with another's state, and then with another's `advertise`."""
    _, original, copy = site.running("producer")
    members_before = members(site)
    site.kill(copy)
    shutil.rmtree(state(site, copy))
    site.send(original, signal.SIGSTOP)
    shutil.copytree(state(site, original), state(site, copy))
    site.send(original, signal.SIGCONT)
    expect_refusal(site, copy, "state_path is a copy")
    shutil.rmtree(state(site, copy))
    before = site.configure(copy, {"coordinator.raft.advertise": address(site, original)})
    expect_refusal(site, copy, "has that address")
    yield
    if members(site) != members_before:
        raise Failure(f"the members were {members_before}, and are {members(site)}")
    site.configure(copy, before)
    site.start(copy)
    replace_as_told(site, next_remedy(site, "lost its state_path"))


def two_clusters(site: Cluster) -> Steps:
    name = last(site)
    before = site.configure(name, {"coordinator.raft.peers": [address(site, name)]})
    restart_empty(site, name)
    fix = yield
    fix.says("producers do not share one coordinator")
    fix.says("peers, stop it, delete the files acknowledged")
    site.configure(name, before)
    restart_empty(site, name)
    replace_as_told(site, fix)


def wrong_secrets(site: Cluster, names: list[str], remedy: str) -> Steps:
    before = {name: site.configure(name, {"coordinator.raft.secret": new_secret()}) for name in names}
    site.stop(*names)
    site.start_unhealthy(*names)
    fix = yield
    fix.says(remedy)
    for name in names:
        site.configure(name, before[name])
    site.restart(*names)


def secret(site: Cluster) -> Steps:
    return wrong_secrets(site, [last(site)], "[coordinator.raft] secret")


def no_majority(site: Cluster) -> Steps:
    return wrong_secrets(site, site.running("producer")[1:], "compare the [coordinator.raft] secret")


def majority_lost(site: Cluster) -> Steps:
    restart_empty(site, *site.running("producer")[1:], how="kill")
    fix = yield
    fix.says("stop each other member, delete the files acknowledged")
    survivor = site.running("producer")[0]
    site.stop(survivor)
    for pattern in ("acknowledged", "log-*", "snapshot"):
        for file in state(site, survivor).glob(pattern):
            file.unlink()
    site.start_unhealthy(survivor)


def not_formed(site: Cluster) -> Steps:
    """The copy starts before the owner of its address, so only the bootstrap can notice it."""
    copy, *others = site.running("producer")
    site.stop(*others)
    before = site.configure(copy, {"coordinator.raft.advertise": address(site, last(site))})
    restart_empty(site, copy)
    restart_empty(site, *others)
    fix = yield
    fix.says("its own address in advertise")
    if "set [coordinator.raft] advertise" not in site.processes[copy].log.read_text():
        raise Failure("the log of the copy does not name the key")
    site.configure(copy, before)
    site.restart(copy)


def certificate(site: Cluster) -> Steps:
    before = {}
    for name in site.running("producer"):
        cert, key = site.work / f"{name}.pem", site.work / f"{name}.key"
        site.certificate(cert, key)
        tls = {"secret": None, "ca_file": str(site.ca), "cert_file": str(cert), "key_file": str(key)}
        before[name] = site.configure(name, {f"coordinator.raft.{option}": value for option, value in tls.items()})
    # The change from the secret to TLS stops all producers, which is not this row's failure.
    site.restart(*before)
    begin(site)
    site.certificate(cert, key, 3)
    fix = yield
    fix.says("renew coordinator.raft.cert_file")
    site.certificate(cert, key)
    apply_as_told(site, last(site), fix)
    yield
    for name, settings in before.items():
        site.configure(name, settings)
    site.restart(*before)
