"""The blocks that other tests run. Each has a check that the other test still has the page's text."""

import re
from collections.abc import Callable

from pages import FIRST_SERVER, ROOT, SECOND_DAY, TESTING, Block, Place


def is_followed_on_two_hosts(block: Block, test: str) -> bool:
    return block.info in ("sh first", "sh second") and f"follow '{block.place.heading}'" in test


def is_followed_on_the_second_day(block: Block, test: str) -> bool:
    call = rf"follow_today ['\"]?{re.escape(block.place.heading)}['\"]? \d"
    return block.info in ("sh first", "sh second") and re.search(call, test) is not None


def is_in_crate_header(block: Block, test: str) -> bool:
    return "".join(f"//! {line}\n" for line in block.text.splitlines()) in test


def is_copied(block: Block, test: str) -> bool:
    return re.sub(r"\s+", "", block.text) in re.sub(r"\s+", "", test)


ELSEWHERE: dict[Place, tuple[str, Callable[[Block, str], bool]]] = {
    # tests/release/package.sh FILE manual
    Place(FIRST_SERVER, "Three commands"): ("tests/release/first_server.sh", is_followed_on_two_hosts),
    Place(FIRST_SERVER, "A second server"): ("tests/release/first_server.sh", is_followed_on_two_hosts),
    Place(FIRST_SERVER, "A second server", 2): ("tests/release/first_server.sh", is_followed_on_two_hosts),
    **{
        Place(SECOND_DAY, heading, number): ("tests/release/second_day.sh", is_followed_on_the_second_day)
        for heading, number in (
            ("Learn of trouble", 1),
            ("Backups", 1),
            ("Rebuild the second server", 1),
            ("Rebuild the second server", 2),
            ("Rebuild the first server", 1),
            ("Change the first server's address", 1),
            ("Change the first server's address", 2),
            ("A key for an outside secondary", 1),
        )
    },
    # tests/release/example_crate.sh
    Place(TESTING, "Testing your code against Ordain"): ("examples/world.rs", is_in_crate_header),
    Place(TESTING, "In real time"): ("tests/in_process/manual.rs", is_copied),
    Place(TESTING, "On a paused clock"): ("tests/in_process/manual.rs", is_copied),
    Place(TESTING, "Configuration"): ("tests/in_process/manual.rs", is_copied),
}


def problem_with(block: Block) -> str | None:
    if block.place not in ELSEWHERE:
        return f"{block.place}: no test runs it; add it to scenarios.py or elsewhere.py"
    test, has_block = ELSEWHERE[block.place]
    if not (ROOT / test).is_file() or not has_block(block, (ROOT / test).read_text(encoding="utf-8")):
        return f"{block.place}: {test} does not run this text"
    return None
