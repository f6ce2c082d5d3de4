#!/usr/bin/env python3
"""Stands in for systemctl on a host of the example cluster.

`reboot` only stops the units, and `default` starts the enabled ones. Nothing restarts a unit that has crashed.
"""

import os
import shlex
import signal
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

STATE = Path("/run/units")
# The user, the file of variables and the command of each unit.
UNITS = {
    "ordain": ("ordain", "/etc/ordain/environment", "ordain serve --config /etc/ordain/%i.toml --services %i"),
    "named": ("root", os.devnull, "named -g -n 1"),
    "haproxy": ("root", os.devnull, "haproxy -Ws -f /etc/haproxy/haproxy.cfg"),
    "rabbitmq-server": ("root", os.devnull, "rabbitmq-server"),
    "etcd": ("etcd", "/etc/default/etcd", "etcd"),
    "patroni": ("postgres", os.devnull, "patroni /etc/patroni/config.yml"),
}


def running(unit: str) -> int | None:
    try:
        pid = int((STATE / f"{unit}.pid").read_text())
        return None if ") Z " in Path(f"/proc/{pid}/stat").read_text() else pid
    except OSError:
        return None


def start(unit: str) -> None:
    if running(unit):
        return
    name, _, instance = unit.partition("@")
    user, file, command = UNITS[name]
    notify = STATE / f"{unit}.socket"
    notify.unlink(missing_ok=True)
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    listener.bind(str(notify))
    listener.settimeout(1)
    notify.chmod(0o777)
    waits = "--no-block" not in sys.argv and name != "patroni"
    variables = {key: os.environ[key] for key in ("PATH", "LANG", "HOME", "PGBACKREST_LOCK_PATH")}
    # No parent zone can be reached, which `ordain status` would report.
    variables["ORDAIN__DELEGATION__CHECK_INTERVAL"] = "0s"
    variables |= {"STATE_DIRECTORY": "/var/lib/ordain"} if name == "ordain" else {}
    variables |= dict(line.split("=", 1) for line in shlex.split(Path(file).read_text(), comments=True))
    variables |= {"NOTIFY_SOCKET": str(notify)} if waits else {}
    words = ["setpriv", "--reuid", user, "--regid", user, "--init-groups", *command.replace("%i", instance).split()]
    with Path(f"/var/log/{unit}.log").open("ab") as log:
        process = subprocess.Popen(
            words, env=variables, cwd="/", stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
        )
    (STATE / f"{unit}.pid").write_text(str(process.pid))
    while waits:
        try:
            waits = b"READY=1" not in listener.recv(4096).split()
        except TimeoutError:
            if process.poll() is not None:
                sys.exit(f"{unit} has failed")


def stop(unit: str) -> None:
    if pid := running(unit):
        os.kill(pid, signal.SIGTERM)
    while running(unit):
        time.sleep(0.05)


def act(verb: str, unit: str) -> None:
    match verb, unit:
        case "start", "ordain-backup":
            command = Path("/etc/systemd/system/ordain-backup.service").read_text().partition("ExecStart=")[2]
            subprocess.run(["runuser", "-u", "postgres", "--", *command.split()], check=True)
        case "start" | "default", _:
            start(unit)
        case "stop" | "reboot", _:
            stop(unit)
        case "restart", _:
            stop(unit)
            start(unit)
        case "enable", _ if "--now" in sys.argv:
            (STATE / f"{unit}.enabled").touch()
            start(unit)
        case "disable", _ if "--now" in sys.argv:
            (STATE / f"{unit}.enabled").unlink()
            stop(unit)
        case "reload", "haproxy" | "ordain@central":
            os.kill(running(unit), signal.SIGUSR2 if unit == "haproxy" else signal.SIGHUP)
        case "kill", _:
            os.kill(running(unit), signal.Signals[sys.argv[2].replace("--signal=", "SIG")])
        case _:
            sys.exit(f"unexpected: {sys.argv}")


def main() -> None:
    verb, *names = (word for word in sys.argv[1:] if not word.startswith("--"))
    units = []
    for name in names or ["*"]:
        units += [file.stem for file in STATE.glob(f"{name}.enabled")] if "*" in name else [name]
    with ThreadPoolExecutor(len(units)) as pool:
        list(pool.map(lambda unit: act(verb, unit), units))


if __name__ == "__main__":
    main()
