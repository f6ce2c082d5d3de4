"""A server from `ordain init` under the name dns.example.org, with Pebble as its certificate authority."""

import json
import re
import shutil
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from host import Host
from kit import ROOT, Failure
from scenarios import PUBLIC, create_user, write_zone_file

CONFIG = Path("/etc/ordain/ordain.toml")
LIVE = "/etc/letsencrypt/live/dns.example.org"
DIRECTORY = "https://127.0.0.1:14000/dir"
# Pebble's own certificate, and the root of those that it issues.
PEBBLE_CERTIFICATE, ROOTS = "/run/pebble.crt", "/run/roots.pem"
PEBBLE = {
    "listenAddress": "127.0.0.1:14000",
    "managementListenAddress": "127.0.0.1:15000",
    "certificate": PEBBLE_CERTIFICATE,
    "privateKey": "pebble.key",
    "httpPort": 80,
    "tlsPort": 443,
}
CERTBOT = f"server = {DIRECTORY}\nnon-interactive = true\nagree-tos = true\nregister-unsafely-without-email = true\n"
QUICK_DNSSEC = '[dnssec]\nmargin = "0s"\nparent_ds_ttl = "1s"\n'


def start(host: Host) -> None:
    host.run("cd && ip address add 192.0.2.53 dev lo")
    host.run("printf '127.0.0.1 localhost %s\\n192.0.2.53 dns.example.org\\n' $HOSTNAME >hosts")
    host.run("mount --bind hosts /etc/hosts && mount --bind /dev/null /etc/resolv.conf")
    host.run('touch /usr/bin/ordain && mount --bind "$ORDAIN_BIN" /usr/bin/ordain')
    shutil.copy(ROOT / "packaging/systemd/ordain.service", "/lib/systemd/system")
    create_user(host)
    host.run("ordain init --ns ns1.example.net=192.0.2.53 --dns 192.0.2.53:53 --dns 127.0.0.1:53")
    CONFIG.write_text(CONFIG.read_text() + QUICK_DNSSEC)
    host.run("systemctl start ordain && export ORDAIN_TOKEN=$(cat /etc/ordain/admin.token)")
    write_zone_file(host.home, "example.com")
    host.run("ordain zone import example.com.zone --wait")
    start_pebble(host)


def start_pebble(host: Host) -> None:
    host.run(
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble"
        f" -addext subjectAltName=IP:127.0.0.1 -keyout pebble.key -out {PEBBLE_CERTIFICATE}"
    )
    (host.home / "pebble.json").write_text(json.dumps({"pebble": PEBBLE}))
    # By default Pebble delays validations, rejects requests and reuses authorizations, all at random.
    host.start("PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 PEBBLE_AUTHZREUSE=0 pebble -config pebble.json")
    host.run(f"curl -sSf --cacert {PEBBLE_CERTIFICATE} https://127.0.0.1:15000/roots/0 -o {ROOTS}", wait=True)
    host.run("mount -t tmpfs -o mode=755 none /etc/letsencrypt")
    Path("/etc/letsencrypt/cli.ini").write_text(CERTBOT)
    host.run(f"export REQUESTS_CA_BUNDLE={PEBBLE_CERTIFICATE} SSL_CERT_FILE={ROOTS} NODE_EXTRA_CA_CERTS={ROOTS}")


def set_api_keys(lines: str) -> None:
    before, rest = CONFIG.read_text().split("[api]\n")
    section, after = rest.split("\n[", 1)
    for key in re.findall(r"^\w+", lines, re.MULTILINE):
        section = re.sub(rf"(?m)^{key} = .*\n", "", section)
    CONFIG.write_text(f"{before}[api]\n{lines}{section}\n[{after}")


def renew(host: Host, port: int) -> None:
    """Requires that the port serves certbot's certificate, and another one after a renewal."""

    def served() -> str:
        serial = host.run(f"openssl x509 -noout -serial -in {LIVE}/cert.pem")
        connect = f"openssl s_client -connect dns.example.org:{port} 2>/dev/null"
        return host.run(f"{connect} | openssl x509 -noout -serial", serial, wait=True)

    first = served()
    host.run("certbot renew --force-renewal --no-random-sleep-on-renew")
    if served() == first:
        raise Failure("the certificate was not renewed")


@contextmanager
def dns_answers() -> Iterator[None]:
    """Sends queries during the block, and fails if one gets no answer."""
    done, answers = threading.Event(), []

    def query() -> None:
        while not done.wait(0.05):
            dig = ["dig", PUBLIC, "www.example.com", "+short", "+tries=1"]
            answers.append(subprocess.run(dig, capture_output=True, text=True, check=False).stdout)

    thread = threading.Thread(target=query)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    if set(answers) != {"192.0.2.80\n"}:
        raise Failure(f"DNS answered {set(answers)}")
    print(f"DNS answered all {len(answers)} queries", flush=True)
