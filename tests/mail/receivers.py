"""Writes generated SPF and DKIM records to a server of its own, and fails unless exactly those get a warning that
pyspf or dkimpy finds broken. Both libraries get their DNS answers from the generator, so nothing is looked up.
"""

import argparse
import json
import subprocess
import sys
import tempfile
from http.client import HTTPConnection, HTTPMessage
from random import Random
from typing import Any
from urllib.parse import urlsplit

import dkim_cases
import spf_cases
from case import ZONE, Case, strings

CASES_PER_KIND = 100


def post(address: str, path: str, body: dict[str, Any]) -> tuple[dict[str, Any], HTTPMessage]:
    connection = HTTPConnection(address, timeout=60)
    try:
        connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
        response = connection.getresponse()
        reply = json.load(response)
    finally:
        connection.close()
    if response.status not in (201, 202):
        sys.exit(f"POST {path} with {body} gave {response.status}: {reply}")
    return reply, response.headers


def write(address: str, zone_id: str, name: str, text: str) -> list[str]:
    """Creates a TXT recordset, and returns the warnings in the response."""
    record = " ".join(f'"{part}"' for part in strings(text))
    body = {"name": f"{name}.", "type": "TXT", "records": [record]}
    _, headers = post(address, f"/v2/zones/{zone_id}/recordsets", body)
    return headers.get_all("X-Ordain-Warning", [])


def count_disagreements(address: str, cases: list[Case]) -> int:
    zone, _ = post(address, "/v2/zones", {"name": f"{ZONE}.", "email": f"hostmaster@{ZONE}"})
    count = 0
    for case in cases:
        for name, text in case.others.items():
            write(address, zone["id"], name, text)
        warnings = write(address, zone["id"], case.name, case.text)
        if bool(warnings) != bool(case.failure):
            count += 1
            print(f"{case.name} ({case.change}): {case.text[:200]}")
            print(f"  receiver: {case.failure or 'works'}\n  Ordain: {' | '.join(warnings) or 'no warning'}")
    return count


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("ordain", help="the path of the binary")
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()

    cases = []
    for generate in (spf_cases.generate, dkim_cases.generate):
        generated = generate(Random(arguments.seed), CASES_PER_KIND)
        broken = sum(bool(case.failure) for case in generated)
        if not 0.4 <= broken / len(generated) <= 0.6:
            sys.exit(f"{generate.__module__}: the receiver finds {broken} of {len(generated)} broken, not about half")
        cases += generated

    command = [arguments.ordain, "dev", "--ephemeral", "--exit-with-parent"]
    with (
        tempfile.TemporaryFile("w+") as log,
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True) as server,
    ):
        try:
            ready = server.stdout.readline() if server.stdout else ""
            if not ready:
                log.seek(0)
                sys.exit(f"the server did not start:\n{log.read()}")
            disagreements = count_disagreements(urlsplit(json.loads(ready)["api_url"]).netloc, cases)
        finally:
            server.terminate()
    print(f"seed {arguments.seed}: the receivers agree on {len(cases) - disagreements} of {len(cases)} records")
    return 1 if disagreements else 0


if __name__ == "__main__":
    sys.exit(main())
