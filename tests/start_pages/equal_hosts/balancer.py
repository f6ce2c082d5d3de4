"""The scenario for the guide that puts HAProxy before the hosts."""

import http.client
import itertools
import json
import shutil
import ssl
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass

import pages
from kit import ROOT, Failure, require, until

from equal_hosts import guide, servers, service
from equal_hosts.clients import ADDRESS, WRITE_TIMEOUT, ZONE, require_served
from equal_hosts.site import ADDRESSES, CONFIG, THREE, Site, others

GUIDE = "docs/balancer.md"
NAME = "dns.example.org"
URL = f"https://{NAME}"
# Two machines that this scenario does not need otherwise. The first has the guide's address.
BALANCER, CLIENT = "master", "ns4"
CERTIFICATE, KEY = "/etc/ssl/api.pem", "/etc/ssl/api.key"
FORGED_ADDRESS = "203.0.113.7"
FORGED_HEADERS = {
    "X-Forwarded-For": FORGED_ADDRESS,
    "X-Forwarded-Proto": "http",
    "X-Forwarded-Host": "forged.example",
    "X-Forwarded-Port": "8443",
    "X-Forwarded-Prefix": "/forged",
    "Forwarded": f"for={FORGED_ADDRESS};proto=http;host=forged.example",
}
NO_TOKEN = {"X-Auth-Token": ""}
WRITE_PAUSE = 0.2


@dataclass(frozen=True)
class Answer:
    request_id: str
    body: dict


class Client:
    """Calls the API from another machine, and repeats no request."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.token = site.file("ns1", "/etc/ordain/admin.token").read_text().strip()
        self.tls = ssl.create_default_context(cafile=site.certificates / "ca.pem")

    def connect(self, host: str = BALANCER) -> http.client.HTTPConnection:
        name, port = (NAME, 443) if host == BALANCER else (f"{host}.example.org", 9001)
        plain = self.site.socket_on(CLIENT)
        plain.settimeout(WRITE_TIMEOUT)
        plain.connect((ADDRESSES[host], port))
        connection = http.client.HTTPSConnection(name, port, context=self.tls)
        connection.sock = self.tls.wrap_socket(plain, server_hostname=name)
        connection.auto_open = False
        return connection

    def send(
        self, connection: http.client.HTTPConnection, path: str, body: object = None, headers: dict | None = None
    ) -> Answer:
        method = "POST" if body else "GET"
        own = {"X-Auth-Token": self.token, "Content-Type": "application/json"}
        try:
            connection.request(method, path, body and json.dumps(body), own | (headers or {}))
            response = connection.getresponse()
            text = response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            raise Failure(f"{method} {path}: {error!r}") from error
        expected = 401 if headers == NO_TOKEN else 202 if body else 200
        require(response.status == expected, f"{method} {path}: {response.status} {text}")
        return Answer(response.headers["X-Openstack-Request-Id"], json.loads(text))

    def get(self, path: str, headers: dict | None = None, host: str = BALANCER) -> Answer:
        with closing(self.connect(host)) as connection:
            return self.send(connection, path, headers=headers)


def issue_certificate(site: Site, host: str, name: str, install: str) -> None:
    """`install` runs in the folder that has host.pem and host.key."""
    script = f"""
        cd "$FOLDER"
        sh "$EXAMPLE/database/make-certificate.sh" {name} {ADDRESSES[host]}
        (cd {name}; {install})
        rm -r {name}
    """
    site.run(host, script, FOLDER=str(site.certificates), EXAMPLE=str(ROOT / "examples/split"))


def certify_api(site: Site, host: str, name: str) -> None:
    issue_certificate(site, host, name, f"install -m 644 host.pem {CERTIFICATE}; install -m 644 host.key {KEY}")


def restart(site: Site, host: str) -> None:
    site.follow(host, GUIDE, "Prepare each host", 2)
    until(lambda: site.run(host, "ordain status", r"\AOK"))


def prepare_hosts(site: Site) -> None:
    database = servers.start_database(site)
    site.install(*THREE)
    for host in THREE:
        certify_api(site, host, f"{host}.example.org")
    options = pages.span(GUIDE, "--api ").replace("FILE", CERTIFICATE, 1).replace("FILE", KEY)
    guide.start_first_host(site, database, options=options)
    guide.join_other_hosts(site, options)
    guide.create_first_zone(site)
    guide.create_zone_through_each_host(site)
    for host in THREE:
        site.edit((host,), CONFIG, r"(?m)^drain_delay = .*\n", site.text(GUIDE, "Prepare each host"))
        restart(site, host)


def start_haproxy(site: Site) -> None:
    site.boot(BALANCER)
    shutil.copy(ROOT / "examples/hosts/haproxy.cfg", site.file(BALANCER, "/etc/haproxy"))
    issue_certificate(site, BALANCER, NAME, f"cat host.pem host.key >{pages.span(GUIDE, f'/etc/haproxy/{NAME}')}")
    restart_haproxy(site)


def restart_haproxy(site: Site) -> None:
    site.follow(BALANCER, GUIDE, "Start HAProxy")


@contextmanager
def haproxy_reports(site: Site, message: str) -> Iterator[None]:
    """Waits after the block until HAProxy has logged this once more."""
    log = site.logs / BALANCER / "haproxy.log"
    before = log.read_text().count(message)
    yield
    until(lambda: require(log.read_text().count(message) > before, f"HAProxy has not logged: {message}"))


def logged(site: Site, answer: Answer) -> tuple[str, str]:
    """Returns the host that has answered, and the line of its access log."""
    found: list[tuple[str, str]] = []

    def search() -> None:
        for host in THREE:
            lines = (site.logs / host / "log").read_text().splitlines()
            found.extend((host, line) for line in lines if answer.request_id in line and "request answered" in line)
        require(found, f"no host has logged {answer.request_id}")

    until(search, 0.1)
    return found[0]


def await_in_use(client: Client, hosts: tuple[str, ...]) -> None:
    """Waits until the balancer sends requests to exactly these hosts. One without a token needs no database."""

    def check() -> None:
        answers = [client.get("/v2/zones", NO_TOKEN) for _ in range(4 * len(THREE))]
        used = {logged(client.site, answer)[0] for answer in answers}
        require(used == set(hosts), f"the balancer uses {sorted(used)}, and not {hosts}")

    until(check)


def check_links(client: Client, headers: dict[str, str]) -> None:
    """Follows the links through all zones."""
    path, names = "/v2/zones?limit=2", []
    while path:
        page = client.get(path, headers).body
        names += [zone["name"] for zone in page["zones"]]
        links = [*page["links"].values(), *(zone["links"]["self"] for zone in page["zones"])]
        require(all(link.startswith(f"{URL}/v2/zones") for link in links), f"wrong links: {links}")
        path = page["links"].get("next", "").removeprefix(URL)
    require(sorted(names) == [ZONE, *(f"{host}.test." for host in THREE)], f"the pages have {names}")


def check_client_address(client: Client) -> None:
    """Forged headers must count neither through the balancer, nor in a request that bypasses it."""
    for host, headers in ((BALANCER, {}), (BALANCER, FORGED_HEADERS), ("ns1", FORGED_HEADERS)):
        answer = client.get("/v2/zones?limit=2", headers, host)
        _, line = logged(client.site, answer)
        require(json.loads(line)["client"] == ADDRESSES[CLIENT], f"the log lacks the client's address: {line}")
        require("forged" not in json.dumps(answer.body), f"a forged link: {answer.body['links']}")


def check_verification(client: Client) -> None:
    """A host gets no request while its certificate has another name, or is of an unknown authority."""
    site, host = client.site, "ns3"
    self_signed = (
        f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={host}.example.org"
        f" -addext subjectAltName=DNS:{host}.example.org -out {CERTIFICATE} -keyout {KEY}; chmod 644 {KEY}"
    )
    for replace in (lambda: certify_api(site, host, "other.example.org"), lambda: site.run(host, self_signed)):
        replace()
        site.run(host, "systemctl reload ordain")
        with haproxy_reports(site, f"ordain/{host} is DOWN, reason: Layer6 invalid response"):
            # It would otherwise resume its TLS sessions, and see no certificate.
            restart_haproxy(site)
        await_in_use(client, others(host))
        certify_api(site, host, f"{host}.example.org")
        site.run(host, "systemctl reload ordain")
        await_in_use(client, THREE)


def check_health_path(client: Client) -> None:
    """A host without the database gets no request, until no host has the database."""
    site = client.site
    with ExitStack() as faults:
        with haproxy_reports(site, "ordain/ns3 is DOWN, reason: Layer7"):
            faults.enter_context(site.cut("ns3", "db1"))
        await_in_use(client, others("ns3"))
    await_in_use(client, THREE)
    with haproxy_reports(site, "backend 'ordain' has no server available"):
        site.run("db1", "systemctl stop postgresql")
    await_in_use(client, THREE)
    site.run("db1", "systemctl start postgresql")
    service.await_healthy(site)
    # The heartbeats that the outage has delayed arrive one by one.
    until(lambda: site.run("ns1", "ordain status", r"^Services.*\n(  \S+:( \w+ UP,?){5}\n){3}"))


def restart_under_writes(client: Client) -> None:
    site, stop, numbers = client.site, threading.Event(), itertools.count()
    (zone,) = client.get(f"/v2/zones?name={ZONE}").body["zones"]
    written: list[str] = []

    def write(connection: http.client.HTTPConnection) -> None:
        recordset = {"name": f"write{next(numbers)}.{ZONE}", "type": "A", "records": [ADDRESS]}
        written.append(client.send(connection, f"/v2/zones/{zone['id']}/recordsets", recordset).body["name"])

    def write_on_one_connection() -> None:
        with closing(client.connect()) as connection:
            while not stop.wait(WRITE_PAUSE):
                write(connection)

    def write_on_new_connections() -> None:
        while not stop.wait(WRITE_PAUSE):
            with closing(client.connect()) as connection:
                write(connection)

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(loop) for loop in 2 * (write_on_one_connection, write_on_new_connections)]
        try:
            for host in THREE:
                restart(site, host)
            await_in_use(client, THREE)
        finally:
            stop.set()
    for writer in writers:
        writer.result()
    print(f"a rolling restart has failed none of {len(written)} writes")
    until(lambda: require_served(THREE, "A", written, ADDRESS))


def balancer(site: Site) -> None:
    prepare_hosts(site)
    start_haproxy(site)
    site.boot(CLIENT)
    site.run(CLIENT, f"echo {ADDRESSES[BALANCER]} {NAME} >>/etc/hosts")
    client = Client(site)
    await_in_use(client, THREE)
    site.follow(CLIENT, GUIDE, "Check the result", prints=f'"next": ?"{URL}/', ORDAIN_TOKEN=client.token)
    for headers in ({}, FORGED_HEADERS):
        check_links(client, headers)
    check_client_address(client)
    restart_under_writes(client)
    check_verification(client)
    check_health_path(client)
    guide.check(site)


SCENARIOS = {"balancer": balancer}
