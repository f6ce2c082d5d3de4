"""A small internet in the scenario's namespace: a signed root and `org`, two BIND servers, and a validating Unbound."""

import shutil
import subprocess
import threading
from pathlib import Path

from host import Host
from kit import ROOT, Failure

FIRST, SECOND, REGISTRY, RESOLVER = "192.0.2.53", "198.51.100.53", "203.0.113.1", "203.0.113.53"
ZONE_FOLDER = Path("/var/cache/bind")
# The DNSSEC policy of each signed zone.
SIGNED = {"lab.example.org": "default", "example.org": "default", "split.org": "split"}
DYNAMIC = ("example.org", "dynamic.org")
REVERSE = ("2.0.192.in-addr.arpa", "64/26.100.51.198.in-addr.arpa", "8.b.d.0.1.0.0.2.ip6.arpa")
PARKED = tuple(f"parked{number}.org" for number in range(4))
ZONES = (*SIGNED, "dynamic.org", *REVERSE, *PARKED, *(f"site{number}.org" for number in range(19)))

HEAD = "$TTL 300\n@ SOA ns1.example.org. admin.example.org. 2020010100 3600 600 1209600 60\n"
GLUE = f"ns1.example.org. A {FIRST}\nns2.example.org. A {SECOND}\n"
FORWARD = r"""www A 192.0.2.80 ; ticket 4711
@ MX 10 www
@ TXT "v=spf1 mx -all"
@ CAA 0 issue "ca.example"
*.app 60 CNAME www
odd\;\$name TXT "semi;colon \"quoted\" \200" ""
svc HTTPS 1 . alpn=h2,h3
private TYPE65280 \# 2 abcd
"""
POLICY = """dnssec-policy split {
    keys { ksk lifetime unlimited algorithm rsasha256 2048; zsk lifetime unlimited algorithm rsasha256 2048; };
    nsec3param iterations 0 optout no salt-length 0;
};
"""
# Stands in for BIND's unit.
SYSTEMCTL = """systemctl() {
    case "$*" in
        'enable --now named') named -n 1 -L /run/first.log ;;
        'disable --now named') rndc stop && while ss -Hlntu src 192.0.2.53:53 | grep -q .; do sleep 0.1; done ;;
        *) command systemctl "$@" ;;
    esac
}"""


def name_servers(owner: str) -> str:
    return f"{owner} NS ns1.example.org.\n{owner} NS ns2.example.org.\n"


def options(folder: Path, address: str, control: str, more: str = "") -> str:
    folder.mkdir(exist_ok=True)
    return f"""include "/etc/bind/rndc.key";
controls {{ inet {control} allow {{ any; }} keys {{ rndc-key; }}; }};
options {{
    directory "{folder}"; pid-file none; session-keyfile none; recursion no; dnssec-validation no;
    listen-on {{ {address}; {control}; }}; listen-on-v6 {{ none; }};
    transfer-source {address}; notify-source {address}; notify explicit; notify-delay 0; {more}
}};
"""


class Estate:
    def __init__(self, host: Host) -> None:
        self.host = host
        for address in (FIRST, SECOND, REGISTRY, RESOLVER):
            host.run(f"ip address add {address}/32 dev lo")
        (host.work / "resolv.conf").write_text(f"nameserver {RESOLVER}\n")
        host.run(f"mount --bind {host.work}/resolv.conf /etc/resolv.conf")
        host.run(f"mount -t tmpfs none {ZONE_FOLDER} && cd && rndc-confgen -a && chown -R root /etc/bind")
        host.run(SYSTEMCTL)
        self.ds = {zone: self.make_keys(zone, policy, ZONE_FOLDER) for zone, policy in SIGNED.items()}
        self.start_first()
        self.start_second()
        self.start_resolver(self.start_registry())
        host.run('touch /usr/bin/ordain && mount --bind "$ORDAIN_BIN" /usr/bin/ordain')
        shutil.copy(ROOT / "packaging/systemd/ordain.service", "/lib/systemd/system")
        host.run(f"mkdir -p /etc/ordain && sh {ROOT}/packaging/debian/postinst configure")

    def make_keys(self, zone: str, policy: str, folder: Path) -> str:
        """Returns the DS record."""
        Path("/etc/bind/policy").write_text(POLICY)
        file = "" if policy == "default" else "-l /etc/bind/policy"
        self.host.run(f"dnssec-keygen -q -K {folder} -k {policy} {file} {zone}")
        return self.host.run(f"dnssec-dsfromkey -2 $(grep -l 'DNSKEY 257' {folder}/K{zone.rstrip('.')}.+*.key)")

    def delegation(self, zone: str) -> str:
        return name_servers(f"{zone}.") + self.ds.get(zone, "")

    def start_first(self) -> None:
        self.host.run("tsig-keygen -a hmac-sha512 dhcp >/etc/bind/dhcp.key && tsig-keygen xfr >/etc/bind/xfr.key")
        more = f"also-notify {{ {SECOND}; }}; allow-transfer {{ 127.0.0.1; {SECOND}; key xfr; }};"
        text = options(ZONE_FOLDER, FIRST, "127.0.0.1", more)
        for file in ("policy", "dhcp.key", "xfr.key", "named.conf.default-zones"):
            text += f'include "/etc/bind/{file}";\n'
        for zone in ZONES:
            file = "db.parked" if zone in PARKED else f"db.{zone.replace('/', '-')}"
            records = "$GENERATE 1-9 $ PTR host$.example.org.\n" if zone in REVERSE else FORWARD
            if zone == "example.org":
                records += GLUE + self.delegation("lab.example.org")
            (ZONE_FOLDER / file).write_text(HEAD + name_servers("@") + records)
            signing = f"dnssec-policy {SIGNED[zone]}; inline-signing yes;" if zone in SIGNED else ""
            updates = "allow-update { key dhcp; };" if zone in DYNAMIC else ""
            text += f'zone "{zone}" {{ type primary; file "{file}"; {signing} {updates} }};\n'
        Path("/etc/bind/named.conf").write_text(text)
        self.host.run("systemctl enable --now named")
        for zone in SIGNED:
            transfer = f"dig @127.0.0.1 {zone} AXFR +onesoa >/run/signed"
            self.host.run(f"{transfer} && dnssec-verify -z -o {zone} /run/signed", wait=True)
        # The keys of a zone that is no longer signed, and a key that has been retired.
        self.make_keys("site0.org", "default", ZONE_FOLDER)
        self.host.run(f"dnssec-keygen -q -K {ZONE_FOLDER} -a RSASHA256 -P -90d -A -90d -I -30d -D -20d split.org")

    def start_second(self) -> None:
        text = options(Path("/run/second"), SECOND, SECOND)
        text += "".join(f'zone "{zone}" {{ type secondary; primaries {{ {FIRST}; }}; }};\n' for zone in ZONES)
        Path("/run/second.conf").write_text(text)
        self.host.run("named -n 1 -c /run/second.conf -L /run/second.log")
        self.await_equal_copies()

    def start_registry(self) -> str:
        """Returns the root's DS record."""
        folder = Path("/run/registry")
        text = options(folder, REGISTRY, REGISTRY)
        head = "$TTL 300\n@ SOA registry. admin.registry. 1 3600 600 1209600 60\n@ NS registry.\n"
        root = f"registry. A {REGISTRY}\norg. NS registry.\n{self.make_keys('org', 'default', folder)}"
        root += "".join(map(self.delegation, REVERSE))
        org = GLUE + "".join(self.delegation(zone) for zone in ZONES if zone.count(".") == 1)
        anchor = self.make_keys(".", "default", folder)
        for zone, file, records in ((".", "root", root), ("org", "org", org)):
            (folder / file).write_text(head + records)
            self.host.run(f"(cd {folder} && dnssec-signzone -q -S -z -o {zone} {file})")
            text += f'zone "{zone}" {{ type primary; file "{file}.signed"; }};\n'
        Path("/run/registry.conf").write_text(text)
        self.host.run("named -n 1 -c /run/registry.conf -L /run/registry.log")
        self.host.serves("org NS", "registry.", at=f"@{REGISTRY}")
        return anchor

    def edit_registry(self, script: str) -> None:
        """Changes `org` with sed."""
        sign = "dnssec-signzone -q -S -z -N unixtime -o org org"
        self.host.run(f"(cd /run/registry && sed -i '{script}' org && {sign}) && rndc -s {REGISTRY} reload org")

    def start_resolver(self, anchor: str) -> None:
        Path("/run/hints").write_text(f". 300 NS registry.\nregistry. 300 A {REGISTRY}\n")
        served = "".join(f'local-zone: "{zone.removeprefix("64/26.")}." nodefault\n' for zone in REVERSE)
        # The short cache makes it ask the name servers throughout.
        Path("/run/unbound.conf").write_text(f"""server:
interface: {RESOLVER}
access-control: 0.0.0.0/0 allow
username: ""
chroot: ""
pidfile: ""
use-syslog: no
log-servfail: yes
do-ip6: no
root-hints: /run/hints
trust-anchor: "{anchor.strip()}"
cache-max-ttl: 2
{served}""")
        self.host.start("unbound -d -c /run/unbound.conf")
        self.host.run(f"dig @{RESOLVER} www.lab.example.org", "flags:.* ad", wait=True)

    def await_equal_copies(self) -> None:
        questions = " ".join(f"{zone} SOA" for zone in ZONES)
        first, second = (f"<(dig @{server} +short +dnssec {questions})" for server in (FIRST, SECOND))
        self.host.run(f"diff {first} {second}", wait=True)

    def update(self, name: str, zone: str, server: str = FIRST) -> None:
        commands = f"server {server}\\nzone {zone}\\nadd {name}.{zone} 60 A 192.0.2.99\\nsend\\n"
        self.host.run(f"printf '{commands}' | nsupdate -k /etc/bind/dhcp.key")


class Visitors(threading.Thread):
    """Asks the resolver for names of all zones until the scenario ends, and keeps every wrong answer."""

    def __init__(self) -> None:
        super().__init__(daemon=True)
        self.expected = {f"www.{zone} A": ["\t192.0.2.80\n"] for zone in ZONES if zone not in REVERSE}
        self.expected |= {f"7.{zone} PTR": ["host7.example.org.\n"] for zone in REVERSE}
        self.expected |= {f"journal.{zone} A": ["\t192.0.2.99\n"] for zone in DYNAMIC}
        self.expected |= {f"any.app.{zone} A": ["\t192.0.2.80\n", " ad;"] for zone in SIGNED}
        self.expected |= {f"absent.{zone} A": ["NXDOMAIN", " ad;"] for zone in SIGNED}
        self.wrong: list[str] = []
        self.rounds = 0
        self.progress = threading.Condition()

    def run(self) -> None:
        while True:
            for question, parts in self.expected.items():
                command = ["dig", f"@{RESOLVER}", "+tries=1", "+time=20", *question.split()]
                answer = subprocess.run(command, capture_output=True, text=True, check=False).stdout
                if not all(part in answer for part in parts):
                    self.wrong.append(answer)
            with self.progress:
                self.rounds += 1
                self.progress.notify_all()

    def expect_no_harm(self) -> None:
        """Waits until every question has been asked again a few times."""
        with self.progress:
            goal = self.rounds + 4
            if not self.progress.wait_for(lambda: self.rounds >= goal, timeout=120) or self.wrong:
                raise Failure(f"{len(self.wrong)} wrong answers in {self.rounds} rounds:\n{''.join(self.wrong[:2])}")
        print(f"{self.rounds * len(self.expected)} right answers so far", flush=True)
