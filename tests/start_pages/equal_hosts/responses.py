"""Records a host's responses to many queries and zone transfers, so that a scenario can compare them."""

import re
import subprocess
from collections.abc import Iterable
from dataclasses import dataclass

from kit import require

from equal_hosts.resolver import SERVFAIL, SILENCE
from equal_hosts.site import ADDRESSES

# Shorter than the four seconds for which a query can wait for the database.
QUERY_TIMEOUT = 3
DIG = ("dig", "+norecurse", "+nocookie", "+tries=1", f"+timeout={QUERY_TIMEOUT}", "+noall", "+comments", "+answer")


@dataclass(frozen=True)
class Request:
    name: str
    kind: str
    # As for `dig -y`.
    key: str = ""


@dataclass(frozen=True)
class Response:
    code: str
    flags: str = ""
    # Each has its section, its TTL and its data.
    records: frozenset[str] = frozenset()


Responses = dict[Request, Response]


def parse(output: str, request: Request) -> Response:
    """Reads all messages of one response."""
    headers = re.findall(r"status: (\w+).*\n;; flags:([^;]*);", output)
    if not headers:
        return Response(SILENCE)
    records, section, is_signed = [], "", False
    for line in output.splitlines():
        if line.endswith("SECTION:"):
            section = line.split()[1]
        elif section == "TSIG" and line:
            is_signed = True
        elif line and not line.startswith(";"):
            records.append(" ".join([section, *line.split()]))
    code, flags = headers[-1]
    if code == "NOERROR":
        is_verified = is_signed and "verify" not in output
        require(is_verified or not request.key, f"the response to {request} has no valid TSIG record:\n{output[:2000]}")
        if request.kind == "AXFR" and sum(record.split()[4] == "SOA" for record in records) != 2:
            return Response(SILENCE)
    return Response(code, flags, frozenset(records))


def send(host: str, request: Request) -> Response:
    key = ["-y", request.key] if request.key else []
    command = [*DIG, "+authority", "+additional", "+dnssec", *key, f"@{ADDRESSES[host]}", request.name, request.kind]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    return parse(done.stdout, request)


def record(host: str, requests: Iterable[Request]) -> Responses:
    return {request: send(host, request) for request in requests}


def require_responses(host: str, wanted: Responses, *, may_fail: bool = False) -> None:
    """With `may_fail`, SERVFAIL and silence pass too, but no other difference."""
    for request, expected in wanted.items():
        found = send(host, request)
        require(
            found == expected or (may_fail and found.code in (SERVFAIL, SILENCE)),
            f"{host} gives {found.code}{found.flags} for {request}, and should give {expected.code}{expected.flags}; "
            f"missing: {sorted(expected.records - found.records)[:3]}, extra: {sorted(found.records - expected.records)[:3]}",
        )
