"""Reads the code of the start pages."""

import re
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass

from kit import ROOT, Failure

README = "README.md"
QUICKSTART = "docs/quickstart.md"
FIRST_SERVER = "docs/first-server.md"
FROM_BIND = "docs/moving-from-bind.md"
SECOND_DAY = "docs/second-day.md"
INSTALL = "docs/install.md"
CLIENT = "docs/client.md"
HTTPS = "docs/https.md"
API_CLIENTS = "docs/api-clients.md"
OPENSTACK_CLIENTS = "docs/openstack-clients.md"
PROXIES = "docs/reference/proxies.md"
TESTING = "docs/testing-your-code.md"
TESTING_PYTHON = "docs/testing-other-languages.md"
INSTALL_REFERENCE = "docs/reference/install.md"
CLIENT_REFERENCE = "docs/reference/client.md"
SMALL_SITE = "docs/reference/small-site.md"
# three_hosts.py runs its commands on a cluster.
BACKUP = "docs/backup-restore.md"
# three_hosts.py runs these.
CLUSTER = "docs/high-availability.md"
HOSTS = "docs/operations/equal-hosts.md"
GUIDES = (QUICKSTART, FIRST_SERVER, FROM_BIND, SECOND_DAY, INSTALL, CLIENT, HTTPS, API_CLIENTS, TESTING)
MORE_GUIDES = (OPENSTACK_CLIENTS, TESTING_PYTHON)
PAGES = (README, *GUIDES, *MORE_GUIDES, INSTALL_REFERENCE, CLIENT_REFERENCE, SMALL_SITE, PROXIES)

# Indented lines after an empty one count as code even in a list, so that no block can be missed.
PARTS = re.compile(
    r"^#+ (?P<heading>[^\n]+)$"
    r"|^ *(?P<fence>```+|~~~+)(?P<info>[^\n]*)\n(?P<fenced>.*?)^ *(?P=fence) *$"
    r"|(?<=\n\n)(?P<indented>(?:(?: {4}|\t)[^\n]*\n?)+)"
    r"|`(?P<span>[^`]+)`",
    re.MULTILINE | re.DOTALL,
)


@dataclass(frozen=True)
class Place:
    """The position of a block: `number` counts the blocks under its heading."""

    page: str
    heading: str
    number: int = 1

    def __str__(self) -> str:
        return f'{self.page}, block {self.number} under "{self.heading}"'


@dataclass(frozen=True)
class Block:
    place: Place
    info: str
    text: str

    def commands(self) -> list[str]:
        """Splits at the ends of lines that no backslash continues."""
        return [command for command in re.split(r"(?<!\\)\n", self.text) if command.strip()]


def parts(page: str) -> Iterator[re.Match[str]]:
    return PARTS.finditer((ROOT / page).read_text(encoding="utf-8"))


def blocks(page: str) -> Iterator[Block]:
    heading = ""
    counts: dict[str, int] = {}
    for part in parts(page):
        if part["heading"]:
            heading = part["heading"]
        elif not part["span"]:
            counts[heading] = counts.get(heading, 0) + 1
            text = textwrap.dedent(part["indented"] or part["fenced"])
            yield Block(Place(page, heading, counts[heading]), part["info"] or "", text)


def block(place: Place) -> Block:
    for found in blocks(place.page):
        if found.place == place:
            return found
    raise Failure(f"{place} does not exist")


def spans(page: str) -> list[str]:
    """Returns the code inside sentences and tables."""
    return [" ".join(part["span"].split()) for part in parts(page) if part["span"]]


def span(page: str, start: str) -> str:
    for found in spans(page):
        if found.startswith(start):
            return found
    raise Failure(f"{page} no longer has `{start}…`")
