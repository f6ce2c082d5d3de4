"""Starts and stops a host's service, reads its reports, and repeats checks while it changes its state."""

import time
from collections.abc import Callable

from cluster.hosts import TIMEOUT, require, until
from pages import Failure

from equal_hosts.site import SERVICE_PID, THREE, Site

# What "within seconds" may take on a busy machine.
SECONDS = 15
CRITICAL = 2
NO_DNS = "answers no DNS"


def within(seconds: float, what: str, check: Callable[[], object]) -> None:
    """Repeats a check until it passes, for a behaviour that has a time limit."""
    start = time.monotonic()
    while True:
        try:
            check()
        except Failure as failure:
            require(time.monotonic() - start < seconds, f"not within {seconds} s: {what}: {failure}")
            time.sleep(0.5)
        else:
            print(f"after {time.monotonic() - start:.0f} s, {what}")
            return


def throughout(seconds: float, check: Callable[[], object], pause: float = 1) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        check()
        time.sleep(pause)


def holds_until(check: Callable[[], object], goal: Callable[[], object]) -> None:
    """Waits until `goal` passes, and requires that `check` never fails meanwhile."""
    deadline = time.monotonic() + TIMEOUT
    while True:
        check()
        try:
            goal()
        except Failure:
            if time.monotonic() > deadline:
                raise
            time.sleep(1)
        else:
            check()
            return


def start(site: Site, host: str) -> None:
    """Waits only until the process exists, because an unfit host may never report that it is ready."""
    script = """
        rm -f /var/log/pid
        setsid --fork systemctl start ordain &>/dev/null
        until [ -s /var/log/pid ]; do sleep 0.1; done
    """
    site.run(host, script)


def stop(site: Site, host: str) -> None:
    site.run(host, "systemctl stop ordain")


def kill(site: Site, host: str) -> None:
    site.signal(host, "KILL")
    await_end(site, host)


def await_end(site: Site, host: str) -> None:
    site.run(host, f"while [ -e /proc/{SERVICE_PID} ]; do sleep 0.05; done")


def restart(site: Site, host: str) -> None:
    stop(site, host)
    start(site, host)


def status(site: Site, host: str, wrapper: str = "") -> tuple[int, str]:
    printed, _, code = site.run(host, f"set +e; {wrapper} ordain status; printf '\\n%s' $?").rpartition("\n")
    return int(code), printed


def require_no_dns_reported(site: Site, host: str) -> None:
    code, printed = status(site, host)
    is_reported = code == CRITICAL and NO_DNS in printed.partition("\n")[0]
    require(is_reported, f"{host} answers no DNS, but its status exits with {code}:\n{printed}")


def health(site: Site, host: str, path: str = "/healthcheck") -> tuple[int, str]:
    script = f"curl --silent --max-time 20 --write-out '\\n%{{http_code}}' http://127.0.0.1:9002{path} || true"
    text, _, code = site.run(host, script).rpartition("\n")
    return int(code), text


def await_healthy(site: Site) -> None:
    for host in THREE:
        until(lambda host=host: site.run(host, "curl --silent --fail-with-body http://127.0.0.1:9002/healthcheck"))


def require_unhealthy(site: Site, host: str, *phrases: str) -> None:
    code, text = health(site, host)
    is_reported = code == 503 and all(phrase in text for phrase in phrases)
    require(is_reported, f"{host}: /healthcheck should fail with {phrases}, but gives {code} {text}")
