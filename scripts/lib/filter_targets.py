"""Prints cargo's options for the test programs that a nextest filter can match, so that no others are built.

Each alternative of the filter must be limited by `binary(NAME)` or `kind(lib)`. Otherwise all programs are named.
"""

import re
import sys
from pathlib import Path

ALL = ["--tests"]
ROOT = Path(__file__).resolve().parents[2]


def split(text: str, operators: str) -> list[str]:
    """Splits at the operators that are outside all parentheses."""
    parts, depth = [""], 0
    for character in text:
        depth += {"(": 1, ")": -1}.get(character, 0)
        if depth == 0 and character in operators:
            parts.append("")
        else:
            parts[-1] += character
    return [part.strip() for part in parts]


def target(factor: str) -> str | None:
    """The option for the only programs that this factor of an alternative allows, if it is that simple."""
    if factor == "kind(lib)":
        return "--lib"
    name = re.fullmatch(r"binary\(=?(\w+)\)", factor)
    if name and any((ROOT / folder / name[1] / "main.rs").exists() for folder in ("tests", "raft/tests")):
        return f"--test={name[1]}"
    return None


def targets(expression: str) -> list[str]:
    # An escaped or bracketed parenthesis in a pattern would confuse `split`.
    if re.search(r"\bor\b|\\[()]|\[[^\]]*[()]", expression):
        return ALL
    found = []
    for alternative in split(expression, "|+"):
        # What follows a minus sign is left out, so it limits nothing.
        factors = [split(factor, "-")[0] for factor in split(alternative, "&")]
        option = next(filter(None, map(target, factors)), None)
        if option is None:
            return ALL
        found.append(option)
    return sorted(set(found))


if __name__ == "__main__":
    print("\n".join(targets(sys.argv[1])))
