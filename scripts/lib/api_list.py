"""Compare the public items of a build, and their signatures, with a checked-in list.

    api_list.py FOLDER LIST

FOLDER has one rustdoc JSON file per crate, hidden items included. ORDAIN_BLESS=1 rewrites LIST instead.

A line is `PATH (KIND): SIGNATURE`. There is one for each name that a module exports, and for each field, variant,
method and trait item. A type also has a line `traits` for its plain trait implementations, and a line `impl` for each
other one. An item with several paths is described at one of them, and the others say `= PATH`.

Signatures name our types without a path, or by a public one if two have the same name, so moving a private module
changes nothing. rustdoc knows a dependency's type only by the path of its definition, which may be private.

The list does not show feature gates, whether a returned future is Send, the order of variants, the values of constants,
or the traits of a type that no path exports.
"""

import os
import sys
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path

from api_diff import (
    TYPES,
    UNSTABLE_TRAITS,
    Api,
    Json,
    Key,
    body_of,
    kind_of,
    macro_rules,
)
from api_syntax import Syntax, enclosed, unknown, words

# Nearly every type has these, so the line `traits` names those that it lacks.
AUTO_TRAITS = ("Send", "Sync", "Unpin", "UnwindSafe", "RefUnwindSafe")
# The compiler's own, which differ between its versions.
UNLISTED_TRAITS = (*UNSTABLE_TRAITS, "StructuralPartialEq", "TrivialClone")
# These items of the standard library are written without a path.
WELL_KNOWN = {
    *AUTO_TRAITS,
    *("Arc", "Box", "Option", "Pin", "Result", "String", "Vec"),
    *("AsRef", "Clone", "Copy", "Debug", "Default", "Display", "Drop", "Eq", "Fn", "FnMut", "FnOnce", "From", "Future"),
    *("Hash", "Into", "IntoIterator", "Iterator", "Ord", "PartialEq", "PartialOrd", "Sized", "TryFrom"),
}
# Only their inner modules tell these apart.
RECURRING = ("Drain", "Entry", "IntoIter", "Iter", "IterMut", "Keys", "Receiver", "Sender", "Values", "ValuesMut")

BROKEN = """A released item must keep its path, its signature and its traits. Restore it, and add a new item beside it
if you need one. `scripts/check-api` tells whether a difference breaks a release."""
ADDED = """Once released, a public item can never be removed or changed. Make each new one pub(crate) unless users
need it, and mark new structs and enums #[non_exhaustive]."""
BLESS = "If the differences are intended, run `ORDAIN_BLESS=1 scripts/check-api --list` and commit {path}."


def foreign_name(path: list[str]) -> str:
    """Leaves out the inner modules of the standard library, which are mostly private and differ between versions."""
    crate, modules, name = path[0], path[1:-1], path[-1]
    if crate not in ("core", "alloc", "std") or name in RECURRING:
        return "::".join(path)
    if name in WELL_KNOWN and (name != "Result" or modules == ["result"]):
        return name
    return "::".join(["std", *modules[:1], name])


def own_paths(api: Api) -> dict[Key, str]:
    """The path at which each item is described: that of its definition if it is public, or else a similar one."""
    definitions = {key: "::".join(parts) for (_, *parts), key in api.definitions.items()}

    def rank(key: Key, path: str) -> tuple[bool, int, int, str]:
        # The closest to the definition, because the others are mostly aliases for old names and places.
        definition = definitions.get(key, path)
        return path != definition, len(set(path.split("::")) ^ set(definition.split("::"))), len(path), path

    own: dict[Key, str] = {}
    candidates = [(key, path) for (_, path), key in api.paths.items() if api.item(key)]
    for key, path in sorted(candidates, key=lambda candidate: rank(*candidate)):
        own.setdefault(key, path)
    # A type that no path imports can still be reached through a signature.
    for crate, doc in api.crates.items():
        for item in doc["index"].values():
            if item["crate_id"] == 0 and kind_of(item) in TYPES:
                own.setdefault((crate, item["id"]), f"{crate}::~{item['name']}")
    return own


class Listing:
    """The lines of one build."""

    def __init__(self, api: Api) -> None:
        self.api = api
        self.own = own_paths(api)
        types = (path for key, path in self.own.items() if api.kind(key) in (*TYPES, "type_alias"))
        self.uses = Counter([*WELL_KNOWN, *(path.rpartition("::")[2] for path in types)])

    def name(self, key: Key) -> str:
        if key in self.own:
            name = self.own[key].rpartition("::")[2]
            return name if self.uses[name] == 1 else self.own[key]
        path = self.api.summary(key)["path"]
        return f"~{path[-1]}" if path[0] in self.api.crates else foreign_name(path)

    def syntax(self, crate: str) -> Syntax:
        return Syntax(lambda number: self.name(self.api.resolve(crate, number)))

    def fields(self, crate: str, item: Json) -> tuple[str, list[Json], bool]:
        """The brackets of a struct, union or variant, its public fields, and whether it has others."""
        match body_of(item).get("kind", {"union": body_of(item)}):
            case str():
                return "", [], False
            case {"tuple": numbers}:
                return "()", self.api.items(crate, numbers), None in numbers
            case shape:
                (layout,) = shape.values()
                return "{}", self.api.items(crate, layout["fields"]), layout["has_stripped_fields"]

    def signature(self, crate: str, item: Json) -> str:
        syntax, kind, body = self.syntax(crate), kind_of(item), body_of(item)
        marker = "non_exhaustive" in item["attrs"] and "#[non_exhaustive]"
        match kind:
            case "module":
                return ""
            case "macro":
                return " | ".join(macro_rules(body))
            case "function":
                return syntax.function(body)
            case "struct_field":
                return syntax.type(body)
            case "constant" | "assoc_const" | "static":
                return words(body.get("is_mutable") and "mut", syntax.type(body["type"]))
            case "type_alias" | "assoc_type":
                value = body["type"] and f"= {syntax.type(body['type'])}"
                return words(syntax.parameters(body), syntax.bounds(body.get("bounds", [])), value, syntax.where(body))
            case "enum":
                return words(marker, syntax.parameters(body), syntax.where(body))
            case "struct" | "union":
                brackets, _, has_private = self.fields(crate, item)
                shape = brackets and brackets[0] + ("some private" if has_private else "all public") + brackets[1]
                return words(marker, syntax.parameters(body), shape, syntax.where(body))
            case "variant":
                brackets, fields, _ = self.fields(crate, item)
                named = brackets == "{}"
                parts = (words(named and f"{field['name']}:", self.signature(crate, field)) for field in fields)
                return words(marker, brackets and brackets[0] + ", ".join(parts) + brackets[1])
            case "trait":
                head = syntax.bounded(f"trait{syntax.parameters(body)}", body["bounds"])
                note = body["is_dyn_compatible"] and "[dyn compatible]"
                return words(body["is_unsafe"] and "unsafe", head, syntax.where(body), note)
        raise unknown(item)

    def line(self, crate: str, path: str, item: Json, note: str = "") -> str:
        signature = words(self.signature(crate, item), note)
        return f"{path} ({kind_of(item)})" + (f": {signature}" if signature else "")

    def members(self, crate: str, path: str, item: Json) -> Iterator[str]:
        """The fields, variants, trait items and inherent items of a type."""
        body = body_of(item)
        fields = self.fields(crate, item)[1] if kind_of(item) in ("struct", "union") else []
        for member in fields + self.api.items(crate, body.get("variants", [])):
            yield self.line(crate, f"{path}::{member['name']}", member)
        for member in self.api.items(crate, body.get("items", [])):
            default = {"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[kind_of(member)]
            note = "[provided]" if body_of(member)[default] else ""
            yield self.line(crate, f"{path}::{member['name']}", member, note)
        for block in map(body_of, self.api.items(crate, body.get("impls", []))):
            if not block["trait"]:
                header = self.syntax(crate).implementation(block)
                note = f"[in {header}]" if "<" in header or block["generics"]["where_predicates"] else ""
                for member in self.api.items(crate, block["items"]):
                    yield self.line(crate, f"{path}::{member['name']}", member, note)

    def trait_implementations(self) -> Iterator[tuple[str, Json]]:
        for crate, doc in self.api.crates.items():
            for item in doc["index"].values():
                body = item["inner"].get("impl")
                if item["crate_id"] == 0 and body and body["trait"] and not body["blanket_impl"]:
                    summary = self.api.summary((crate, body["trait"]["id"]))
                    if not summary or summary["path"][0] != "core" or summary["path"][-1] not in UNLISTED_TRAITS:
                        yield crate, body

    def owner(self, crate: str, body: Json) -> str:
        """An implementation is listed with its type or, if that is not ours, with its trait."""
        paths = filter(None, (body["for"].get("resolved_path"), body["trait"]))
        keys = (self.api.resolve(crate, path["id"]) for path in paths)
        return next((self.own[key] for key in keys if key in self.own), crate)

    def implementations(self) -> Iterator[str]:
        plain: defaultdict[str, list[str]] = defaultdict(list)
        for crate, body in self.trait_implementations():
            syntax, owner, trait = self.syntax(crate), self.owner(crate, body), body["trait"]
            members = (member for member in self.api.items(crate, body["items"]) if kind_of(member) == "assoc_type")
            types = sorted(f"{member['name']} {self.signature(crate, member)}" for member in members)
            header, name = syntax.implementation(body), self.name(self.api.resolve(crate, trait["id"]))
            sign, subject = "!" * body["is_negative"], syntax.type(body["for"])
            # The second form is that of a derived Deserialize.
            forms = (f"impl {sign}{name} for {subject}", f"impl<'de> {name}<'de> for {subject}")
            if types or header not in forms or subject not in (owner, owner.rpartition("::")[2]):
                yield f"{owner} (impl): {words(header, enclosed('{ ', types, ' }'))}"
            elif sign or name not in AUTO_TRAITS:
                plain[owner].append(sign + name)
        yield from (f"{owner} (traits): {', '.join(sorted(names))}" for owner, names in plain.items())

    def lines(self) -> set[str]:
        api = self.api
        lines = set(self.implementations())
        for key, path in self.own.items():
            item = api.item(key)
            lines.add(self.line(key[0], path, item))
            if kind_of(item) in TYPES:
                lines.update(self.members(key[0], path, item))
        parents = {*api.crates, *(path for key, path in self.own.items() if api.kind(key) == "module")}
        for (kind, path), key in api.paths.items():
            if path.rpartition("::")[0] in parents and path != self.own.get(key):
                lines.add(f"{path} ({kind}): = {self.own.get(key) or self.name(key)}")
        return lines


def by_item(lines: Iterable[str]) -> defaultdict[str, list[str]]:
    signatures = defaultdict(list)
    for line in sorted(lines):
        item, _, signature = line.partition(": ")
        signatures[item].append(signature)
    return signatures


def differences(recorded: set[str], current: set[str]) -> Iterator[tuple[str, str]]:
    """Pairs of a verb (added, removed or changed) and its object."""
    old, new = by_item(recorded - current), by_item(current - recorded)
    for item in sorted({*old, *new}):
        was, now = old[item], new[item]
        if item.endswith(" (traits)"):
            before, after = ({name for line in lines for name in line.split(", ")} for lines in (was, now))
            for name in sorted(before ^ after):
                verb = "added" if (name in after) != name.startswith("!") else "removed"
                yield verb, f"impl {name.removeprefix('!')} for {item.removesuffix(' (traits)')}"
        elif len(was) == len(now) == 1:
            yield "changed", f"{item}\n    was {was[0]}\n    now {now[0]}"
        else:
            for verb, signatures in (("removed", was), ("added", now)):
                yield from ((verb, f"{item}: {signature}".removesuffix(": ")) for signature in signatures)


def report(recorded: set[str], current: set[str], path: Path) -> str:
    found = list(differences(recorded, current))
    verbs = {verb for verb, _ in found}
    advice = [BROKEN] * bool(verbs - {"added"}) + [ADDED] * ("added" in verbs) + [BLESS.format(path=path)]
    return "\n".join([*(f"{verb} {what}" for verb, what in found), "The public items differ from the list.", *advice])


def main() -> int:
    if len(sys.argv) != 3:
        raise SystemExit(__doc__)
    current = Listing(Api(Path(sys.argv[1]))).lines()
    path = Path(sys.argv[2])
    if os.environ.get("ORDAIN_BLESS") == "1":
        path.write_text("".join(f"{line}\n" for line in sorted(current)))
    recorded = set(path.read_text().splitlines())
    if current != recorded:
        print(report(recorded, current, path))
        return 1
    print(f"{len(current)} public items and their signatures, as listed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
