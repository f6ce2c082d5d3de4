"""Starts and stops a host's service, and reads its reports."""


from kit import require, until

from equal_hosts.site import SERVICE_PID, THREE, Site

# What "within seconds" may take on a busy machine.
SECONDS = 15
# For its first 30 s without a database, a host yields to another one that has read a later heartbeat.
SECONDS_FROM_COPY = 30 + SECONDS
CRITICAL = 2
NO_DNS = "answers no DNS"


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
