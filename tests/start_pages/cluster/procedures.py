"""What an operator does with each procedure. The pages supply the commands, and this file the edits."""

import json
import re
import secrets
from collections.abc import Callable

import pages
from kit import require, until
from pages import Place

from cluster import example
from cluster.example import (
    BROKERS,
    CENTRALS,
    DATABASES,
    ENVIRONMENT,
    NAME_SERVERS,
    ORDAIN_HOSTS,
    PRODUCERS,
)
from cluster.hosts import FOLDER, Hosts
from cluster.load import Load, answers, dig

MAINTENANCE, SERVICES, SERVERS, POSTGRESQL = (
    f"docs/operations/{name}.md" for name in ("maintenance", "separate-services", "name-servers", "upgrade-postgresql")
)
SECRETS = "docs/secrets.md"
POOLS = "/etc/ordain/pools.yaml"
NAMED_CONF = "/etc/bind/named.conf"
CENTRAL = CENTRALS[0]


class Operator:
    def __init__(self, hosts: Hosts, load: Load) -> None:
        self.hosts, self.load = hosts, load
        self.followed: set[Place] = set()

    def follow(self, host: str, page: str, heading: str, number: int = 1, prints: str = "", **variables: str) -> str:
        """Runs a block."""
        place = Place(page, heading, number)
        self.followed.add(place)
        return self.hosts.run(host, pages.block(place).text, prints, **variables)

    def check(self) -> None:
        until(lambda: self.follow(CENTRAL, MAINTENANCE, "Check the cluster", prints="^OK"))

    def await_voters(self, count: int, learners: int = 0) -> None:
        def read() -> None:
            status = self.follow(CENTRAL, SERVICES, "Check the coordinator")
            roles = re.findall(r"(?m)^.*:9005 +(leader|voter|learner)\b", status)
            require(sorted(roles) == ["leader"] + ["learner"] * learners + ["voter"] * (count - 1), status)

        until(read)

    def restart(self, hosts: tuple[str, ...]) -> None:
        for host in hosts:
            self.follow(host, MAINTENANCE, "Restart the services")
            self.load.await_writes()
            self.check()

    def change_pool(self, pattern: str, replacement: str) -> None:
        def stored() -> str:
            return self.hosts.run(CENTRAL, "ordain pool show")

        before = stored()
        self.hosts.edit(ORDAIN_HOSTS, POOLS, pattern, replacement)
        for host in CENTRALS:
            self.follow(host, SERVERS, "Apply the pool file")
        until(lambda: require(stored() != before, "the pool file was not applied"))
        self.load.await_propagation("ns1", "ns2")
        self.follow(CENTRAL, SERVERS, "Apply the pool file", 2)


Procedure = Callable[[Operator], None]
PROCEDURES: dict[str, Procedure] = {}


def procedure(function: Procedure) -> Procedure:
    PROCEDURES[function.__name__] = function
    return function


@procedure
def services(operator: Operator) -> None:
    hosts, host = operator.hosts, "producer4"
    master, server = ", { host: 192.0.2.24, port: 5354 }", "    server api3 192.0.2.24:9001\n"

    def change_balancer(pattern: str, replacement: str) -> None:
        hosts.edit(("dns-api",), "/etc/haproxy/haproxy.cfg", pattern, replacement)
        operator.follow("dns-api", SERVICES, "Add an instance", 2)

    def await_master(test: str) -> None:
        show = "rndc -s 198.51.100.1 -k /etc/ordain/ns1.key showzone example.net"
        until(lambda: hosts.run(CENTRAL, f"{show} | {test} 192.0.2.24"))

    # The cluster's broker stands in for OpenStack's.
    hosts.edit((host,), ENVIRONMENT, r"(?s)(AMQP__URLS=(\S+).*SINK__URLS=)\S+", r"\1\2")
    zone = operator.load.zones["example.org."].rpartition("/")[2]
    hosts.edit((host,), "/etc/ordain/sink.toml", "zone_id = .*", f'zone_id = "{zone}"')
    for service in ("api", "central", "mdns", "worker", "sink"):
        operator.follow(host, SERVICES, "Add an instance", SERVICE=service)
        if service == "mdns":
            operator.change_pool(r"(masters: .*)\]", rf"\1{master}]")
            await_master("grep")
        if service == "api":
            change_balancer(r"(server api2 .*\n)", rf"\1{server}")
        operator.load.await_propagation("ns1", "ns2")
        operator.check()
        if service == "mdns":
            operator.change_pool(re.escape(master), "")
            await_master("grep -v")
        if service == "api":
            # HAProxy needs two health checks to notice a crash. Until then, it must try another API.
            hosts.run(host, "systemctl kill --signal=KILL ordain@api")
            hosts.run(CENTRAL, "for _ in 1 2 3 4 5 6; do curl --fail https://dns-api.example/; done")
            hosts.run(host, "systemctl start ordain@api")
            change_balancer(server, "")
        operator.follow(host, SERVICES, "Remove an instance", SERVICE=service)
        operator.follow(CENTRAL, SERVICES, "Remove an instance", 2)
        operator.check()


@procedure
def producers(operator: Operator) -> None:
    hosts, more = operator.hosts, ', "producer4.example:9005", "producer5.example:9005"'
    hosts.edit(ORDAIN_HOSTS, "/etc/ordain/producer.toml", r"(peers = .*)\]", rf"\1{more}]")
    for host in ORDAIN_HOSTS[3:]:
        hosts.run(host, "systemctl enable --now ordain@producer")
    operator.await_voters(3, learners=2)
    operator.follow(CENTRAL, SERVICES, "Grow to five voters")
    operator.await_voters(5)
    operator.check()
    for host in ORDAIN_HOSTS[3:]:
        operator.follow(host, SERVICES, "Remove a member", NAME=host)
    hosts.edit(ORDAIN_HOSTS, "/etc/ordain/producer.toml", more, "")
    operator.follow(CENTRAL, SERVICES, "Remove a member", 2)
    operator.await_voters(3)


@procedure
def lost_producer(operator: Operator) -> None:
    operator.hosts.run("producer3", "systemctl kill --signal=KILL ordain@producer")
    operator.load.await_writes()
    operator.hosts.run("producer3", "rm -r /var/lib/ordain/coordinator; systemctl start ordain@producer")
    operator.follow(CENTRAL, SERVICES, "Replace a lost voter")
    operator.await_voters(3)


@procedure
def name_server(operator: Operator) -> None:
    load = operator.load
    text = operator.hosts.file(CENTRAL, POOLS).read_text()
    second = (re.findall(pattern, text)[-1] for pattern in (r"    - \{ host: .*\n", r"    - type: .*\n(?:     .*\n)+"))
    server, target = (entry.replace("100.2", "100.3").replace("ns2", "ns3") for entry in second)
    name = "    - { hostname: ns3.example.net., priority: 3 }\n"

    def has(zone: str) -> bool:
        return bool(dig("ns3", zone, "SOA", "+short"))

    def join() -> None:
        operator.follow("ns3", SERVERS, "Return a name server", 2)
        operator.follow(CENTRAL, SERVERS, "Add a name server")
        operator.change_pool(r"(?s)(  nameservers:.*?)(  targets:.*)", rf"{name}\1{server}\2{target}")
        load.await_propagation("ns3")
        until(lambda: operator.follow(CENTRAL, SERVERS, "Add a name server", 2, prints=r"^ns3\.example\.net\.$"))
        operator.check()

    def leave() -> None:
        operator.change_pool(re.escape(name), "")
        operator.change_pool(f"{re.escape(server)}|{re.escape(target)}", "")
        operator.follow("ns3", SERVERS, "Remove a name server")

    load.create_zone("lab.example.org.")
    join()
    until(lambda: require(has("lab.example.org."), "the new server lacks a zone"))
    leave()
    load.delete_zone("lab.example.org.")
    load.await_propagation("ns1", "ns2")
    join()
    until(lambda: require(not any(map(has, list(load.deleted))), "the returned server has a deleted zone"))
    leave()
    operator.follow("ns3", SERVERS, "Return a name server")
    operator.follow("ns3", SERVERS, "Return a name server", 2)
    require("REFUSED" in dig("ns3", "example.net.", "SOA"), "the server was not emptied")
    operator.follow("ns3", SERVERS, "Remove a name server")


@procedure
def database_password(operator: Operator) -> None:
    new = secrets.token_hex(16)
    operator.hosts.edit(ORDAIN_HOSTS, ENVIRONMENT, "(?<=postgresql://ordain:)[^@]+", new)
    primary = example.database_roles(operator.hosts)["leader"]
    operator.follow(primary, SECRETS, "Change the database's password", NEW=new)
    operator.load.await_writes()
    operator.restart(CENTRALS)


@procedure
def broker_password(operator: Operator) -> None:
    new = secrets.token_hex(16)
    operator.hosts.edit(ORDAIN_HOSTS, ENVIRONMENT, "(?<=amqps://ordain:)[^@]+", new)
    operator.follow("mq1", SECRETS, "Change the broker's password", NEW=new)
    operator.restart(PRODUCERS)


@procedure
def raft_secret(operator: Operator) -> None:
    operator.hosts.edit(ORDAIN_HOSTS, ENVIRONMENT, "(?<=RAFT__SECRET=).+", secrets.token_hex(16))
    for number in (1, 2):
        for host in PRODUCERS:
            operator.follow(host, SECRETS, "Change the Raft secret", number)
        operator.load.await_propagation("ns1", "ns2")
    operator.await_voters(3)


@procedure
def tsig_key(operator: Operator) -> None:
    hosts, heading = operator.hosts, "Rotate the TSIG key"
    pool = operator.load.call("GET", "/v2/pools")["pools"][0]["id"]

    def change_servers(pattern: str, replacement: str) -> None:
        hosts.edit(NAME_SERVERS, NAMED_CONF, pattern, replacement)
        for host in NAME_SERVERS[:2]:
            operator.follow(host, SERVERS, heading, 2)
        operator.load.await_propagation("ns1", "ns2")

    def create(name: str) -> str:
        key = json.loads(operator.follow(CENTRAL, SERVERS, heading, NAME=name, POOL=pool))
        lines = f'key "{name}" {{ algorithm hmac-sha256; secret "{key["secret"]}"; }};\n'
        lines += "".join(f"server 192.0.2.2{n} {{ keys {{ {name}; }}; }};\n" for n in (1, 2))
        change_servers(r"\n(server .*\n)*\Z", f"\n{lines}")
        return key["id"]

    # The example has no key yet.
    old = create("old")
    hosts.edit(ORDAIN_HOSTS, POOLS, "port: 53 }", f"port: 53, tsigkey_id: {old} }}")
    operator.change_pool("type: bind9", f"type: bind9\n      tsigkey_id: {old}")
    new = create("new")
    require(operator.load.send("DELETE", f"/v2/tsigkeys/{old}")[0] == 409, "a key in use was not protected")
    operator.change_pool(old, new)
    operator.follow(CENTRAL, SERVERS, heading, 3, NAME="new")
    operator.follow(CENTRAL, SERVERS, heading, 4, OLD=old)
    change_servers('key "old".*\n', "")
    hosts.run("ns1", "grep \"transferred serial.*TSIG 'new'\" /var/log/named.log")


@procedure
def secrets_key(operator: Operator) -> None:
    def change(pattern: str, replacement: str) -> None:
        operator.hosts.edit(ORDAIN_HOSTS, ENVIRONMENT, f"(?<=SECRETS__KEYS=){pattern}", replacement)
        operator.restart(CENTRALS)

    new = operator.follow(CENTRAL, SECRETS, "Add or rotate the secrets key").strip()
    change("(.+)", rf"\1,{new}")
    change("(.+),(.+)", r"\2,\1")
    operator.follow(CENTRAL, SECRETS, "Add or rotate the secrets key", 2)
    change("(.+),.+", r"\1")


@procedure
def broker_upgrade(operator: Operator) -> None:
    """This includes the procedure for a restart."""
    operator.follow("mq1", MAINTENANCE, "Upgrade RabbitMQ")
    for host in BROKERS:
        operator.follow(host, MAINTENANCE, "Drain a node")
        example.install_rabbitmq(operator.hosts, host, "rabbitmq-new")
        operator.follow(host, MAINTENANCE, "Restart the nodes")
        operator.load.await_writes()
        operator.check()
    operator.follow("mq1", MAINTENANCE, "Upgrade RabbitMQ")
    operator.hosts.run("mq1", "rabbitmqctl cluster_status", r"(rabbit@mq\d: RabbitMQ 4\.2.*\n){3}")


@procedure
def broker_alarm(operator: Operator) -> None:
    operator.load.allow_refusals()
    operator.hosts.run("mq2", "rabbitmqctl set_vm_memory_high_watermark 0.0001")
    until(lambda: require(operator.load.refusals > 10, "the alarm has no effect"))
    operator.follow("mq1", MAINTENANCE, "End an alarm", prints="(?i)memory.*mq2")
    operator.follow("mq2", MAINTENANCE, "End an alarm", 2)


@procedure
def reboots(operator: Operator) -> None:
    hosts, load, heading = operator.hosts, operator.load, "Prepare RabbitMQ or Patroni"
    for host in (*PRODUCERS, "ns1", "ns2", *BROKERS, *DATABASES):
        if host in BROKERS:
            operator.follow(host, MAINTENANCE, "Drain a node")
        if host in DATABASES:
            roles = example.database_roles(hosts)
            operator.follow(host, MAINTENANCE, heading, prints="Sync Standby")
            if roles["leader"] == host:
                operator.follow(host, MAINTENANCE, heading, 2, "Successfully", STANDBY=roles["sync_standby"])
                example.database_roles(hosts)
        load.rebooting = host
        operator.follow(host, MAINTENANCE, "Reboot every host")
        hosts.disconnect(host)
        load.await_propagation(*{"ns1", "ns2"} - {host})
        hosts.connect(host)
        hosts.run(host, "systemctl default")
        until(lambda: require(answers("ns1") and answers("ns2"), "a name server has not returned"))
        load.rebooting = ""
        operator.check()
        print(f"{host}: {load.summary()}", flush=True)


def upgrade_database(operator: Operator) -> str:
    """Takes the steps before the backup, and returns the primary."""

    def step(number: int, *hosts: str) -> None:
        for host in hosts:
            operator.follow(host, POSTGRESQL, "Upgrade Patroni's hosts", number, NEW="16")

    primary = example.database_roles(operator.hosts)["leader"]
    standbys = [host for host in DATABASES if host != primary]
    operator.load.allow_refusals()
    step(1, *CENTRALS)
    step(2, primary)
    step(3, *standbys, primary)
    step(4, primary)
    step(5, primary)
    example.database_roles(operator.hosts, 1, primary)
    step(5, *standbys)
    example.database_roles(operator.hosts)
    step(6, primary)
    step(7, *CENTRALS)
    return primary


@procedure
def backup_after_upgrade(operator: Operator) -> None:
    """No pgBackRest for PostgreSQL 16 can be installed here, so this upgrade has 15 in the place of 16."""
    operator.hosts.run("db1", "ln -sT 15 /usr/lib/postgresql/16")
    primary = upgrade_database(operator)
    operator.follow(primary, POSTGRESQL, "Upgrade Patroni's hosts", 8)
    operator.hosts.run(primary, "runuser -u postgres -- pgbackrest info", r"(?s)status: ok.*\(current\).*full backup")
    for host in DATABASES:
        operator.hosts.run(host, "rm -r /var/lib/postgresql/ordain.old")


@procedure
def database_upgrade(operator: Operator) -> None:
    script = 'rm -f /usr/lib/postgresql/16; cp -aT "$PREFIX" /usr/lib/postgresql/16'
    operator.hosts.run("db1", script, PREFIX=str(FOLDER / "postgresql-new"))
    primary = upgrade_database(operator)
    operator.hosts.run(primary, "runuser -u postgres -- psql -Atc 'SHOW server_version'", r"^16\.")
