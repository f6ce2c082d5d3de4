"""Write the types and signatures of rustdoc JSON as Rust, for api_list.py.

Names of parameters are left out. A node of an unknown kind is an error, so that no change can go unseen.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from api_diff import Json


def enclosed(opening: str, parts: Iterable[str], closing: str) -> str:
    """A list in brackets, or nothing if it is empty."""
    text = ", ".join(parts)
    return f"{opening}{text}{closing}" if text else ""


def words(*parts: str | bool | None) -> str:
    """Joins the parts that are text, and not empty."""
    return " ".join(part for part in parts if part and isinstance(part, str))


def unknown(node: Json) -> SystemExit:
    return SystemExit(f"Teach {__file__} this part of rustdoc's JSON: {node}")


@dataclass(frozen=True)
class Syntax:
    name_of: Callable[[int], str]  # by item id

    def type(self, node: Json) -> str:
        match node:
            case {"resolved_path": path}:
                return self.path(path)
            case {"primitive": "never"}:
                return "!"
            case {"primitive": str(name)} | {"generic": str(name)}:
                return name
            case {"tuple": [only]}:
                return f"({self.type(only)},)"
            case {"tuple": parts}:
                return f"({', '.join(map(self.type, parts))})"
            case {"slice": element}:
                return f"[{self.type(element)}]"
            case {"array": {"type": element, "len": length}}:
                return f"[{self.type(element)}; {length}]"
            case {"borrowed_ref": body}:
                return "&" + words(body["lifetime"], body["is_mutable"] and "mut", self.type(body["type"]))
            case {"raw_pointer": body}:
                return f"*{'mut' if body['is_mutable'] else 'const'} {self.type(body['type'])}"
            case {"impl_trait": bounds}:
                return f"impl {self.bounds(bounds)}"
            case {"dyn_trait": {"traits": traits, "lifetime": lifetime}}:
                outlives = [{"outlives": lifetime}] if lifetime else []
                return f"dyn {self.bounds([{'trait_bound': trait} for trait in traits] + outlives)}"
            case {"function_pointer": body}:
                return words(self.binder(body), self.function(body))
            case {"qualified_path": body}:
                owner = self.type(body["self_type"])
                # rustdoc gives the trait an empty path where the source has `T::Name`.
                if body["trait"] and body["trait"]["path"]:
                    owner = f"<{owner} as {self.path(body['trait'])}>"
                return f"{owner}::{body['name']}{self.arguments(body['args'])}"
        raise unknown(node)

    def path(self, node: Json) -> str:
        return self.name_of(node["id"]) + self.arguments(node["args"])

    def arguments(self, node: Json) -> str:
        match node:
            case None:
                return ""
            case {"angle_bracketed": {"args": arguments, "constraints": constraints}}:
                return enclosed("<", [*map(self.term, arguments), *map(self.constraint, constraints)], ">")
            case {"parenthesized": {"inputs": inputs, "output": output}}:
                return self.call(map(self.type, inputs), output)
        raise unknown(node)

    def term(self, node: Json) -> str:
        match node:
            case {"type": kind}:
                return self.type(kind)
            case {"lifetime": str(text)} | {"const": {"expr": str(text)}} | {"constant": {"expr": str(text)}}:
                return text
        raise unknown(node)

    def constraint(self, node: Json) -> str:
        name, binding = node["name"] + self.arguments(node["args"]), node["binding"]
        if "equality" in binding:
            return f"{name} = {self.term(binding['equality'])}"
        return f"{name}: {self.bounds(binding['constraint'])}"

    def bound(self, node: Json) -> str:
        match node:
            case {"trait_bound": body}:
                modifier = {"none": "", "maybe": "?", "maybe_const": "~const "}[body.get("modifier", "none")]
                return words(self.binder(body), modifier + self.path(body["trait"]))
            case {"outlives": str(lifetime)}:
                return lifetime
            case {"use": captured}:
                return f"use<{', '.join(name for capture in captured for name in capture.values())}>"
        raise unknown(node)

    def bounds(self, nodes: list[Json]) -> str:
        """In a fixed order, with lifetimes last."""
        return " + ".join(sorted(map(self.bound, nodes), key=lambda bound: (bound.startswith("'"), bound)))

    def bounded(self, name: str, bounds: list[Json], default: str | None = None) -> str:
        return words(f"{name}: {self.bounds(bounds)}" if bounds else name, default and f"= {default}")

    def parameter(self, node: Json) -> str:
        match node["kind"]:
            case {"lifetime": {"outlives": lifetimes}}:
                return self.bounded(node["name"], [{"outlives": lifetime} for lifetime in lifetimes])
            case {"type": {"bounds": bounds, "default": default}}:
                return self.bounded(node["name"], bounds, default and self.type(default))
            case {"const": {"type": kind, "default": default}}:
                return words(f"const {node['name']}: {self.type(kind)}", default and f"= {default}")
        raise unknown(node)

    def binder(self, body: Json) -> str:
        return enclosed("for<", map(self.parameter, body["generic_params"]), ">")

    def parameters(self, body: Json) -> str:
        """The `<…>` of an item. `impl Trait` arguments are left out, because the signature has them."""
        nodes = body["generics"]["params"] if "generics" in body else []
        written = (node for node in nodes if not node["kind"].get("type", {}).get("is_synthetic"))
        return enclosed("<", map(self.parameter, written), ">")

    def predicate(self, node: Json) -> str:
        match node:
            case {"bound_predicate": body}:
                return words(self.binder(body), self.bounded(self.type(body["type"]), body["bounds"]))
            case {"lifetime_predicate": {"lifetime": lifetime, "outlives": lifetimes}}:
                return self.bounded(lifetime, [{"outlives": other} for other in lifetimes])
        raise unknown(node)

    def where(self, body: Json) -> str:
        nodes = body["generics"]["where_predicates"] if "generics" in body else []
        return enclosed("where ", sorted(map(self.predicate, nodes)), "")

    def call(self, inputs: Iterable[str], output: Json) -> str:
        return words(f"({', '.join(inputs)})", output and f"-> {self.type(output)}")

    def input(self, name: str, node: Json) -> str:
        text = self.type(node)
        if name != "self":
            return text
        is_short = node.get("borrowed_ref", {"type": node})["type"] == {"generic": "Self"}
        return text.removesuffix("Self") + "self" if is_short else f"self: {text}"

    def function(self, body: Json) -> str:
        header, signature = body["header"], body["sig"]
        inputs = [self.input(*pair) for pair in signature["inputs"]] + ["..."] * signature["is_c_variadic"]
        return words(
            *(header[f"is_{word}"] and word for word in ("const", "async", "unsafe")),
            header["abi"] != "Rust" and f"extern {header['abi']}",
            f"fn{self.parameters(body)}{self.call(inputs, signature['output'])}",
            self.where(body),
        )

    def implementation(self, body: Json) -> str:
        trait = body["trait"] and f"{'!' * body['is_negative']}{self.path(body['trait'])} for"
        return words(f"impl{self.parameters(body)}", trait, self.type(body["for"]), self.where(body))
