#!/usr/bin/env python3
"""Stands in for systemctl in a namespace without systemd, for the installed ordain.service.

It runs the unit's command with its user, environment and capability, and waits for its readiness notification.
The pid and the log are in the folder $UNIT_STATE.
"""

import os
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

STATE = Path(os.environ["UNIT_STATE"])
NOTIFY = Path("/run/notify")
TIMEOUT = 120
# The tarball's and the package's, in the order in which systemd searches.
UNITS = [Path(prefix, "lib/systemd/system/ordain.service") for prefix in ("/usr/local", "/")]


def unit_value(key: str) -> str:
    lines = next(unit for unit in UNITS if unit.exists()).read_text().splitlines()
    return next(line.partition("=")[2] for line in lines if line.startswith(f"{key}="))


def running() -> int | None:
    try:
        pid = int((STATE / "pid").read_text())
        return pid if Path(f"/proc/{pid}/cmdline").read_bytes() else None
    except OSError:
        return None


def start() -> None:
    NOTIFY.unlink(missing_ok=True)
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    listener.bind(str(NOTIFY))
    NOTIFY.chmod(0o777)
    listener.settimeout(TIMEOUT)
    capability = "+" + unit_value("AmbientCapabilities").lower().removeprefix("cap_")
    command = ["env", "-i", f"NOTIFY_SOCKET={NOTIFY}", unit_value("Environment")]
    command += ["setpriv", "--reuid", unit_value("User"), "--regid", unit_value("Group"), "--clear-groups"]
    command += ["--no-new-privs", "--inh-caps", capability, "--ambient-caps", capability]
    command += unit_value("ExecStart").split()
    with (STATE / "log").open("ab") as log:
        umask = int(unit_value("UMask"), 8)
        service = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd="/", umask=umask)
    (STATE / "pid").write_text(str(service.pid))
    while b"READY=1" not in listener.recv(4096).split():
        pass


def stop(pid: int) -> None:
    os.kill(pid, signal.SIGTERM)
    deadline = time.monotonic() + TIMEOUT
    while running():
        if time.monotonic() > deadline:
            raise SystemExit("the service does not stop")
        time.sleep(0.02)


def main() -> None:
    match sys.argv[1:], running():
        case ["enable", "--now", "ordain"] | ["start" | "restart" | "reload-or-restart", "ordain"], None:
            start()
        case ["stop", "ordain"], int(pid):
            stop(pid)
        case ["restart", "ordain"], int(pid):
            stop(pid)
            start()
        case ["reload-or-restart", "ordain"], int(pid):
            os.kill(pid, signal.SIGHUP)
        case arguments, _:
            raise SystemExit(f"unexpected: systemctl {arguments}")


if __name__ == "__main__":
    main()
