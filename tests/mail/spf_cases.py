"""Generates SPF policies, and lets pyspf judge them.

A policy works if every sender that it lists passes, and another sender gets fail, softfail or neutral.
"""

import re
from collections.abc import Callable
from random import Random
from typing import Any

import spf
from case import ZONE, Case, strings

STRANGER = "203.0.113.250"


class Policy:
    """A correct policy, with the senders that it lists and the DNS data that its terms need."""

    def __init__(self, random: Random, name: str) -> None:
        self.random = random
        self.name = name
        self.senders: list[str] = []
        self.texts: dict[str, str] = {}
        self.data: dict[tuple[str, str], Any] = {}
        kinds = [self.ip4, self.network, self.ip6, self.host, self.exchanger, self.provider, self.own_include]
        self.terms = [kind() for kind in random.sample(kinds, random.randint(1, 4))]
        self.end = random.choice(["-all", "~all", "?all"])

    def sender(self) -> str:
        self.senders.append(f"192.0.2.{4 * len(self.senders) + 1}")
        return self.senders[-1]

    def ip4(self) -> str:
        return f"ip4:{self.sender()}"

    def network(self) -> str:
        return f"+ip4:{self.sender()}/{self.random.randint(30, 32)}"

    def ip6(self) -> str:
        self.senders.append(f"2001:db8:{len(self.senders) + 1}::25")
        return f"ip6:{self.senders[-1]}{self.random.choice(['', '/64', '/128'])}"

    def new_host(self) -> str:
        name = f"host{len(self.senders)}.mail.example"
        self.data[name, "A"] = self.sender()
        # Without this record, a sender with IPv6 would reach the limit of two empty answers.
        self.data[name, "AAAA"] = "2001:db8:ffff::1"
        return name

    def host(self) -> str:
        return f"a:{self.new_host()}{self.random.choice(['', '/32', '/31//64'])}"

    def exchanger(self) -> str:
        domain = f"domain{len(self.senders)}.example"
        self.data[domain, "MX"] = (10, self.new_host())
        return f"mx:{domain}"

    def provider(self) -> str:
        name = f"_spf{len(self.senders)}.mail.example"
        self.texts[name] = f"v=spf1 {self.ip4()} ~all"
        return f"include:{name}"

    def own_include(self, *terms: str) -> str:
        name = f"_spf{len(self.senders)}.{self.name}"
        self.texts[name] = " ".join(["v=spf1", self.ip4(), *terms, "-all"])
        return f"include:{name}"

    def hosts(self, count: int) -> list[str]:
        return [self.host() for _ in range(count)]

    def with_terms(self, *terms: str) -> str:
        """The policy with more terms before its end."""
        return self.ending(*terms, self.end)

    def ending(self, *terms: str) -> str:
        """The policy with another end."""
        return " ".join(["v=spf1", *self.terms, *terms])

    def with_macro(self) -> str:
        self.data[f"{self.sender()}.allowed.example", "A"] = "127.0.0.2"
        return self.with_terms("exists:%{i}.allowed.example")

    def with_lookups(self, total: int, *, nested: bool) -> str:
        missing = total - sum(bool(re.match("a:|mx:|include:", term)) for term in self.terms)
        if nested:
            return self.with_terms(self.own_include(*self.hosts(missing - 1)))
        return self.with_terms(*self.hosts(missing))

    def answer(self, name: str, kind: str, *_options: object) -> list[tuple[tuple[str, str], Any]]:
        """Takes the place of pyspf's DNS client."""
        if kind == "TXT" and name in self.texts:
            return [((name, kind), [part.encode() for part in strings(self.texts[name])])]
        return [((name, kind), self.data[name, kind])] if (name, kind) in self.data else []

    def failure(self) -> str | None:
        spf.DNSLookup = self.answer
        for address in [*self.senders, STRANGER]:
            result, reason = spf.check2(i=address, s=f"ada@{self.name}", h="client.example")
            if result not in (["fail", "softfail", "neutral"] if address == STRANGER else ["pass"]):
                return f"{address} gets {result} ({reason})"
        return None


def as_redirect(include: str) -> str:
    return include.replace("include:", "redirect=")


Change = Callable[[Policy], str]

VARIANTS: dict[str, Change] = {
    "plain": lambda p: p.with_terms(),
    "capitals": lambda p: p.with_terms().upper(),
    "more spaces": lambda p: p.with_terms().replace(" ", "  ") + " ",
    "no all": lambda p: p.ending(),
    "all twice": lambda p: p.ending("~all", "-all"),
    "final dot": lambda p: p.with_terms(p.provider() + "."),
    "redirect": lambda p: p.ending(as_redirect(p.provider())),
    "redirect in the zone": lambda p: p.ending(as_redirect(p.own_include(p.host()))),
    "macro": lambda p: p.with_macro(),
    "modifiers": lambda p: p.ending(p.end, "ra=postmaster", "rp=10"),
    "excluded network": lambda p: p.with_terms("-ip4:198.51.100.0/24"),
    "ten lookups": lambda p: p.with_lookups(10, nested=False),
    "ten nested lookups": lambda p: p.with_lookups(10, nested=True),
}

MISTAKES: dict[str, Change] = {
    "include after all": lambda p: p.ending(p.end, p.provider()),
    "address after all": lambda p: p.ending(p.end, p.ip4()),
    "two policies in one text": lambda p: p.ending(p.end, "v=spf1", p.provider(), "~all"),
    "redirect and all": lambda p: p.with_terms(as_redirect(p.provider())),
    "equals sign": lambda p: p.with_terms(p.random.choice([p.provider, p.ip4, p.host])().replace(":", "=")),
    "misspelt redirect": lambda p: p.ending(p.provider().replace("include:", "redirct=")),
    "misspelt mechanism": lambda p: p.with_terms(p.ip4().replace("ip4", p.random.choice(["ip", "ipv4"]))),
    "no space before all": lambda p: p.ending(p.provider() + p.random.choice(["-all", "~all", ".-all"])),
    "no space before -all": lambda p: p.ending(p.provider() + "-all"),
    "no space after the version": lambda p: p.with_terms().replace(" ", "", 1),
    "space after the colon": lambda p: p.with_terms(p.provider().replace(":", ": ")),
    "comma": lambda p: p.with_terms(p.ip4() + ",", p.ip4()),
    "empty label": lambda p: p.with_terms(p.provider().replace(".", "..", 1)),
    "prefix length": lambda p: p.with_terms(p.ip4() + p.random.choice(["/33", "/032", "/+32", "/"])),
    "wrong family": lambda p: p.with_terms(p.ip6().replace("ip6", "ip4")),
    "address as host": lambda p: p.with_terms(p.ip4().replace("ip4", "a")),
    "redirect twice": lambda p: p.ending(as_redirect(p.provider()), as_redirect(p.provider())),
    "exp twice": lambda p: p.ending(p.end, "exp=a.example", "exp=b.example"),
    "allows all": lambda p: p.ending(p.random.choice(["all", "+all"])),
    "eleven lookups": lambda p: p.with_lookups(11, nested=False),
    "eleven nested lookups": lambda p: p.with_lookups(11, nested=True),
    "includes itself": lambda p: p.with_terms(f"include:{p.name}"),
    "loop": lambda p: p.with_terms(p.own_include(f"include:{p.name}")),
}


def generate(random: Random, count: int) -> list[Case]:
    cases = []
    for number in range(count):
        changes = list((MISTAKES if number % 2 else VARIANTS).items())
        change, apply = changes[number // 2 % len(changes)]
        policy = Policy(random, f"spf{number}.{ZONE}")
        text = apply(policy)
        others = {name: other for name, other in policy.texts.items() if name.endswith(ZONE)}
        policy.texts[policy.name] = text
        cases.append(Case(policy.name, text, change, policy.failure(), others))
    return cases
