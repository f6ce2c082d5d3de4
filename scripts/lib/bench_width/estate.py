"""The zone files of an estate. Their names and sizes follow from a seed, so that no tuning can fit them."""

import random
import string
from dataclasses import dataclass
from pathlib import Path

# Every small zone's mail goes to this zone.
HUB = "hub.example."
# Every small zone has the first address. Only one zone has the second.
COMMON_ADDRESS = "198.51.100.1"
RARE_ADDRESS = "198.51.100.77"
HEAD = "$ORIGIN {origin}\n$TTL 3600\n@ SOA ns1.ordain.test. admin 1 3600 600 86400 300\n"


@dataclass(frozen=True)
class Estate:
    """Small zones of 30 recordsets on average, and one big zone."""

    folder: Path
    # As many names begin with "t-" at both sizes, for the jobs that are the same in both estates.
    small: list[str]
    big: str
    # A name in the big zone.
    host: str

    def file(self, origin: str) -> str:
        return str(self.folder / f"{origin}zone")

    def small_files(self) -> list[str]:
        return [self.file(origin) for origin in self.small]


def label(rng: random.Random) -> str:
    return "".join(rng.choices(string.ascii_lowercase, k=rng.randint(5, 12)))


def distinct_labels(rng: random.Random, count: int) -> list[str]:
    return [f"{label(rng)}{number}" for number in range(count)]


def hosts(rng: random.Random, labels: list[str]) -> str:
    """Mostly addresses, with some texts, and aliases of the first name."""

    def data(number: int) -> str:
        kind = rng.random() if number else 0
        if kind < 0.8:
            return f"A 10.{number >> 16}.{number >> 8 & 255}.{number & 255}"
        return f'TXT "{label(rng)}"' if kind < 0.9 else f"CNAME {labels[0]}"

    return "".join(f"{name} {data(number)}\n" for number, name in enumerate(labels))


def write(folder: Path, seed: int, zones: int, chosen: int, big_size: int) -> Estate:
    """`chosen` of the small zones begin with "t-"."""
    rng = random.Random(seed)
    folder.mkdir()
    names = distinct_labels(rng, zones)
    small = [f"{'t' if number < chosen else 'z'}-{name}.example." for number, name in enumerate(names)]
    big_labels = distinct_labels(rng, big_size)
    estate = Estate(folder, small, f"big{label(rng)}.example.", big_labels[0])
    common = f'@ A {COMMON_ADDRESS}\n@ MX 10 mail.{HUB}\n@ TXT "v=spf1 mx -all"\nwww CNAME @\n'
    for number, origin in enumerate(small):
        size = min(400, round(rng.lognormvariate(2.95, 0.8)))
        rare = f"rare A {RARE_ADDRESS}\n" if number == 0 else ""
        text = HEAD.format(origin=origin) + common + rare + hosts(rng, distinct_labels(rng, size))
        Path(estate.file(origin)).write_text(text)
    Path(estate.file(estate.big)).write_text(HEAD.format(origin=estate.big) + hosts(rng, big_labels))
    Path(estate.file(HUB)).write_text(HEAD.format(origin=HUB) + "mail A 192.0.2.25\n")
    return estate
