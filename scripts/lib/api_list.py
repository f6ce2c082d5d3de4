"""Compare the public items of a build with a checked-in list.

    api_list.py FOLDER LIST

FOLDER has one rustdoc JSON file per crate, hidden items included. ORDAIN_BLESS=1 rewrites LIST instead.

The list has a line for each name that a module exports, and for each field, variant, method and trait item. The
content of a module or type with several paths is listed once. Trait implementations and signatures are not listed.
"""

import os
import sys
from collections.abc import Iterator
from pathlib import Path

from api_diff import TYPES, Api, Json, Key, body_of, kind_of

ADVICE = """Once released, a public item can never be removed or changed. Make each new one pub(crate) unless users
need it, and mark new structs and enums #[non_exhaustive]. Then run `ORDAIN_BLESS=1 scripts/check-api --list`
and commit {path}."""


def members(api: Api, crate: str, item: Json) -> Iterator[Json]:
    """The fields, variants, trait items and inherent items of a type."""
    body = body_of(item)
    if isinstance(shape := body.get("kind"), dict):
        layout = next(iter(shape.values()))
        yield from api.items(crate, layout if isinstance(layout, list) else layout["fields"])
    yield from api.items(crate, body.get("variants", []) + body.get("items", []))
    for block in map(body_of, api.items(crate, body.get("impls", []))):
        if not block["trait"]:
            yield from api.items(crate, block["items"])


def listed(api: Api) -> set[str]:
    # An item's own path is where it is defined or, if that is private, the shortest one that imports it.
    own = dict(api.names)
    for (kind, *parts), key in api.definitions.items():
        if api.paths.get((kind, "::".join(parts))) == key:
            own[key] = "::".join(parts)
    modules: dict[Key, str] = {key: own[key] for (kind, _), key in api.paths.items() if kind == "module"}
    parents = {*modules.values(), *api.crates}
    lines = {f"{path} ({kind})" for kind, path in api.paths if path.rpartition("::")[0] in parents}
    for key, path in own.items():
        if (item := api.item(key)) and kind_of(item) in TYPES:
            lines |= {f"{path}::{member['name']} ({kind_of(member)})" for member in members(api, key[0], item)}
    return lines


def main() -> int:
    if len(sys.argv) != 3:
        raise SystemExit(__doc__)
    current = listed(Api(Path(sys.argv[1])))
    path = Path(sys.argv[2])
    if os.environ.get("ORDAIN_BLESS") == "1":
        path.write_text("".join(f"{line}\n" for line in sorted(current)))
    recorded = set(path.read_text().splitlines())
    for line in sorted(current ^ recorded):
        print("+" if line in current else "-", line)
    if current != recorded:
        print(f"The public items differ from the list.\n{ADVICE.format(path=path)}")
        return 1
    print(f"{len(current)} public items, as listed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
