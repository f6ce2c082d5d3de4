"""Starts `ordain dev --ephemeral`, and wraps its controls."""

import json
import os
import shutil
import subprocess
import sysconfig
import urllib.error
import urllib.request
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Literal, Self

# Longer than the longest control, which is a skip of time.
TIMEOUT_SECONDS = 300
STOP_SECONDS = 30


class Error(Exception):
    """The server has not started, or has refused a request. `status` is then the HTTP status."""

    def __init__(self, message: str, status: int | None = None) -> None:
        super().__init__(message)
        self.status = status


class Server:
    """A server on free ports of loopback. It stops and deletes its data at `stop`, or when this process ends.

    api_url:            the root of Designate's and PowerDNS's APIs, without /v2
    auth_url:           where OpenStack's clients sign in, with a token as the secret
    token:              an admin's token, or None without `require_token`
    project:            the project of that admin
    dns_host, dns_port: the built-in name server
    nameservers:        the host and the port of each fake name server
    prepared:           what `set_up` has returned
    """

    def __init__(
        self,
        *,
        zone_files: Iterable[str | os.PathLike[str]] = (),
        nameservers: int = 0,
        require_token: bool = True,
        settings: Mapping[str, object] | None = None,
        set_up: Callable[["Server"], Any] | None = None,
    ) -> None:
        """Start the server.

        `settings` has keys of the configuration file, such as "central.quotas.zones". `set_up` is called once with the
        server, and every reset returns to the data that it leaves.
        """
        if isinstance(zone_files, str):
            raise TypeError("zone_files takes a list of files")
        command = [_find_program(), "dev", "--ephemeral", "--exit-with-parent", f"--nameservers={nameservers}"]
        command += [f"--zone-file={os.fspath(file)}" for file in zone_files]
        if require_token:
            command.append("--require-token")
        # The log goes to standard error, which pytest shows for a failed test.
        variables = {"ORDAIN__LOG__LEVEL": "error", **os.environ, **_as_variables(settings or {})}
        self._process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, env=variables)
        line = self._process.stdout.readline() if self._process.stdout else b""
        if not line:
            self.stop()
            raise Error(f"{command[0]} has not started; its standard error has the cause")
        ready = json.loads(line)
        self.api_url: str = ready["api_url"]
        self.auth_url: str = ready["auth_url"]
        self.control_url: str = ready["control_url"]
        self.token: str | None = ready["token"]
        self.project: str = ready["project"]
        self.dns_host: str = ready["dns_host"]
        self.dns_port: int = ready["dns_port"]
        self.nameservers: list[tuple[str, int]] = [(one["host"], one["port"]) for one in ready["nameservers"]]
        self.prepared: Any = None
        try:
            if set_up is not None:
                self.prepared = set_up(self)
                # The reset would discard a fault that is meant for the tests.
                self.check_faults_used()
                self.save_seed()
                self.reset()
        except BaseException:
            self.stop()
            raise
        self._has_new_seed = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        """Stop the server, and wait until it has deleted its data."""
        if self._process.stdout is None or self._process.stdout.closed:
            return
        self._process.terminate()
        try:
            self._process.communicate(timeout=STOP_SECONDS)
        finally:
            self._process.kill()

    def is_running(self) -> bool:
        """Return False once the server has stopped."""
        return self._process.poll() is None

    def api(self, method: str, path: str, body: object = None) -> Any:
        """Send a request as the admin, and return its JSON. It meets no fault, and is not listed."""
        headers = {"X-Auth-Token": self.token, "X-API-Key": self.token} if self.token else {}
        return _send(method, self.api_url + path, body, {"X-Ordain-Test-Set-Up": "true", **headers})

    def add_fault(
        self,
        method: str | None,
        path: str,
        *,
        project: str | None = None,
        query: Mapping[str, str] | None = None,
        body_contains: str | None = None,
        skip: int = 0,
        times: int | None = None,
        status: int | None = None,
        headers: Mapping[str, str] | None = None,
        body: str | None = None,
        carry_out: bool = False,
        delay: float | None = None,
        lose_response: bool = False,
    ) -> None:
        """Make requests fail. The oldest fault that matches applies.

        The method, or None for all, and the path choose the requests: `*` is one segment, and a final `**` the rest.
        `project`, `query` and `body_contains` narrow that. `skip` lets some pass first, and `times` limits the fault.

        `status` answers the request, with `headers` and `body`, and carries it out only with `carry_out`.
        `lose_response` carries it out and closes the connection. `delay` holds the outcome back, in seconds.
        """
        fault = {
            "method": method,
            "path": path,
            "project": project,
            "query": query,
            "body_contains": body_contains,
            "skip": skip,
            "times": times,
            "status": status,
            "headers": headers,
            "body": body,
            "carry_out": carry_out,
            "delay_ms": _as_millis(delay),
            "lose_response": lose_response,
        }
        self._control("POST", "/faults", fault)

    def check_faults_used(self) -> None:
        """Raise AssertionError if a fault has never fired, or less often than its `times`."""
        if faults := self._control("GET", "/faults/unused")["faults"]:
            raise AssertionError("; ".join(fault["message"] for fault in faults))

    def clear_faults(self) -> None:
        """Remove all faults. One that has never fired still counts as unused."""
        self._control("DELETE", "/faults")

    def requests(self) -> list[dict[str, Any]]:
        """List the requests to the API, with method, path, query, headers, body, project, user, status and time_ms."""
        return list(self._control("GET", "/requests")["requests"])

    def clear_requests(self) -> None:
        """Empty the list of requests."""
        self._control("DELETE", "/requests")

    def end_sessions(self) -> None:
        """End the sessions that clients have got at `auth_url`. Their credentials stay valid. Fails if there were none."""
        self._control("DELETE", "/sessions")

    def set_publishing(self, mode: Literal["normal", "held", "failing"]) -> None:
        """Keep changes PENDING and out of DNS, make them reach ERROR, or release them."""
        self._control("PUT", "/publishing", {"mode": mode})

    def wait_until_served(self) -> None:
        """Wait until the name servers serve all changes. Fails after a minute, or if publishing is not normal."""
        self._control("POST", "/publishing/wait")

    def set_nameserver(
        self,
        number: int,
        *,
        lag: float | None = None,
        behaviour: Literal["normal", "silent", "refusing", "failing"] | None = None,
    ) -> None:
        """Make a fake name server serve each later change `lag` seconds late, or fail. Numbers start at 1."""
        self._control("PATCH", f"/nameservers/{number}", {"lag_ms": _as_millis(lag), "behaviour": behaviour})

    def queries(self, number: int) -> list[dict[str, Any]]:
        """List the queries to a fake name server, with name, type and time_ms. Ordain's own are not among them."""
        return list(self._control("GET", f"/nameservers/{number}/queries")["queries"])

    def clear_queries(self, number: int) -> None:
        """Empty the list of a fake name server's queries."""
        self._control("DELETE", f"/nameservers/{number}/queries")

    def skip_time(self, seconds: float) -> None:
        """Advance the server's clock and run each periodic task, so that tokens expire and zones are purged."""
        self._control("POST", "/time/skip", {"seconds": seconds})

    def save_seed(self) -> None:
        """Keep the present data, such as zones, tokens and quotas, for every later `reset`."""
        self._control("POST", "/seed")
        self._has_new_seed = True

    def reset(self) -> None:
        """Return to the saved data, or to that of the start, and undo all controls. It closes all connections."""
        self._control("POST", "/reset")

    def _can_return_to_start(self) -> bool:
        return self.is_running() and not self._has_new_seed

    def _control(self, method: str, path: str, body: object = None) -> Any:
        return _send(method, self.control_url + path, body, {})


def _find_program() -> str:
    # A virtual environment that is not activated has its commands off the PATH.
    beside_python = shutil.which("ordain", path=sysconfig.get_path("scripts"))
    program = os.environ.get("ORDAIN_BIN") or beside_python or shutil.which("ordain")
    if program is None:
        raise Error("the command `ordain` is not installed; put it on the PATH, or name it in ORDAIN_BIN")
    return program


def _as_variables(settings: Mapping[str, object]) -> dict[str, str]:
    return {"ORDAIN_EPHEMERAL__" + key.replace(".", "__").upper(): _as_text(value) for key, value in settings.items()}


def _as_text(value: object) -> str:
    if isinstance(value, list | tuple):
        return ",".join(map(_as_text, value))
    return os.fspath(value) if isinstance(value, str | os.PathLike) else json.dumps(value)


def _as_millis(seconds: float | None) -> int | None:
    return None if seconds is None else round(seconds * 1000)


def _send(method: str, url: str, body: object, headers: dict[str, str]) -> Any:
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json", **headers}, method=method)
    # A proxy of the environment cannot reach this host's loopback.
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(request, timeout=TIMEOUT_SECONDS) as response:
            return json.loads(response.read() or "null")
    except urllib.error.HTTPError as refusal:
        with refusal:
            raise Error(f"{method} {url}: {refusal.read().decode(errors='replace')}", refusal.code) from None
