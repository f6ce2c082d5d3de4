"""Sets up examples/split as the guides do. Only passwords, Patroni's watchdog and the api's addresses differ."""

import json
import re
import shutil
from pathlib import Path

import pages
from kit import ROOT, install_systemctl, output_of, require, until
from pages import Place

from cluster.hosts import ADDRESSES, FOLDER, Hosts

# The first two producers' hosts also run the other services.
CENTRALS = ("producer1", "producer2")
PRODUCERS = (*CENTRALS, "producer3")
ORDAIN_HOSTS = (*PRODUCERS, "producer4", "producer5")
DATABASES = ("db1", "db2", "db3")
BROKERS = ("mq1", "mq2", "mq3")
NAME_SERVERS = ("ns1", "ns2", "ns3")
ENVIRONMENT = "/etc/ordain/environment"
FILES = "/var/split"
PASSWORD = "only-for-this-test"
CONDA_PACKAGES = {
    "rabbitmq-old": ["rabbitmq-server=4.1"],
    "rabbitmq-new": ["rabbitmq-server=4.2"],
    "postgresql-new": ["postgresql=16"],
}
RABBITMQ_COMMAND = """#!/bin/sh
prefix=$(readlink /etc/rabbitmq/installed)
export PATH="$prefix/bin:$PATH" HOME=/var/lib/rabbitmq RUNNING_UNDER_SYSTEMD=1 RABBITMQ_LOG_BASE=/var/log
export RABBITMQ_MNESIA_BASE=/var/lib/rabbitmq/data RABBITMQ_CONFIG_FILE=/etc/rabbitmq/rabbitmq.conf
export RABBITMQ_ENABLED_PLUGINS_FILE=/etc/rabbitmq/plugins
export RABBITMQ_CTL_ERL_ARGS='+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none'
export RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="$RABBITMQ_CTL_ERL_ARGS"
exec "$prefix/lib/rabbitmq/sbin/${0##*/}" "$@"
"""
RABBITMQ_CONFIG = """listeners.ssl.1 = 5671
net_ticktime = 10
ssl_options.certfile = /etc/rabbitmq/host.pem
ssl_options.keyfile = /etc/rabbitmq/host.key
ssl_options.verify = verify_none
cluster_formation.peer_discovery_backend = classic_config
""" + "".join(f"cluster_formation.classic_config.nodes.{host[-1]} = rabbit@{host}\n" for host in BROKERS)


def install_programs(binary: Path) -> None:
    shutil.copy(binary, "/usr/bin/ordain")
    install_systemctl()
    shutil.copytree(ROOT / "examples/split", FILES)
    for name in ("rabbitmqctl", "rabbitmq-server", "rabbitmq-upgrade", "rabbitmq-diagnostics"):
        Path("/usr/local/sbin", name).write_text(RABBITMQ_COMMAND)
        Path("/usr/local/sbin", name).chmod(0o755)
    script = f"""
        id ordain 2>&1 || useradd --system --user-group ordain
        usermod --append --groups ssl-cert etcd
        install -d -o ordain -m 700 /var/lib/ordain
        cd {FILES}/database
        install -m 644 pgbackrest.conf /etc
        install -m 644 ordain-backup.service /etc/systemd/system
    """
    for host in (*DATABASES, *BROKERS, "dns-api"):
        script += f"sh make-certificate.sh {host}.example {ADDRESSES[host]} 2>&1\n"
    output_of("sh", "-ec", script + "cat ca.pem >/etc/ssl/certs/ca-certificates.crt")


def install_rabbitmq(hosts: Hosts, host: str, name: str) -> None:
    hosts.run(host, 'ln -sfn "$PREFIX" /etc/rabbitmq/installed', PREFIX=str(FOLDER / name))


def database_roles(hosts: Hosts, count: int = 3, at: str = "db1") -> dict[str, str]:
    """Waits until `count` roles are taken by members that run, and returns the host of each."""
    roles: dict[str, str] = {}

    def read() -> None:
        members = json.loads(hosts.run(at, f"curl -sS https://{at}.example:8008/cluster"))["members"]
        latest = max((member.get("timeline", 0) for member in members), default=0)
        roles.clear()
        roles.update({member["role"]: member["name"] for member in members if member.get("timeline") == latest})
        require(len(roles) == count and "leader" in roles, f"Patroni has {members}")

    until(read)
    return roles


def start_databases(hosts: Hosts) -> None:
    for host in DATABASES:
        own = f"s/192.0.2.31/{ADDRESSES[host]}/"
        script = f"""
            cd {FILES}/database
            install -g ssl-cert -m 640 {host}.example/* /etc/patroni
            sed -E 's/^name: db1/name: {host}/; /(listen|connect_address):/{own}; s/CHANGE-ME/{PASSWORD}/
                s/mode: required/mode: "off"/' patroni.yml >/etc/patroni/config.yml
            grep -A1 -x watchdog: /etc/patroni/config.yml | grep 'mode: "off"'
            sed 's/NAME=db1/NAME={host}/; /_URLS=/{own}' etcd.env >/etc/default/etcd
            systemctl enable --now --no-block etcd patroni
        """
        hosts.run(host, script)
    primary = database_roles(hosts)["leader"]
    hosts.run(primary, "runuser -u postgres -- pgbackrest --stanza=ordain stanza-create")
    hosts.run(primary, f"runuser -u postgres -- sh <{FILES}/create-database.sh", DATABASE_PASSWORD=PASSWORD)


def start_brokers(hosts: Hosts) -> None:
    for host in BROKERS:
        install_rabbitmq(hosts, host, "rabbitmq-old")
        hosts.file(host, "/etc/rabbitmq/rabbitmq.conf").write_text(RABBITMQ_CONFIG)
        hosts.run(host, f"umask 077; printf {PASSWORD} >/var/lib/rabbitmq/.erlang.cookie")
        hosts.run(host, f"cp {FILES}/database/{host}.example/* /etc/rabbitmq")
        hosts.run(host, "systemctl enable --now --no-block rabbitmq-server")


def configure_name_servers(hosts: Hosts) -> None:
    make_key, config = (pages.block(Place("docs/nameservers/bind.md", "Configure BIND", n)).text for n in (1, 2))
    for host in NAME_SERVERS:
        own = config.replace("192.0.2.11", ADDRESSES[host]).replace("192.0.2.1;", "192.0.2.0/24;")
        hosts.file(host, "/etc/bind/named.conf").write_text(own)
        hosts.run(host, f"{make_key}chown -R root /etc/bind /var/cache/bind; cp /etc/bind/rndc.key {FILES}/{host}.key")
    for host in NAME_SERVERS[:2]:
        hosts.run(host, "systemctl enable --now named")


def start_ordain(hosts: Hosts) -> None:
    key = output_of("openssl", "rand", "-base64", "32").strip()
    for host in ORDAIN_HOSTS:
        hosts.run(host, f"cd {FILES}; install -g ordain -m 640 environment *.toml pools.yaml *.key /etc/ordain")
        for prefix, value in (("first:", key), ("ADVERTISE=", f"{host}.example:9005"), ("", PASSWORD)):
            hosts.edit((host,), ENVIRONMENT, f"{prefix}CHANGE-ME", prefix + value)
    for host in PRODUCERS:
        services = "{api,central,mdns,worker,producer}" if host in CENTRALS else "producer"
        hosts.run(host, f"systemctl enable --now --no-block ordain@{services}")
    script = f"""
        sed 's/2.17:/2.21:/; s/2.18:/2.22:/' {FILES}/haproxy.cfg >/etc/haproxy/haproxy.cfg
        cat {FILES}/database/dns-api.example/host.* >/etc/haproxy/dns-api.pem
        systemctl enable --now haproxy
    """
    for host in CENTRALS:
        until(lambda host=host: hosts.run(host, "curl -sS --fail-early -f http://127.0.0.1:910{1..5}/healthcheck"))
    hosts.run("dns-api", script)
    first_zone = pages.block(Place("docs/split-cluster.md", "Create the first zone")).text
    printed = hosts.run(CENTRALS[0], first_zone + "env")
    hosts.variables |= dict(re.findall(r"(?m)^(ORDAIN_URL|ORDAIN_TOKEN)=(.*)", printed))
    hosts.run(CENTRALS[0], "ordain quota set --zone-records unlimited --zone-recordsets unlimited")
    hosts.run(CENTRALS[0], "ordain zone dnssec enable example.net --wait")


def start(binary: Path) -> Hosts:
    install_programs(binary)
    hosts = Hosts()
    start_brokers(hosts)
    start_databases(hosts)
    configure_name_servers(hosts)
    until(lambda: hosts.run("mq1", "rabbitmqctl await_startup; rabbitmqctl await_online_nodes 3"))
    hosts.run("mq1", f"sh {FILES}/create-broker-user.sh", BROKER_PASSWORD=PASSWORD)
    start_ordain(hosts)
    return hosts
