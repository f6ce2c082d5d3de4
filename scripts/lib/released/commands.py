"""Finds the `ordain` commands in a release's manual, and checks that today's binary accepts their arguments.

Invariant: no command is carried out, because many would change this machine or contact another. Each gets `--help`
after its arguments. The parser reads them in order, so it refuses an unknown command, option or value before it prints
the help. It does not get as far as missing or conflicting arguments, nor beyond a placeholder that it refuses, such as
`SERIAL`.
"""

import itertools
import re
import shlex
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from .build import Build

FENCED_BLOCK = re.compile(r"^ *```(\w*)[^\n]*\n(.*?)^ *```", re.MULTILINE | re.DOTALL)
INDENTED_LINE = re.compile(r"^ {4,}(\S.*)", re.MULTILINE)
CODE_SPAN = re.compile(r"`([^`]+)`")
SHELL_LANGUAGES = {"", "sh", "bash", "console"}

# The program's name, where it starts a command. Elsewhere, `ordain` is also the name of a user, a unit and a container.
PROGRAM = re.compile(
    r"""
    (?:
        ^ | [|;&(] | \$\s | \bif\s | ^ExecStart=
        | \s--\s                                    # runuser and kubectl
        | \bexec\s(?:--\S+\s)*\S+\s                 # podman and docker
        | \bsystemd-run\s.*-p\s\S+\s
    )
    \s*
    (?: sudo\s(?:-u\s\S+\s)? | \w+=\S*\s )*
    (?: (?:[\w./-]*/)?ordain | cargo\srun\s(?:--release\s)?-- )
    \s+(?=[a-z-])(?!ordain\s)
    """,
    re.VERBOSE,
)
OPERATOR = re.compile(r"[|;&<>()]+")
ALTERNATIVES = re.compile(r"[a-z-]+(\|[a-z-]+)+")
INVALID_PLACEHOLDER = re.compile(r"error: invalid value '[A-Z_]+' for ")


@dataclass(frozen=True, order=True)
class Command:
    arguments: tuple[str, ...]
    # A sentence may name an option without its value.
    is_in_prose: bool


def manual_pages(source: Path) -> list[str]:
    """The text of the README and of each page below docs/."""
    return [page.read_text() for page in [source / "README.md", *sorted((source / "docs").rglob("*.md"))]]


def documented_commands(source: Path) -> list[Command]:
    """The distinct commands in the README and the manual."""
    commands = set()
    for page in manual_pages(source):
        for line, is_in_prose in code_lines(page):
            for program in PROGRAM.finditer(line):
                for arguments in alternatives(arguments_of(line[program.end() :])):
                    commands.add(Command(arguments, is_in_prose))
    return sorted(commands)


def code_lines(page: str) -> Iterator[tuple[str, bool]]:
    """The lines of shell blocks and the code spans, each with whether it stands in prose."""
    page = re.sub(r"\\\n\s*", " ", page)
    for language, block in FENCED_BLOCK.findall(page):
        if language in SHELL_LANGUAGES:
            for line in block.splitlines():
                yield line, False
    prose = FENCED_BLOCK.sub("", page)
    for line in INDENTED_LINE.findall(prose):
        if "`" not in line:
            yield line, False
    for span in CODE_SPAN.findall(prose):
        yield " ".join(span.split()), True


def arguments_of(text: str) -> list[str]:
    """The words of a command, up to a comment, a shell operator, a substitution, or the notation of a synopsis."""
    lexer = shlex.shlex(text, posix=True, punctuation_chars=True)
    lexer.whitespace_split = True
    arguments = []
    for word in lexer:
        if OPERATOR.fullmatch(word) or word in ("$", "--") or word.startswith(("[", "…", "...")):
            break
        arguments.append(word)
    return arguments


def alternatives(arguments: list[str]) -> Iterator[tuple[str, ...]]:
    """Expands `db migrate|status` to two commands."""
    choices = [word.split("|") if ALTERNATIVES.fullmatch(word) else [word] for word in arguments]
    return itertools.product(*choices)


def refusal_of(command: Command, build: Build) -> str | None:
    """The command line and the parser's error, unless the command is accepted."""
    with tempfile.TemporaryDirectory() as folder:
        # The guides assume that `ordain dev` has made this folder, and the parser checks that it exists.
        Path(folder, "ordain-data").mkdir()
        result = subprocess.run(
            [str(build.binary), *command.arguments, "--help"],
            cwd=folder,
            env=build.environment(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
    if result.returncode == 0 or is_only_incomplete(command, result.stderr):
        return None
    return f"{shlex.join(['ordain', *command.arguments])}\n{result.stderr}"


def is_only_incomplete(command: Command, error: str) -> bool:
    """Whether the parser has stopped at a value that the manual leaves to the reader."""
    if INVALID_PLACEHOLDER.match(error):
        return True
    return command.is_in_prose and error.startswith(f"error: a value is required for '{command.arguments[-1]} ")
