"""What a reader does with each page, and what must come of it. Each scenario gets a new host."""

import json
import os
import shutil
from collections.abc import Callable
from pathlib import Path

import from_bind
import outages
import pages
from host import Host
from kit import ROOT, Failure
from pages import (
    BACKUP,
    CLIENT,
    CLIENT_REFERENCE,
    FIRST_SERVER,
    INSTALL,
    INSTALL_REFERENCE,
    QUICKSTART,
    README,
    Place,
)

Scenario = Callable[[Host], None]
SCENARIOS: dict[str, tuple[Scenario, set[Place]]] = {}

SOA = r"^ns1\.\S+ admin\.example\.org\. \d+ "
STATUS = "curl --silent --output /dev/null --write-out '%{http_code}'"
PUBLIC = "@192.0.2.53"
POOLS = """\
- name: default
  ns_records: [{ hostname: ns1.example.net., priority: 1 }]
  nameservers: [{ host: 127.0.0.1, port: 5354 }]
  targets: [{ type: native }]
"""


def runs(*places: Place) -> Callable[[Scenario], Scenario]:
    """Registers a scenario with the blocks that it must run."""

    def register(scenario: Scenario) -> Scenario:
        SCENARIOS[scenario.__name__] = (scenario, set(places))
        return scenario

    return register


def start_dev(host: Host, command: str) -> None:
    host.start(command)
    host.run(f"cat {host.work}/log", r"http://127\.0\.0\.1:9001/console/", wait=True)
    host.run(f"{STATUS} http://127.0.0.1:9001/console/", "^200$")


def install_binary(host: Host) -> None:
    host.run('ln -s "$ORDAIN_BIN" /usr/local/bin/ordain')


def write_zone_file(folder: Path, zone: str) -> None:
    folder.mkdir(exist_ok=True)
    lines = ["$TTL 300", "@ SOA ns.old.example. admin 1 3600 600 86400 300", "@ NS ns.old.example.", "www A 192.0.2.80"]
    (folder / f"{zone}.zone").write_text("\n".join(lines) + "\n")


def set_up_first_server(host: Host) -> None:
    """Follows the page that the installation leads to."""
    host.run("ip address add 192.0.2.53 dev lo && cd")
    write_zone_file(host.home / "zones", "example.org")
    for heading in ("Start the first server", "Import your zones"):
        for command in pages.block(Place(FIRST_SERVER, heading)).commands():
            host.run(command)
    host.run(pages.span(FIRST_SERVER, "dig "), r"\sSOA\s+ns1\.example\.org\.")
    host.serves("www.example.org A", "192.0.2.80", at=PUBLIC)


@runs(Place(README, "Ordain"), Place(README, "Ordain", 2), Place(README, "Who it is for", 3))
def readme(host: Host) -> None:
    with host.follow(Place(README, "Ordain")) as steps:
        start_dev(host, steps.take("cargo run -- dev"))
        host.run("test -s ordain-data/ordain.db")
        # That script is the one that runs this test.
        steps.take("./scripts/test  ")
    with host.follow(Place(README, "Ordain", 2)) as steps:
        steps.run("curl", '"status": ?"PENDING"')
        steps.run("dig", SOA, wait=True)
    with host.follow(Place(README, "Who it is for", 3)) as steps:
        steps.run("curl", r'"name": ?"example\.org\."')
    host.run("curl --silent --fail http://127.0.0.1:9001/openapi.json", '"/v2/zones"')


@runs(
    Place(QUICKSTART, "Start Ordain"),
    *(Place(QUICKSTART, "Create a zone and a record", number) for number in (1, 2, 3)),
)
def quickstart(host: Host) -> None:
    with host.follow(Place(QUICKSTART, "Start Ordain")) as steps:
        start_dev(host, steps.take("cargo run -- dev"))
    with host.follow(Place(QUICKSTART, "Create a zone and a record")) as steps:
        steps.run("curl", '"status": ?"PENDING"')
        steps.run("dig", SOA, wait=True)
    with host.follow(Place(QUICKSTART, "Create a zone and a record", 2)) as steps:
        steps.run("cargo run -- record set")
        host.run("dig @127.0.0.1 -p 5354 mail.example.org +short", r"^192\.0\.2\.25$")
    with host.follow(Place(QUICKSTART, "Create a zone and a record", 3)) as steps:
        steps.run("python3 -m venv", "Successfully installed")
        steps.run("export")
        steps.run("openstack recordset create", r"www\.example\.org\.")
        steps.run("openstack zone show", r"status +\| ACTIVE", wait=True)
        steps.run("dig", r"^192\.0\.2\.1$")
    host.run(pages.span(INSTALL_REFERENCE, "cargo run -- pool show"), "native")


@runs(*(Place(QUICKSTART, "A whole cluster on one machine", number) for number in (1, 2)))
def cluster(host: Host) -> None:
    # As for a reader, the script must find the binary of `cargo run`.
    host.run("unset ORDAIN_BIN")
    with host.follow(Place(QUICKSTART, "A whole cluster on one machine")) as steps:
        steps.run("scripts/cluster up", r"^API +http://127\.0\.0\.1:\d+")
    with host.follow(Place(QUICKSTART, "A whole cluster on one machine", 2)) as steps:
        steps.run("scripts/cluster status", r"^central1 +\d+ +running +serves", wait=True)
        steps.run("scripts/cluster kill")
        host.run("scripts/cluster status", r"^central1 +- +down", status=1)
        steps.run("scripts/cluster down")
    host.run("test ! -e target/cluster")
    host.run("ss --no-header --listening --tcp", r"\A\Z")


@runs(Place(README, "Who it is for"))
def cluster_of_hosts(host: Host) -> None:
    host.run("unset ORDAIN_BIN")
    with host.follow(Place(README, "Who it is for")) as steps:
        printed = steps.run(pages.span(pages.CLUSTER, "scripts/cluster up"), r"^API +http://")
    url = next(line.split()[1] for line in printed.splitlines() if line.startswith("API "))
    host.run(f"target/debug/ordain zone create example.org --wait --url {url}")
    host.run(pages.span(pages.CLUSTER, "scripts/cluster down"))
    host.run("ss --no-header --listening --tcp", r"\A\Z")


def download(host: Host, pattern: str) -> None:
    """Puts one file of a release and the checksums into an empty folder, and verifies it there."""
    if not (release := os.environ.get("ORDAIN_TEST_RELEASE_FILES")):
        raise Failure("ORDAIN_TEST_RELEASE_FILES must name the folder that scripts/release filled")
    for file in (*Path(release).glob(pattern), *Path(release).glob("SHA256SUMS-*")):
        shutil.copy(file, host.home)
    host.run("cd && unset ORDAIN_BIN")
    shutil.rmtree(host.checkout)
    with host.follow(Place(INSTALL_REFERENCE, "Release files")) as steps:
        steps.run("sha256sum", r"\Aordain\S+: OK\n\Z")


def create_user(host: Host) -> None:
    with host.follow(Place(INSTALL_REFERENCE, "Tarball", 2)) as steps:
        steps.run("useradd")
        steps.run("install")
        steps.run("install")
    host.run("stat -c '%U:%G %a' /etc/ordain /var/lib/ordain", "^root:ordain 750\nordain:ordain 700$")


@runs(Place(INSTALL_REFERENCE, "Release files"), Place(INSTALL, "Install on another server"))
def downloaded_package(host: Host) -> None:
    download(host, "*.deb")
    with host.follow(Place(INSTALL, "Install on another server")) as steps:
        steps.run("apt install", "Setting up ordain")
    set_up_first_server(host)


@runs(Place(INSTALL_REFERENCE, "Release files"), *(Place(INSTALL_REFERENCE, "Tarball", number) for number in (1, 2)))
def downloaded_tarball(host: Host) -> None:
    download(host, "*-linux-*")
    # Folders that exist must stay as they are. Some systems have a link in the place of the second.
    host.run("chmod 2775 /usr/local/bin && rm -rf /usr/local/share/man")
    host.run("mkdir /usr/local/pages && ln -s ../pages /usr/local/share/man")
    with host.follow(Place(INSTALL_REFERENCE, "Tarball")) as steps:
        steps.run("tar")
    host.run("stat -c '%U %a' /usr/local/bin /usr/local/bin/ordain", r"\Aroot 2775\nroot 755$")
    host.run("zcat /usr/local/pages/man1/ordain-serve.1.gz", r"^\.TH ")
    host.run("source /usr/local/share/bash-completion/completions/ordain && complete -p ordain")
    host.run("ls /usr/local/share/{zsh/site-functions/_ordain,fish/vendor_completions.d/ordain.fish}")
    host.run("ls /usr/local/share/doc/ordain/{LICENSE,crates.txt,docs/install.md}")
    host.run("/usr/local/lib/ordain/bin/designate-api --version", "Ordain")
    host.run("grep ^ExecStart= /usr/local/lib/systemd/system/ordain@.service", "=/usr/local/bin/ordain serve")
    create_user(host)
    set_up_first_server(host)


@runs(
    Place(INSTALL, "Install the build tools"),
    Place(INSTALL, "Build and install the package"),
    Place(INSTALL, "Check the installation"),
    Place(INSTALL_REFERENCE, "Configure"),
)
def package(host: Host) -> None:
    with host.follow(Place(INSTALL, "Install the build tools")) as steps:
        # The namespace has no network, so apt can only confirm that these packages are the installed ones.
        steps.take("apt update")
        steps.run("apt install", r"\b0 newly installed", fill=("install", "install --no-upgrade"))
    with host.follow(Place(INSTALL, "Build and install the package")) as steps:
        steps.run("apt install", "Setting up ordain")
    with host.follow(Place(INSTALL, "Check the installation")) as steps:
        steps.run("ordain --version", r"^ordain \d")
    host.run("cd && ls -A /etc/ordain", r"\A\Z")

    Path("/etc/ordain/ordain.toml").write_text(host.text(Place(INSTALL_REFERENCE, "Configure")))
    Path("/etc/ordain/pools.yaml").write_text(POOLS)
    host.run("export ORDAIN_CONFIG=/etc/ordain/ordain.toml")
    host.run(pages.span(INSTALL_REFERENCE, "ordain config check"), "the configuration is valid")
    host.run("systemctl enable --now ordain")
    host.run(f"{STATUS} http://127.0.0.1:9001/v2/zones", "^401$")
    host.run(f"{STATUS} http://127.0.0.1:9001/console/", "^200$")
    host.run("ORDAIN_TOKEN=$(runuser -u ordain -- ordain token create first --project one) && export ORDAIN_TOKEN")
    host.run("ordain quota show", r"^zones\b.*\b1000\b")
    host.run("ordain zone create example.org --wait")
    host.serves("example.org NS", "ns1.example.net.")


@runs(Place(INSTALL, "Build and install the package"))
def backup(host: Host) -> None:
    """Pastes each block whole, as root and from root's home, so that a failed command does not stop the next."""
    with host.follow(Place(INSTALL, "Build and install the package")) as steps:
        steps.run("apt install", "Setting up ordain")
    host.home.chmod(0o700)
    set_up_first_server(host)
    places = (Place(BACKUP, "Back up now"), Place(BACKUP, "Restore", 2), Place(BACKUP, "Test a backup"))
    back_up, restore, drill = (host.text(place) for place in places)
    file = Path("/var/lib/ordain/backup.db")

    def change(address: str) -> None:
        host.run(f"ordain record set example.org www A {address} --wait --token-file /etc/ordain/admin.token")

    def is_refused(cause: str) -> None:
        host.run(drill, cause, status=1)
        host.run(restore, cause)
        host.serves("www.example.org A", "192.0.2.81", at=PUBLIC)

    change("192.0.2.81")
    is_refused("backup.db.*No such file")
    change("192.0.2.80")
    host.run(back_up)
    host.run(back_up, "the file exists", status=1)
    for _ in range(2):
        change("192.0.2.81")
        host.run(drill, "the backup is usable")
        host.run(restore, r"(?s)since the backup \(1\): example\.org\..*^restored ")
        host.serves("www.example.org A", "192.0.2.80", at=PUBLIC)
    change("192.0.2.81")
    os.truncate(file, file.stat().st_size // 2)
    is_refused("backup.db")


@runs(Place(INSTALL_REFERENCE, "With Cargo"), Place(INSTALL_REFERENCE, "Tarball", 2))
def cargo(host: Host) -> None:
    with host.follow(Place(INSTALL_REFERENCE, "With Cargo")) as steps:
        steps.run("cargo install", fill=("URL", f"file://{ROOT}"))
        steps.run("mkdir")
        steps.run("ordain completions")
        host.run("source ~/.local/share/bash-completion/completions/ordain && complete -p ordain")
        steps.run("ordain man")
        host.run("cat ~/.local/share/man/man1/ordain-serve.1", r"^\.TH ")

    host.run("cp ~/.cargo/bin/ordain /usr/local/bin")
    unit = (ROOT / "packaging/systemd/ordain.service").read_text()
    Path("/lib/systemd/system/ordain.service").write_text(unit.replace("=/usr/bin/", "=/usr/local/bin/"))
    create_user(host)
    set_up_first_server(host)


def start_with_tls(host: Host) -> str:
    """Starts a server at https://dns.example.org:9001, and returns its admin token."""
    install_binary(host)
    host.run("cd && mkdir server && ip address add 192.0.2.53 dev lo")
    host.run("echo '192.0.2.53 dns.example.org' >hosts && mount --bind hosts /etc/hosts")
    host.run(
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=api -addext subjectAltName=DNS:dns.example.org"
        " -keyout server/key.pem -out server/cert.pem"
    )
    host.run(
        "ordain init --ns ns1.example.net=192.0.2.53 --config ~/server/ordain.toml --data-dir ~/server"
        " --api 0.0.0.0:9001 --tls-cert ~/server/cert.pem --tls-key ~/server/key.pem"
    )
    host.start("ordain serve --config server/ordain.toml")
    host.run(f"{STATUS} http://127.0.0.1:9002/healthcheck", "^200$", wait=True)
    host.run("export ORDAIN_CA_FILE=~/server/cert.pem")
    return (host.home / "server/admin.token").read_text().strip()


@runs(
    *(Place(CLIENT, title) for title in ("Connect", "Change records", "Undo a change", "Delete and undelete a zone")),
    *(Place(CLIENT_REFERENCE, title) for title in ("Zone settings", "Zone files", "Update keys", "Quotas")),
)
def client(host: Host) -> None:
    def serves(query: str, *records: str) -> None:
        host.serves(query, *records, at=PUBLIC)

    token = start_with_tls(host)
    write_zone_file(host.home / "zones", "example.com")
    update = "printf '%s\\n' 'server 192.0.2.53' 'update add {} 60 TXT a' send | nsupdate -k certbot.key"
    with host.follow(Place(CLIENT, "Connect")) as steps:
        steps.run("export", fill=("…", token))

    with host.follow(Place(CLIENT, "Change records")) as steps:
        steps.run("ordain zone create", "ACTIVE")
        steps.run("ordain record set")
        serves("www.example.org A", "192.0.2.1", "192.0.2.2")
        host.run(f"dig {PUBLIC} www.example.org A +noall +answer", r"\s300\s+IN\s")
        serial = host.run(f"dig {PUBLIC} example.org SOA +short").split()[2]
        steps.run("ordain record set")
        serves("example.org MX", "10 mail.example.org.")
        steps.run("ordain record add")
        serves("example.org TXT", '"v=spf1 mx -all"')
        steps.run("ordain record remove")
        serves("www.example.org A", "192.0.2.1")
        listed = steps.run("ordain record list")
        if [recordset["records"] for recordset in json.loads(listed)] != [["192.0.2.1"]]:
            raise Failure(f"the list should have one address:\n{listed}")
        steps.run("ordain record delete")
        serves("www.example.org A")

    with host.follow(Place(CLIENT_REFERENCE, "Zone settings")) as steps:
        steps.run("ordain zone set")
        host.run(f"dig {PUBLIC} example.org SOA +short", r" dns\.example\.org\. ", wait=True)
        steps.run("ordain zone soa")
        host.run(f"dig {PUBLIC} example.org SOA +short", " 300$", wait=True)
        steps.run("ordain zone ns", r"ns1\.example\.net\.")

    with host.follow(Place(CLIENT, "Undo a change")) as steps:
        steps.run("ordain zone history", serial)
        changes = json.loads(host.run("ordain zone history example.org --json"))
        number = next(change["generation"] for change in changes if str(change["serial"]) == serial)
        steps.run("ordain zone rollback", r"www\.example\.org\.", fill=("17", str(number)))
        host.run("ordain record list example.org --type A --json", r"\A\[\]$")

    with host.follow(Place(CLIENT_REFERENCE, "Zone files")) as steps:
        steps.run("ordain zone check", r"example\.com")
        steps.run("ordain zone import", r"example\.com")
        serves("www.example.com A", "192.0.2.80")
        steps.run("ordain zone export example.org")
        host.run("named-checkzone -i none -D example.org example.org.zone", r"MX\s+10 mail\.example\.org\.")
        steps.run("ordain zone export --all")
        host.run("cmp example.org.zone zones/example.org.zone")
        host.run("echo 'new.example.org. 300 IN A 192.0.2.9' >>zones/example.org.zone")
        steps.run("ordain zone apply", r"new\.example\.org\.")
        host.run("ordain record list example.org --type A --json", r"\A\[\]$")

    with host.follow(Place(CLIENT_REFERENCE, "Update keys")) as steps:
        steps.run("ordain zone update-key create")
        host.run(update.format("_acme-challenge.example.org"), wait=True)
        serves("_acme-challenge.example.org TXT", '"a"')
        host.run(update.format("www.example.org"), "REFUSED", status=2)
        steps.run("ordain zone update-key list", "certbot")
        steps.run("ordain zone update-key delete")
        host.run("ordain zone update-key list example.org --json", r"\A\[\]$")

    with host.follow(Place(CLIENT, "Delete and undelete a zone")) as steps:
        steps.run("ordain zone delete")
        serves("example.org MX")
        steps.run("ordain zone list --deleted", r"example\.org\.")
        steps.run("ordain zone undelete")
        serves("example.org MX", "10 mail.example.org.")

    with host.follow(Place(CLIENT_REFERENCE, "Quotas")) as steps:
        steps.run("ordain quota show", r"^zones\b.*\b1000\b")
        steps.run("ordain quota set")
        host.run("ordain quota show", r"(?s)(?=.*^zones\b[^\n]*\b200\b).*^zone.records\b[^\n]*unlimited")


@runs()
def sentences(host: Host) -> None:
    """Commands in sentences and tables mostly lack their arguments, so they are only parsed."""
    install_binary(host)
    commands = {span for page in pages.PAGES for span in pages.spans(page) if span.startswith("ordain ")}
    if not commands:
        raise Failure("no command was found in a sentence")
    for command in sorted(commands):
        host.run(f"{command} --help", "^Usage: ordain")


@runs(*from_bind.PLACES)
def moving_from_bind(host: Host) -> None:
    from_bind.follow_guide(host)


@runs()
def beside_bind(host: Host) -> None:
    from_bind.leave_the_guide(host)


@runs()
def off_the_internet(host: Host) -> None:
    outages.cause_and_end(host)
