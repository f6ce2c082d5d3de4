"""Follows "A cluster on Kubernetes" of the manual with the manifest's pods. tests/release/kubernetes.sh starts this."""

import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
import tomllib
from collections.abc import Callable
from http.client import HTTPConnection
from pathlib import Path

import pages
from kit import ROOT, Failure, flatten, output_of, require, until
from network import NODE, RESOLVER, Network
from pages import INSTALL_REFERENCE
from pods import WORK, Manifest, Pod

TIMEOUT = 120
# The settings of `ordain init --cluster` that have other values in a pod.
OWN_VALUES = {
    "api.drain_delay",
    "api.listen",
    "coordinator.raft.listen",
    "coordinator.raft.peers",
    "coordinator.state_path",
    "health.listen",
    "mdns.allow_transfer",
    "mdns.listen",
    "mdns.rate_limit.exempt",
    "pools.file",
}


def eventually(check: Callable[..., object], *arguments: object) -> None:
    until(lambda: check(*arguments), 0.2, TIMEOUT, errors=(Failure, OSError, subprocess.CalledProcessError))


def documented(start: str) -> list[str]:
    return shlex.split(pages.span(INSTALL_REFERENCE, start))


def documented_secrets() -> dict[str, dict[str, str]]:
    """Fills the Secret from the commands in the manual's table."""
    page = (ROOT / INSTALL_REFERENCE).read_text()
    rows = re.findall(r"^\| `(\w+)` \| The output of `([^`]+)`", page, re.MULTILINE)
    values = {key: output_of("sh", "-c", command).strip() for key, command in rows}
    values[pages.span(INSTALL_REFERENCE, "DATABASE_URL")] = Database.url("ordain")
    return {documented("kubectl create secret generic")[4]: values}


class Database:
    def __init__(self) -> None:
        (WORK / "pg_hba.conf").write_text("host all ordain samenet trust\n")
        self.start()

    @staticmethod
    def url(name: str) -> str:
        return f"postgresql://ordain@{NODE}/{name}"

    def start(self) -> None:
        command = [ROOT / "scripts/lib/postgres_serve.sh", WORK / "postgres", "5432"]
        settings = [f"listen_addresses={NODE}", f"hba_file={WORK}/pg_hba.conf"]
        with (WORK / "postgres.log").open("a") as log:
            self.process = subprocess.Popen([*command, *settings], stdout=log, stderr=log)
        eventually(output_of, "pg_isready", "--dbname", self.url("postgres"))

    def create(self, name: str) -> None:
        output_of("psql", "--no-psqlrc", self.url("postgres"), "--command", f"CREATE DATABASE {name}")

    def stop(self) -> None:
        self.process.send_signal(signal.SIGINT)
        self.process.wait(TIMEOUT)


class Cluster:
    def __init__(self) -> None:
        self.manifest = Manifest(ROOT / documented("kubectl apply --filename packaging/kubernetes-cluster")[-1])
        network, secrets = Network(), documented_secrets()
        names = [f"ordain-{number}" for number in range(self.manifest.stateful_set["replicas"])]
        self.pods = [Pod(name, self.manifest, network, secrets) for name in names]
        self.database = Database()
        self.token = ""
        self.changes = 0

    def pod(self, name: str) -> Pod:
        return next(pod for pod in self.pods if pod.name == name)

    def execute_documented(self, start: str) -> str:
        _kubectl, _exec, name, _separator, *command = documented(start)
        return self.pod(name).execute(*command)

    def client(self, pod: Pod, *arguments: str) -> str:
        return pod.execute("env", f"ORDAIN_TOKEN={self.token}", "ordain", *arguments)

    def expect_answer(self, pod: Pod, name: str, address: str) -> None:
        for protocol, option in (("UDP", "+notcp"), ("TCP", "+tcp")):
            port = self.manifest.target_port(pod.name, f"ordain-ns{self.pods.index(pod) + 1}", 53, protocol)
            answer = output_of("dig", f"@{pod.address}", "-p", str(port), name, "+short", option).strip()
            require(answer == address, f"{pod.name} answers {name} with {answer!r}, not with {address}")

    def expect_last_change(self, pod: Pod) -> None:
        self.expect_answer(pod, "www.example.org", f"198.51.100.{self.changes}")

    def change_through_each(self, pods: list[Pod]) -> None:
        for writer in pods:
            self.changes += 1
            self.client(writer, "record", "set", "example.org", "www", "A", f"198.51.100.{self.changes}", "--wait")
            for pod in pods:
                eventually(self.expect_last_change, pod)

    def wait_until_healthy(self) -> None:
        for pod in self.pods:
            eventually(expect_ready, pod)
            eventually(expect_http, pod, self.manifest.container_port("health"), "/healthcheck", 200)
            eventually(expect_three_voters, pod)
            eventually(expect_status, pod, r"\AOK")


def expect_ready(pod: Pod) -> None:
    require(pod.is_ready(), f"{pod.name} is not ready")


def expect_http(pod: Pod, port: int, path: str, status: int) -> None:
    connection = HTTPConnection(pod.address, port, timeout=10)
    connection.request("GET", path)
    response = connection.getresponse()
    body = response.read().decode()
    connection.close()
    require(response.status == status, f"{path} of {pod.name} gave {response.status}, not {status}: {body}")


def expect_status(pod: Pod, pattern: str) -> None:
    text = pod.execute("ordain", "status", status=None)
    require(re.search(pattern, text), f"the status in {pod.name} lacks /{pattern}/:\n{text}")


def expect_three_voters(pod: Pod) -> None:
    text = pod.execute("ordain", "cluster", "status")
    roles = re.findall(r"^.*ordain-peers:9005 .*?\b(leader|voter|learner)\b", text, re.MULTILINE)
    require(sorted(roles) == ["leader", "voter", "voter"], f"{pod.name} does not see three voters:\n{text}")


def settings_are_those_of_init(cluster: Cluster) -> None:
    cluster.database.create("model")
    folder = WORK / "model"
    folder.mkdir()
    command = [WORK / "image/ordain", "init", "--cluster", "--as", "ns1.example.org", "--resolver", RESOLVER]
    command += [f"--ns=ns{number}.example.org=127.0.0.{number}" for number in (1, 2, 3)]
    command += ["--config", folder / "ordain.toml", "--data-dir", folder]
    subprocess.run(command, input=Database.url("model") + "\n", text=True, stdout=subprocess.DEVNULL, check=True)
    settings = dict(flatten(tomllib.loads(cluster.manifest.files["ordain.toml"])))
    variables = cluster.pods[0].environment()
    for key, value in flatten(tomllib.loads((folder / "ordain.toml").read_text())):
        if "ORDAIN__" + key.upper().replace(".", "__") not in variables:
            require(key in settings, f"init sets {key}, and the manifest does not")
            require(key in OWN_VALUES or settings[key] == value, f"init sets {key} to {value}, not {settings[key]}")


def pods_form_a_cluster(cluster: Cluster) -> None:
    stateful_set = cluster.manifest.stateful_set
    peers = cluster.manifest.objects["Service", stateful_set["serviceName"]]["spec"]
    require(stateful_set["podManagementPolicy"] == "Parallel", "the pods would not start together")
    require(peers["clusterIP"] == "None" and peers["publishNotReadyAddresses"], "starting pods would have no names")
    cluster.database.create("ordain")
    for pod in cluster.pods:
        cluster.manifest.target_port(pod.name, stateful_set["serviceName"], 9005)
        pod.start()
    for pod in cluster.pods:
        eventually(expect_http, pod, cluster.manifest.container_port("health"), "/healthcheck/live", 200)
        pod.publish()
    cluster.wait_until_healthy()
    cluster.token = cluster.execute_documented("kubectl exec ordain-0 -- ordain token create").strip()
    cluster.execute_documented("kubectl exec ordain-0 -- ordain status")


def all_pods_answer_a_zone(cluster: Cluster) -> None:
    cluster.client(cluster.pods[1], "zone", "create", "example.org", "--wait")
    cluster.change_through_each(cluster.pods)
    for pod in cluster.pods:
        cluster.expect_answer(pod, "ns3.example.org", "192.0.2.3")
        expect_http(pod, cluster.manifest.target_port(pod.name, "ordain", 9001), "/v2/zones", 401)
        pod.execute("ordain", "doctor")


def rolling_restart_applies_a_changed_pool(cluster: Cluster) -> None:
    files = cluster.manifest.files
    files["pools.yaml"] = files["pools.yaml"].replace("192.0.2.", "203.0.113.")
    for pod in reversed(cluster.pods):
        pod.delete()
        cluster.change_through_each([other for other in cluster.pods if other is not pod])
        pod.start()
        pod.publish()
        eventually(expect_ready, pod)
        cluster.expect_last_change(pod)
    cluster.wait_until_healthy()
    for pod in cluster.pods:
        eventually(cluster.expect_answer, pod, "ns3.example.org", "203.0.113.3")
    # The verdict ignores a recent problem, so look at each name server's line.
    eventually(expect_status, cluster.pods[0], r"(?s)(\): no problem.*){3}")


def lost_pod_returns_at_a_new_address(cluster: Cluster) -> None:
    lost, *others = cluster.pods
    lost.lose_node()
    cluster.change_through_each(others)
    eventually(expect_status, others[0], rf"\A.*the host {lost.name} is lost")
    lost.start()
    eventually(expect_ready, lost)
    lost.publish()
    cluster.wait_until_healthy()
    cluster.change_through_each(cluster.pods)


def lost_volume_is_replaced(cluster: Cluster) -> None:
    claim, name = (word.partition("/")[2] for word in documented("kubectl delete pvc/")[2:])
    pod = cluster.pod(name)
    pod.delete()
    shutil.rmtree(WORK / "claims" / claim)
    pod.start()
    pod.publish()
    eventually(expect_ready, pod)
    cluster.expect_last_change(pod)
    eventually(expect_status, cluster.pods[0], f"ordain cluster replace {name} {name}")
    cluster.execute_documented("kubectl exec ordain-0 -- ordain cluster replace")
    cluster.wait_until_healthy()
    cluster.change_through_each(cluster.pods)


def pods_answer_and_are_ready_without_the_database(cluster: Cluster) -> None:
    restarted, *others = cluster.pods
    cluster.database.stop()
    restarted.delete()
    restarted.start()
    restarted.publish()
    for pod in cluster.pods:
        eventually(expect_http, pod, cluster.manifest.container_port("health"), "/healthcheck", 503)
    eventually(expect_ready, restarted)
    for pod in (restarted, *others):
        expect_ready(pod)
        cluster.expect_last_change(pod)
    cluster.database.start()
    cluster.wait_until_healthy()
    cluster.change_through_each(cluster.pods)


STEPS = (
    settings_are_those_of_init,
    pods_form_a_cluster,
    all_pods_answer_a_zone,
    rolling_restart_applies_a_changed_pool,
    lost_pod_returns_at_a_new_address,
    lost_volume_is_replaced,
    pods_answer_and_are_ready_without_the_database,
)


def main(binary: Path) -> None:
    require(os.getpid() == 1, "not in a private PID namespace")
    os.umask(0o022)
    for folder in ("/run", "/dev/shm"):
        output_of("mount", "-t", "tmpfs", "none", folder)
    (WORK / "image").mkdir(parents=True)
    shutil.copyfile(binary, WORK / "image/ordain")
    (WORK / "image/ordain").chmod(0o755)
    cluster = Cluster()
    for step in STEPS:
        print(f"--- {step.__name__.replace('_', ' ')}")
        start = time.monotonic()
        step(cluster)
        print(f"passed after {time.monotonic() - start:.0f} s")


if __name__ == "__main__":
    try:
        main(Path(sys.argv[1]))
    except (Failure, OSError, subprocess.SubprocessError) as failure:
        for file in sorted(WORK.glob("*.log")):
            print(f"{file.name} ends:", *file.read_text().splitlines()[-20:], sep="\n")
        sys.exit(f"FAILED: {failure}")
