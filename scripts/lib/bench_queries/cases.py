"""The zones and the queries of each case.

Invariant: all queries of a case have the same length, which the client needs to send them in bursts.
"""

import math
import random
import struct
from dataclasses import dataclass

SMALL_ZONES = 300
# The sizes of the small zones lie between these, evenly on a logarithmic scale.
FEWEST_NAMES, MOST_NAMES = 5, 500
# The client repeats these. They are a multiple of its burst, and too many for the CPU's nearer caches.
QUERIES = 1 << 17

A, SOA = 1, 6
NXDOMAIN = 3
# An OPT record for a payload of 1232 octets, without and with the DO bit.
OPT = {False: struct.pack("!BHHIH", 0, 41, 1232, 0, 0), True: struct.pack("!BHHIH", 0, 41, 1232, 0x8000, 0)}


@dataclass(frozen=True)
class Zones:
    """One large zone, or many small ones, of the same kind."""

    label: str
    count: int
    # "nsec" or "nsec3" if the zones are signed.
    denial: str | None = None

    def origin(self, number: int) -> str:
        return f"{self.label}{number:03}.example."

    def origins(self) -> list[str]:
        return [self.origin(number) for number in range(self.count)]

    def names(self, number: int, large: int) -> int:
        share = number / max(1, self.count - 1)
        return large if self.count == 1 else round(FEWEST_NAMES * math.pow(MOST_NAMES / FEWEST_NAMES, share))

    def file(self, number: int, large: int) -> str:
        origin = self.origin(number)
        head = (
            f"$ORIGIN {origin}\n$TTL 3600\n@ SOA ns1.example.org. admin 1 3600 600 86400 300\n@ NS ns1.example.org.\n"
        )
        hosts = (f"host-{n:07} A 10.{n >> 16}.{n >> 8 & 255}.{n & 255}\n" for n in range(self.names(number, large)))
        return head + "".join(hosts)


@dataclass(frozen=True)
class Case:
    zones: Zones
    # "address", "missing" or "soa".
    question: str

    def queries(self, large: int) -> list[bytes]:
        rng = random.Random(0)
        return [self.query(rng, large) for _ in range(QUERIES)]

    def lines(self, large: int) -> str:
        """The questions as dnsperf reads them."""
        rng = random.Random(0)
        return "".join(f"{self.name(rng, large)} {'SOA' if self.question == 'soa' else 'A'}\n" for _ in range(QUERIES))

    def name(self, rng: random.Random, large: int) -> str:
        number = rng.randrange(self.zones.count)
        origin, host = self.zones.origin(number), f"host-{rng.randrange(self.zones.names(number, large)):07}"
        if self.question == "missing":
            # The names lie between those of the zone, so that they need all of its NSEC records.
            return f"{host}x{rng.getrandbits(16):04x}.{origin}"
        return f"{host}.{origin}" if self.question == "address" else origin

    def query(self, rng: random.Random, large: int) -> bytes:
        name = self.name(rng, large)
        header = struct.pack("!6H", rng.getrandbits(16), 0, 1, 0, 0, 1)
        labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
        kind = SOA if self.question == "soa" else A
        return header + labels + struct.pack("!2H", kind, 1) + OPT[self.zones.denial is not None]

    def accepts(self, header: bytes) -> bool:
        """True for the flags and the first three counts of a complete, authoritative response."""
        flags, _, answers, authorities = struct.unpack("!4H", header)
        is_signed = self.zones.denial is not None
        if self.question == "missing":
            # A signed denial has the SOA and at least one proof, each with its signature.
            return bool(flags == 0x8400 | NXDOMAIN and answers == 0 and authorities >= (4 if is_signed else 1))
        return bool(flags == 0x8400 and answers == (2 if is_signed else 1))


LARGE = Zones("large", 1)
SMALL = Zones("small", SMALL_ZONES)
LARGE_NSEC = Zones("nsec", 1, "nsec")
LARGE_NSEC3 = Zones("hashed", 1, "nsec3")
SMALL_NSEC = Zones("signed", SMALL_ZONES, "nsec")

CASES = {
    "large-address": Case(LARGE, "address"),
    "large-missing": Case(LARGE, "missing"),
    "large-soa": Case(LARGE, "soa"),
    "large-nsec-address": Case(LARGE_NSEC, "address"),
    "large-nsec-missing": Case(LARGE_NSEC, "missing"),
    "large-nsec3-missing": Case(LARGE_NSEC3, "missing"),
    "small-address": Case(SMALL, "address"),
    "small-missing": Case(SMALL, "missing"),
    "small-soa": Case(SMALL, "soa"),
    "small-nsec-address": Case(SMALL_NSEC, "address"),
    "small-nsec-missing": Case(SMALL_NSEC, "missing"),
}
