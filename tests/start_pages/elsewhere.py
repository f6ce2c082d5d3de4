"""The blocks that other tests run. Each has a check that the other test still has the page's text."""

import re
from collections.abc import Callable

from kit import ROOT
from pages import (
    FIRST_SERVER,
    README,
    SECOND_DAY,
    SMALL_SITE,
    TESTING,
    TESTING_PYTHON,
    Block,
    Place,
)


def is_followed_on_two_hosts(block: Block, test: str) -> bool:
    return block.info in ("sh first", "sh second") and f"follow '{block.place.heading}'" in test


def is_followed_on_the_second_day(block: Block, test: str) -> bool:
    function = {SECOND_DAY: "follow_today", SMALL_SITE: "follow_reference"}[block.place.page]
    call = rf"{function} ['\"]?{re.escape(block.place.heading)}['\"]? \d"
    return block.info in ("sh first", "sh second") and re.search(call, test) is not None


def is_in_crate_header(block: Block, test: str) -> bool:
    return "".join(f"//! {line}\n" for line in block.text.splitlines()) in test


def is_copied(block: Block, test: str) -> bool:
    return re.sub(r"\s+", "", block.text) in re.sub(r"\s+", "", test)


def is_run_in_its_language(block: Block, test: str) -> bool:
    return f"    {block.info})\n" in test and block.place.page in test


def repeats_guide(block: Block, guide: str) -> bool:
    """Every block of a guide has its own test, so a line that the guide has too is run."""
    return set(block.text.splitlines()) <= set(guide.splitlines())


USER_CRATE = "tests/in_process/user_crate/mod.rs"
ELSEWHERE: dict[Place, tuple[str, Callable[[Block, str], bool]]] = {
    Place(TESTING, "Kill instances of a cluster"): ("tests/in_process/world_cluster.rs", is_copied),
    **{
        Place(TESTING_PYTHON, heading): ("tests/openstack/test_guides.sh", is_run_in_its_language)
        for heading in ("pytest", "Node", "Go")
    },
    # tests/release/package.sh FILE manual
    **{
        Place(FIRST_SERVER, heading, number): ("tests/release/first_server.sh", is_followed_on_two_hosts)
        for heading, number in (
            ("Start the first server", 1),
            ("Import your zones", 1),
            ("Add a second server", 1),
            ("Add a second server", 2),
        )
    },
    **{
        Place(page, heading, number): ("tests/release/second_day.sh", is_followed_on_the_second_day)
        for page, heading, number in (
            (SECOND_DAY, "Check the servers", 1),
            (SECOND_DAY, "Make the first backup", 1),
            (SECOND_DAY, "Rebuild the second server", 1),
            (SECOND_DAY, "Rebuild the second server", 2),
            (SECOND_DAY, "Rebuild the first server", 1),
            (SMALL_SITE, "Change the first server's address", 1),
            (SMALL_SITE, "Change the first server's address", 2),
            (SMALL_SITE, "A key for an outside secondary", 1),
        )
    },
    # The README's examples are excerpts.
    Place(README, "Who it is for", 2): ("tests/in_process/manual.rs", is_copied),
    Place(README, "Who it is for", 4): (FIRST_SERVER, repeats_guide),
    # tests/release/example_crate.sh
    Place(TESTING, "Testing your code against Ordain"): (USER_CRATE, is_in_crate_header),
    Place(TESTING, "Make requests fail"): (USER_CRATE, is_copied),
    Place(TESTING, "Slow down a name server"): (USER_CRATE, is_copied),
    Place(TESTING, "Share a world between tests"): (USER_CRATE, is_copied),
    Place(TESTING, "With the binary"): ("tests/servers/standalone/client_crate/ephemeral.rs", is_copied),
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
