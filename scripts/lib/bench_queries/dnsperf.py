"""The usual load tool. Unlike the benchmark's own client, it sleeps until a response arrives, so the server wakes it."""

import re
import subprocess

from .cases import Case
from .client import PUBLIC_ADDRESS


def offer(port: int, case: Case, lines: str, rate: int, seconds: float) -> int:
    """Returns the number of responses, and ends the run if one is lost or has a wrong code."""
    command = ["dnsperf", "-s", "127.0.0.1", "-p", str(port), "-a", PUBLIC_ADDRESS, "-d", lines]
    command += ["-Q", str(rate), "-l", str(seconds), "-D" if case.zones.denial else "-e"]
    # With the default size, its own socket drops large responses.
    command += ["-b", "1024"]
    report = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    code = "NXDOMAIN" if case.question == "missing" else "NOERROR"
    answered = re.search(rf"Queries lost: +0 .*Response codes: +{code} (\d+) \(100", report, re.DOTALL)
    if not answered:
        raise SystemExit(f"{case}: a response is lost or wrong\n{report[-1000:]}")
    return int(answered[1])
