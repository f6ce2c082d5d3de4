"""Runs every command of the API's client, at the address that the shell's variables name."""

import re
from collections.abc import Iterator

from host import Host
from kit import Failure

# With these TTLs, DNSSEC's waiting periods take seconds.
SHORT_LIVED = "$TTL 1\n@ SOA ns1.example.net. admin 1 3600 600 86400 1\n@ NS ns1.example.net.\nwww A 192.0.2.80\n"
# A command, and a pattern for its output. They run in order, and leave nothing behind. A new command needs a line.
COMMANDS = [
    ('status --url "$ORDAIN_URL"', "^OK"),
    ("zone create $zone --wait", "ACTIVE"),
    ("zone list", "ACTIVE"),
    ("zone show $zone", "PRIMARY"),
    ("zone set $zone --ttl 600", "600"),
    ("zone soa $zone --minimum 120", "120"),
    ("zone ns $zone --add ns.example.info.", r"ns\.example\.info"),
    ("record set $zone '*' A 192.0.2.1 --wait", "created"),
    ("zone export $zone | tee $zone.zone", r"192\.0\.2\.1"),
    ("record add $zone '*' A 192.0.2.2", "updated"),
    ("record remove $zone '*' A 192.0.2.1 --wait", "updated"),
    ("record list $zone --name '*'", r"192\.0\.2\.2"),
    ("zone history $zone", r"192\.0\.2\.2"),
    ("zone rollback $zone $(awk '/SOA/ { print $(NF - 4) }' $zone.zone)", r"192\.0\.2\.1"),
    ("record delete $zone '*' A --wait", "deleted"),
    ("zone apply $zone.zone --wait", r"192\.0\.2\.1"),
    ("zone check --hosted $zone", ""),
    ("zone export --all exported && cat exported/$zone.zone", r"192\.0\.2\.1"),
    ("record find 192.0.2.1 --zone $zone", r"192\.0\.2\.1"),
    ("record replace 192.0.2.1 192.0.2.3 --zone $zone --yes", r"192\.0\.2\.3"),
    ("zone merge - $zone --yes <<<'@ TXT merged'", "merged"),
    ("zone undo $zone --yes", "merged"),
    ("zone history --all", "merged"),
    # This site has no resolvers. The sentence comes from the server.
    ("zone delegation $zone || true", "The parent zone was not asked"),
    # This site has no master for a secondary zone. The refusal comes from the server.
    ("zone make-primary $zone || true", "PRIMARY already"),
    ("zone update-key create $zone acme", "secret"),
    ("zone update-key list $zone", "acme"),
    ("zone update-key delete $zone acme", ""),
    ("zone transfer-key create $zone outside", "secret"),
    ("zone transfer-key delete $zone outside", ""),
    ("token create deploy --zone $zone", "ordain"),
    ("token list", "deploy"),
    ("token show deploy", "member"),
    ("token revoke deploy", ""),
    ("quota set --zones 77", "77"),
    ("quota show", "77"),
    ("quota reset", ""),
    ("zone import signed-$zone.zone --wait", "imported"),
    ("zone dnssec enable signed-$zone --wait", "^state +sign"),
    ("zone dnssec confirm signed-$zone", "^state +signed"),
    ("zone dnssec show signed-$zone", "^state +signed"),
    ("zone dnssec rollover signed-$zone", "(?s)csk.*csk"),
    ("zone dnssec disable signed-$zone", "unsigning"),
    ("zone delete signed-$zone --yes", ""),
    ("zone delete $zone --yes --wait", ""),
    ("zone undelete $zone --wait", "ACTIVE"),
    ("zone delete $zone --yes --wait", ""),
]
# These succeed only once the server has reached a state, so they are repeated.
REPEATED = ("status", "zone dnssec confirm", "zone dnssec rollover")


def with_url_option(host: Host, command: str = "") -> Iterator[str]:
    text = host.run(f"ordain {command}-h")
    if re.search("^ +--url ", text, re.MULTILINE):
        yield command
    for name in re.findall(r"^  (\S+)", text.partition("Commands:\n")[2].partition("\n\n")[0], re.MULTILINE):
        if name != "help":
            yield from with_url_option(host, f"{command}{name} ")


def check_all_are_listed(host: Host) -> None:
    found = list(with_url_option(host))
    missing = [name for name in found if not any(f"{line} ".startswith(name) for line, _ in COMMANDS)]
    if missing or not found:
        raise Failure(f"of {len(found)} commands, client_commands.py lacks {missing}")


def run_all(host: Host, zone: str) -> None:
    (host.home / f"signed-{zone}.zone").write_text(SHORT_LIVED)
    host.run(f"zone={zone}")
    for command, prints in COMMANDS:
        host.run(f"ordain {command}", prints, wait=command.startswith(REPEATED))
