"""A generated record, with what a receiver made of it."""

from dataclasses import dataclass, field

ZONE = "example.org"


@dataclass
class Case:
    name: str
    text: str
    # The name of the change that the generator made to a correct record. It has no part in the verdict.
    change: str
    # Why the receiver does not do what the record's owner meant. None if it does.
    failure: str | None
    # The TXT records of the zone that the record refers to, by their names.
    others: dict[str, str] = field(default_factory=dict)


def strings(text: str) -> list[str]:
    """Splits a text into the strings of a TXT record."""
    return [text[start : start + 200] for start in range(0, len(text), 200)]
