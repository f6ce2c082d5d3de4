"""The six places that show the list of problems."""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from subprocess import CompletedProcess
from typing import Any

from kit import Failure, attempt
from sites import ENDED, Site, fetch

EXIT_CODES = {"OK": 0, "WARNING": 1, "CRITICAL": 2, "UNKNOWN": 3}
# The part that each type of the API's errors names.
ERROR_TYPES = {
    "database_unavailable": "database",
    "broker_away": "broker",
    "broker_blocked": "broker",
    "connection_lost": "broker",
    "held_back": "waiting",
    "unreachable": "service",
}


@dataclass(frozen=True)
class Entry:
    """A field is empty if the reader does not show it."""

    check: str
    problem: str = ""
    level: str = ""
    fix: str = ""

    def __str__(self) -> str:
        return f"[{self.check}] {self.level} {self.problem}"


def entries(report: Any) -> list[Entry]:
    return [Entry(one["check"], one["problem"], one["level"], one["fix"]) for one in report["findings"]]


def report_of(done: CompletedProcess[str]) -> Any:
    if not done.stdout:
        raise Failure(f"{done.args} printed no report: {done.stderr}")
    return json.loads(done.stdout)


def verdict(done: CompletedProcess[str]) -> list[Entry]:
    report = report_of(done)
    found = entries(report)
    level = max((one.level for one in found), key=EXIT_CODES.__getitem__, default="OK")
    is_unreadable = report["status"] == "UNKNOWN" and any(one.check == "database" for one in found)
    if done.returncode != EXIT_CODES[report["status"]] or not (report["status"] == level or is_unreadable):
        found.append(Entry("wrong verdict", f"{done.returncode}, {report['status']}: {report['problems']}"))
    return found


def status(site: Site) -> list[Entry]:
    has_database = site.processes[site.watched].service in ("", "central", "mdns")
    return verdict(attempt("ordain status --json", site.env("" if has_database else site.MAIN)))


def status_url(site: Site) -> list[Entry]:
    return verdict(attempt(f"ordain status --json --url {site.processes[site.watched].api}", site.client_env()))


def doctor(site: Site, on: str = "") -> list[Entry]:
    service = site.processes[on or site.watched].service
    done = attempt(f"ordain doctor --json {service and '--services'} {service}", site.env(on))
    found = entries(report_of(done))
    if done.returncode != bool(found):
        found.append(Entry("wrong verdict", f"the exit code is {done.returncode}"))
    return found


def api(site: Site) -> list[Entry]:
    """What the console displays: the list, or the error that comes in its place."""
    code, text = site.request("GET", "/v2/status/findings")
    if not text.startswith("{"):
        return [Entry("no answer", f"{code} {text}")]
    body = json.loads(text)
    return entries(body) if code == 200 else [Entry(ERROR_TYPES.get(body["type"], body["type"]), body["message"])]


def metric(site: Site) -> list[Entry]:
    code, text = fetch(f"http://{site.processes[site.watched].health}/metrics")
    samples = re.findall(r'^ordain_findings\{check="([^"]+)"\} (\d+)$', text, re.MULTILINE)
    if not samples:
        return [Entry("no answer", f"{code} {text[:200]}")]
    return [Entry(check) for check, count in samples for _ in range(int(count))]


class Log:
    """Follows the lines with which a process reports the beginning and the end of each problem."""

    def __init__(self, file: Path) -> None:
        self.file, self.offset = file, 0
        self.open: list[Entry] = []
        self.raised: list[Entry] = []

    def update(self) -> None:
        with self.file.open("rb") as file:
            file.seek(self.offset)
            lines = [line for line in file if line.endswith(b"\n")]
        self.offset += sum(map(len, lines))
        for line in (json.loads(line) for line in lines if line.startswith(b"{")):
            if line.get("message") in (ENDED, "drained"):
                self.open.clear()
            elif not line.get("target", "").endswith("::findings") or "check" not in line:
                continue
            elif "fix" in line:
                level = {"ERROR": "CRITICAL", "WARN": "WARNING"}[line["level"]]
                self.open.append(Entry(line["check"], line["problem"], level, line["fix"]))
                self.raised.append(self.open[-1])
            else:
                # The text of a problem can change while it lasts.
                same = [one for one in self.open if one.check == line["check"]]
                self.open.remove(next((one for one in same if one.problem == line["problem"]), same[0]))


LOGS: dict[Path, Log] = {}


def log_of(site: Site, name: str = "") -> Log:
    file = site.processes[name or site.watched].log
    LOGS.setdefault(file, Log(file)).update()
    return LOGS[file]


READERS: dict[str, Callable[[Site], list[Entry]]] = {
    "status": status,
    "url": status_url,
    "doctor": doctor,
    "api": api,
    "metric": metric,
    "log": lambda site: list(log_of(site).open),
}
