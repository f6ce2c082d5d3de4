"""Stands in for the kubelet: runs the manifest's container with the Containerfile's entry point, user and variables."""

import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path

import yaml
from kit import ROOT, Failure, output_of, require
from network import DOMAIN, RESOLV_CONF, Network

WORK = Path("/run/kubernetes")
# A further field, such as another probe, needs code here.
CONTAINER_FIELDS = {"name", "image", "args", "env", "ports", "readinessProbe", "securityContext", "volumeMounts"}
# Only the scheduler reads the requests.
CONTAINER_FIELDS |= {"resources"}


def of_image(instruction: str) -> list[str]:
    return re.findall(rf"^{instruction} (.+)$", (ROOT / "Containerfile").read_text(), re.MULTILINE)


def bind(source: Path, target: Path, *, read_only: bool) -> None:
    target.mkdir(parents=True, exist_ok=True)
    output_of("mount", "--bind", "-o", "ro" if read_only else "rw", source, target)


class Manifest:
    def __init__(self, file: Path) -> None:
        documents = yaml.safe_load_all(file.read_text())
        self.objects = {(document["kind"], document["metadata"]["name"]): document for document in documents}
        self.files = self.objects["ConfigMap", "ordain"]["data"]
        self.stateful_set = self.objects["StatefulSet", "ordain"]["spec"]
        self.pod = self.stateful_set["template"]["spec"]
        (self.container,) = self.pod["containers"]
        require(set(self.container) == CONTAINER_FIELDS, f"the test runs exactly these fields: {CONTAINER_FIELDS}")

    def container_port(self, name: str, protocol: str = "TCP") -> int:
        for port in self.container["ports"]:
            if (port["name"], port.get("protocol", "TCP")) == (name, protocol):
                return port["containerPort"]
        raise Failure(f"the container has no {protocol} port {name}")

    def target_port(self, pod: str, service: str, number: int, protocol: str = "TCP") -> int:
        """Returns the port of this pod to which a Service leads."""
        spec = self.objects["Service", service]["spec"]
        labels = self.stateful_set["template"]["metadata"]["labels"] | {"statefulset.kubernetes.io/pod-name": pod}
        require(spec["selector"].items() <= labels.items(), f"the Service {service} does not select {pod}")
        for port in spec["ports"]:
            if (port["port"], port.get("protocol", "TCP")) == (number, protocol):
                return self.container_port(port["targetPort"], protocol)
        raise Failure(f"the Service {service} has no {protocol} port {number}")


class Pod:
    address: str
    root: Path
    process: subprocess.Popen[bytes]

    def __init__(self, name: str, manifest: Manifest, network: Network, secrets: dict[str, dict[str, str]]) -> None:
        self.name, self.manifest, self.network, self.secrets = name, manifest, network, secrets
        self.full_name = f"{name}.{manifest.stateful_set['serviceName']}.{DOMAIN}"

    def environment(self) -> dict[str, str]:
        defined: dict[str, str] = {}
        for variable in self.manifest.container["env"]:
            match variable:
                case {"value": text}:
                    value = re.sub(r"\$\((\w+)\)", lambda found: defined.get(found[1], found[0]), text)
                case {"valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}:
                    value = self.name
                case {"valueFrom": {"secretKeyRef": {"name": secret, "key": key}}}:
                    value = self.secrets[secret][key]
                case _:
                    raise Failure(f"the test cannot set {variable}")
            defined[variable["name"]] = value
        image = dict(line.split("=", 1) for line in of_image("ENV"))
        # No parent zone can be reached, which `ordain status` would report.
        defined["ORDAIN__DELEGATION__CHECK_INTERVAL"] = "0s"
        return {"PATH": "/image:/usr/sbin:/usr/bin", **image, **defined}

    def volume(self, name: str) -> Path:
        claims = [claim["metadata"]["name"] for claim in self.manifest.stateful_set["volumeClaimTemplates"]]
        if name in claims:
            folder = WORK / "claims" / f"{name}-{self.name}"
            folder.mkdir(parents=True, exist_ok=True)
        else:
            folder = Path(tempfile.mkdtemp(dir=WORK))
            (volume,) = (volume for volume in self.manifest.pod["volumes"] if volume["name"] == name)
            if "emptyDir" not in volume:
                for file, text in self.manifest.objects["ConfigMap", volume["configMap"]["name"]]["data"].items():
                    (folder / file).write_text(text)
        shutil.chown(folder, group=self.manifest.pod["securityContext"]["fsGroup"])
        folder.chmod(0o2775)
        return folder

    def make_root(self) -> Path:
        """The image's user can write only to the volumes."""
        root = Path(tempfile.mkdtemp(dir=WORK))
        root.chmod(0o755)
        bind(Path("/usr"), root / "usr", read_only=True)
        bind(Path("/etc/ssl/certs"), root / "etc/ssl/certs", read_only=True)
        bind(WORK / "image", root / "image", read_only=True)
        for name in ("lib", "lib64"):
            (root / name).symlink_to(f"usr/{name}")
        (root / "proc").mkdir()
        (root / "etc/resolv.conf").write_text(RESOLV_CONF)
        (root / "etc/hosts").write_text(f"127.0.0.1 localhost\n{self.address} {self.full_name} {self.name}\n")
        for mount in self.manifest.container["volumeMounts"]:
            target = root / mount["mountPath"].lstrip("/")
            bind(self.volume(mount["name"]), target, read_only=mount.get("readOnly", False))
        return root

    def inside(self, command: list[str]) -> list[str]:
        user, group = of_image("USER")[0].split(":")
        volume_group = self.manifest.pod["securityContext"]["fsGroup"]
        return [
            *("nsenter", f"--net=/run/netns/{self.name}"),
            *("unshare", "--pid", "--fork", f"--root={self.root}", "--mount-proc"),
            *("setpriv", f"--reuid={user}", f"--regid={group}", f"--groups={volume_group}"),
            *("--no-new-privs", "--bounding-set=-all"),
            *command,
        ]

    def start(self) -> None:
        """The pod gets a new address. Its name leads there only after `publish`, as with a cache."""
        self.address = self.network.attach(self.name)
        self.root = self.make_root()
        command = self.inside(json.loads(of_image("ENTRYPOINT")[0]) + self.manifest.container["args"])
        with (WORK / f"{self.name}.log").open("a") as log:
            self.process = subprocess.Popen(command, env=self.environment(), stdout=log, stderr=log)

    def publish(self) -> None:
        self.network.records[self.full_name] = self.address

    def end(self, how: signal.Signals) -> int:
        # The server is the only child of unshare.
        os.kill(int(output_of("pgrep", "--parent", str(self.process.pid))), how)
        return self.process.wait(self.manifest.pod["terminationGracePeriodSeconds"])

    def delete(self) -> None:
        require(self.end(signal.SIGTERM) == 0, f"{self.name} did not stop cleanly")
        self.network.detach(self.name)
        del self.network.records[self.full_name]

    def lose_node(self) -> None:
        """The peers see no connection close, and the name still leads to the dead address."""
        self.network.detach(self.name)
        self.end(signal.SIGKILL)

    def is_ready(self) -> bool:
        """Runs the probe, without its initial delay."""
        require(self.process.poll() is None, f"{self.name} has exited")
        probe = self.manifest.container["readinessProbe"]
        port = self.manifest.container_port(probe["httpGet"]["port"])
        connection = HTTPConnection(self.address, port, timeout=probe.get("timeoutSeconds", 1))
        with closing(connection), suppress(OSError):
            connection.request("GET", probe["httpGet"]["path"])
            return connection.getresponse().status == 200
        return False

    def execute(self, *command: str, status: int | None = 0) -> str:
        """Like `kubectl exec`. Requires the exit code unless it is None, and returns standard output."""
        result = subprocess.run(
            self.inside(list(command)), env=self.environment(), capture_output=True, text=True, timeout=120, check=False
        )
        problem = f"`{' '.join(command)}` in {self.name} gave {result.returncode}:\n{result.stdout}{result.stderr}"
        require(status in (None, result.returncode), problem)
        return result.stdout
