"""Runs commands."""

import os
import shlex
import subprocess
from pathlib import Path

from .base import Failure


def output_of(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def attempt(command: str, env: dict[str, str] | None = None, stdin: str = "") -> subprocess.CompletedProcess[str]:
    words, variables = shlex.split(command), os.environ | (env or {})
    return subprocess.run(words, env=variables, input=stdin, capture_output=True, text=True, timeout=300, check=False)


def run(command: str, env: dict[str, str] | None = None, stdin: str = "") -> str:
    done = attempt(command, env, stdin)
    if done.returncode:
        raise Failure(f"`{command}` gave {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout


def isolated(seconds: float, *command: str) -> list[str]:
    """Gives a command private namespaces and a time limit. Every process that it starts ends with it."""
    limit = ["timeout", "--signal=KILL", "--foreground", str(seconds)]
    return [*limit, "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", *command]
