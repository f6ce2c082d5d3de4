#!/usr/bin/env python3
"""Stands in for systemctl in a namespace without systemd. Tests copy this file alone, so it cannot import the kit.

The installed ordain.service runs with its unit's command, user, environment and capability. Its pid and log are in
the folder $UNIT_STATE, by default /var/log. `EXAMPLE_UNITS` describes the units of the example cluster, for which
`reboot` only stops the enabled ones, and `default` starts them. Nothing restarts a unit that has crashed.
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

INSTALLED = "ordain"
INSTALLED_STATE = Path(os.environ.get("UNIT_STATE", "/var/log"))
# The installed unit's limit for a start or a stop. For the other units, the caller sets the limit.
TIMEOUT = 120
STATE = Path("/run/units")
# The user, the file of variables and the command of each unit.
EXAMPLE_UNITS = {
    "ordain@": ("ordain", "/etc/ordain/environment", "ordain serve --config /etc/ordain/%i.toml --services %i"),
    "named": ("root", os.devnull, "named -g -n 1"),
    "haproxy": ("root", os.devnull, "haproxy -Ws -f /etc/haproxy/haproxy.cfg"),
    "rabbitmq-server": ("root", os.devnull, "rabbitmq-server"),
    "etcd": ("etcd", "/etc/default/etcd", "etcd"),
    "patroni": ("postgres", os.devnull, "patroni /etc/patroni/config.yml"),
}
# The tarball's and the package's, in the order in which systemd searches.
FOLDERS = [Path(prefix, "lib/systemd/system") for prefix in ("/usr/local", "/")]


def unit_file(unit: str) -> Path:
    return next(folder / unit for folder in FOLDERS if (folder / unit).exists())


def unit_value(key: str, unit: str = "ordain.service") -> str:
    lines = unit_file(unit).read_text().splitlines()
    return next(line.partition("=")[2] for line in lines if line.startswith(f"{key}="))


def as_user_of(unit: str) -> list[str]:
    """Returns the start of a command line, which more options of setpriv may follow."""
    file = Path(unit_value("EnvironmentFile", unit).removeprefix("-"))
    variables = [unit_value("Environment", unit), *(file.read_text().split() if file.exists() else [])]
    # Most scenarios have no parent zones, which `ordain status` would report. Releases before 0.5.0 refuse the key.
    config = Path("/etc/ordain/ordain.toml")
    if config.exists() and "[delegation]" in config.read_text() and not Path("/run/registry").exists():
        variables.insert(0, "ORDAIN__DELEGATION__CHECK_INTERVAL=0s")
    variables.append(f"STATE_DIRECTORY=/var/lib/{unit_value('StateDirectory', unit)}")
    user = ["--reuid", unit_value("User", unit), "--regid", unit_value("Group", unit), "--clear-groups"]
    return ["env", "-i", f"NOTIFY_SOCKET={STATE / INSTALLED}.socket", *variables, "setpriv", *user, "--no-new-privs"]


def enable(unit: str) -> None:
    for wanting in unit_value("WantedBy", unit).split():
        link = Path(f"/etc/systemd/system/{wanting}.wants/{unit}")
        link.parent.mkdir(parents=True, exist_ok=True)
        link.unlink(missing_ok=True)
        link.symlink_to(unit_file(unit))


def run_once(unit: str) -> None:
    command = as_user_of(unit) + unit_value("ExecStart", unit).split()
    subprocess.run(command, check=True, stdin=subprocess.DEVNULL, cwd="/", umask=int(unit_value("UMask", unit), 8))


def pid_file(unit: str) -> Path:
    return INSTALLED_STATE / "pid" if unit == INSTALLED else STATE / f"{unit}.pid"


def running(unit: str) -> int | None:
    try:
        pid = int(pid_file(unit).read_text())
        return pid if Path(f"/proc/{pid}/cmdline").read_bytes() else None
    except OSError:
        return None


def listen(unit: str, timeout: float) -> socket.socket:
    """Opens the socket for the unit's readiness notification."""
    file = STATE / f"{unit}.socket"
    file.unlink(missing_ok=True)
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    listener.bind(str(file))
    file.chmod(0o777)
    listener.settimeout(timeout)
    return listener


def start_installed() -> None:
    listener = listen(INSTALLED, TIMEOUT)
    capability = "+" + unit_value("AmbientCapabilities").lower().removeprefix("cap_")
    command = [*as_user_of("ordain.service"), "--inh-caps", capability, "--ambient-caps", capability]
    command += unit_value("ExecStart").split()
    with (INSTALLED_STATE / "log").open("ab") as log:
        umask = int(unit_value("UMask"), 8)
        service = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd="/", umask=umask)
    pid_file(INSTALLED).write_text(str(service.pid))
    # A service that ends before it is ready would otherwise stay a zombie until the timeout.
    signal.signal(signal.SIGCHLD, lambda *_: sys.exit("the service has ended"))
    while b"READY=1" not in listener.recv(4096).split():
        pass


def start_example(unit: str) -> None:
    if running(unit):
        return
    name, at, instance = unit.partition("@")
    user, file, command = EXAMPLE_UNITS[name + at]
    listener = listen(unit, 1)
    waits = "--no-block" not in sys.argv and name != "patroni"
    variables = {key: os.environ[key] for key in ("PATH", "LANG", "HOME", "PGBACKREST_LOCK_PATH") if key in os.environ}
    # No parent zone can be reached, which `ordain status` would report.
    variables["ORDAIN__DELEGATION__CHECK_INTERVAL"] = "0s"
    variables |= {"STATE_DIRECTORY": "/var/lib/ordain"} if name == "ordain" else {}
    variables |= dict(line.split("=", 1) for line in shlex.split(Path(file).read_text(), comments=True))
    variables |= {"NOTIFY_SOCKET": listener.getsockname()} if waits else {}
    words = ["setpriv", "--reuid", user, "--regid", user, "--init-groups", *command.replace("%i", instance).split()]
    with Path(f"/var/log/{unit}.log").open("ab") as log:
        process = subprocess.Popen(
            words, env=variables, cwd="/", stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
        )
    pid_file(unit).write_text(str(process.pid))
    while waits:
        try:
            waits = b"READY=1" not in listener.recv(4096).split()
        except TimeoutError:
            if process.poll() is not None:
                sys.exit(f"{unit} has failed")


def stop(unit: str) -> None:
    if pid := running(unit):
        os.kill(pid, signal.SIGTERM)
    deadline = time.monotonic() + TIMEOUT
    while running(unit):
        if unit == INSTALLED and time.monotonic() > deadline:
            sys.exit("the service does not stop")
        time.sleep(0.02)


def restart_installed() -> None:
    """As in systemd, the job goes on if its caller is killed. The package's script waits for only ten seconds."""
    if job := os.fork():
        sys.exit(os.waitstatus_to_exitcode(os.waitpid(job, 0)[1]))
    os.setsid()
    stop(INSTALLED)
    start_installed()


def act_on_example(verb: str, unit: str) -> None:
    match verb, unit, running(unit):
        case "start", "ordain-backup", _:
            command = Path("/etc/systemd/system/ordain-backup.service").read_text().partition("ExecStart=")[2]
            subprocess.run(["runuser", "-u", "postgres", "--", *command.split()], check=True)
        case _ if "@" not in unit and unit not in EXAMPLE_UNITS:
            sys.exit(f"unexpected: {sys.argv}")
        case "start" | "default", _, _:
            start_example(unit)
        case "stop" | "reboot", _, _:
            stop(unit)
        case "restart", _, _:
            stop(unit)
            start_example(unit)
        case "enable", _, _ if "--now" in sys.argv:
            (STATE / f"{unit}.enabled").touch()
            start_example(unit)
        case "disable", _, _ if "--now" in sys.argv:
            (STATE / f"{unit}.enabled").unlink()
            stop(unit)
        case "reload", "haproxy" | "ordain@central", int(pid):
            os.kill(pid, signal.SIGUSR2 if unit == "haproxy" else signal.SIGHUP)
        case "kill", _, int(pid):
            os.kill(pid, signal.Signals[sys.argv[2].replace("--signal=", "SIG")])
        case _:
            sys.exit(f"unexpected: {sys.argv}")


def main() -> None:
    STATE.mkdir(exist_ok=True)
    # Whatever the caller's umask, the units' users must reach their sockets.
    STATE.chmod(0o755)
    match sys.argv[1:], running(INSTALLED):
        case ["enable", "--now", "ordain"] | ["start" | "restart" | "reload-or-restart", "ordain"], None:
            start_installed()
        case ["stop", "ordain"] | ["disable", "--now", "ordain"], int():
            stop(INSTALLED)
        case ["restart" | "try-restart", "ordain" | "ordain.service"], int():
            restart_installed()
        case ["reload" | "reload-or-restart", "ordain"], int(pid):
            os.kill(pid, signal.SIGHUP)
        case ["reload", "nginx" | "caddy" as proxy], _:
            subprocess.run(shlex.split(unit_value("ExecReload", f"{proxy}.service")), check=True)
        case ["start" | "stop" | "restart" | "reload" as verb, "postgresql"], _:
            # Like systemctl, it succeeds for a server that has stopped already, for which pg_ctlcluster exits with 2.
            code = subprocess.run(["pg_ctlcluster", "15", "main", verb], check=False).returncode
            sys.exit(0 if (verb, code) == ("stop", 2) else code)
        case ["try-restart", "ordain" | "ordain.service"], None:
            pass
        case ["enable", "--now", "ordain"] | ["start", "ordain"] | ["--system", "daemon-reload"], _:
            pass
        case ["enable", "ordain-db-backup.timer" as unit], _:
            enable(unit)
        case ["start", "ordain-db-backup.service" as unit], _:
            run_once(unit)
        case arguments, _:
            action, *names = (word for word in arguments if not word.startswith("--"))
            units = []
            for name in names or ["*"]:
                units += [file.stem for file in STATE.glob(f"{name}.enabled")] if "*" in name else [name]
            with ThreadPoolExecutor(len(units)) as pool:
                list(pool.map(lambda unit: act_on_example(action, unit), units))


if __name__ == "__main__":
    main()
