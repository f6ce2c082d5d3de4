"""The servers around the cluster: PostgreSQL, RabbitMQ, and a BIND that is the master of secondary zones."""

import pages
from cluster.example import PASSWORD
from kit import ROOT, require, until
from pages import CLUSTER

from equal_hosts.site import ADDRESSES, HOME, Site

# Zones fall into shards at random. With this many, a given host has none in one of 17 000 runs.
SECONDARY_ZONES = tuple(f"secondary{number}.test." for number in range(24))
NEW_POSTGRESQL = """
mount -t tmpfs -o mode=755 none /etc/postgresql
mount -t tmpfs -o mode=755 none /var/lib/postgresql
install -d -o postgres /run/postgresql /var/log/postgresql
pg_createcluster 15 main
"""
RABBITMQ_CONFIG = """listeners.ssl.1 = 5671
ssl_options.certfile = /etc/ssl/host.pem
ssl_options.keyfile = /etc/ssl/host.key
ssl_options.verify = verify_none
"""
NAMED_OPTIONS = f"""options {{
    directory "{HOME}"; pid-file "named.pid"; session-keyfile none;
    notify no; recursion no; dnssec-validation no; allow-transfer {{ any; }}; transfers-out 100;
}};
controls {{ }};
"""


def start_database(site: Site) -> str:
    """Returns the database's URL."""
    site.boot("db1")
    site.run("db1", NEW_POSTGRESQL)
    site.enter("db1", site.text(CLUSTER, "Create the database"), PASSWORD, PASSWORD)
    return pages.span(CLUSTER, "postgresql://").replace("PASSWORD", PASSWORD)


def sql(site: Site, host: str, statement: str, prints: str = "") -> str:
    return site.run(host, 'runuser -u postgres -- psql -Atc "$SQL"', prints, SQL=statement).strip()


def set_replication(site: Site, state: str) -> None:
    standbys = {"sync": "*", "async": ""}[state]
    sql(site, "db1", f"ALTER SYSTEM SET synchronous_standby_names = '{standbys}'")
    sql(site, "db1", "SELECT pg_reload_conf()")
    until(lambda: sql(site, "db1", "SELECT sync_state FROM pg_stat_replication", f"^{state}$"))


def start_database_with_standby(site: Site) -> str:
    url = start_database(site)
    rules = "/etc/postgresql/15/main/pg_hba.conf"
    site.run("db1", f"echo 'host replication postgres 192.0.2.32/32 trust' >>{rules}")
    site.run("db1", "pg_ctlcluster 15 main reload")
    site.boot("db2")
    site.run("db2", NEW_POSTGRESQL)
    for path in (rules, "/etc/postgresql/15/main/postgresql.conf"):
        site.file("db2", path).write_text(site.file("db1", path).read_text())
    script = """
        data=/var/lib/postgresql/15/main
        rm -r $data
        runuser -u postgres -- pg_basebackup --host db1.example --checkpoint fast --write-recovery-conf --pgdata $data
        pg_ctlcluster 15 main start
    """
    site.run("db2", script)
    set_replication(site, "sync")
    return url.replace(ADDRESSES["db1"], "db1.example,db2.example") + "&connect_timeout=2"


def start_broker(site: Site) -> str:
    """Returns the broker's URL."""
    site.boot("mq1")
    site.file("mq1", "/etc/rabbitmq/rabbitmq.conf").write_text(RABBITMQ_CONFIG)
    site.run("mq1", "install -d -o rabbitmq /var/log/rabbitmq; setsid --fork rabbitmq-server &>/var/log/console")
    until(lambda: site.run("mq1", "ss --listening --tcp --numeric", ":5671 "))
    site.run("mq1", "rabbitmqctl await_startup")
    site.run("mq1", (ROOT / "examples/split/create-broker-user.sh").read_text(), BROKER_PASSWORD=PASSWORD)
    return pages.span(CLUSTER, "amqps://").replace("PASSWORD", PASSWORD)


def await_broker_clients(site: Site, hosts: tuple[str, ...]) -> None:
    def check() -> None:
        peers = set(site.run("mq1", "rabbitmqctl --silent list_connections peer_host").split())
        require(peers == {ADDRESSES[host] for host in hosts}, f"the broker's clients are {peers}, not {hosts}")

    until(check)


class Master:
    """Sends no NOTIFY, so only periodic work can bring a new version to the cluster."""

    def __init__(self, site: Site, expire: int = 86400) -> None:
        self.site, self.expire = site, expire
        self.serial = 0
        site.boot("master")
        zones = "".join(f'zone "{zone}" {{ type primary; file "zone"; }};\n' for zone in SECONDARY_ZONES)
        site.file("master", f"{HOME}/named.conf").write_text(NAMED_OPTIONS + zones)
        self.write_next_version()
        site.run("master", f"named -n 1 -c {HOME}/named.conf -L /var/log/named")

    def write_next_version(self) -> None:
        self.serial += 1
        soa = f"@ SOA master.example. admin.example.org. {self.serial} 20 5 {self.expire} 60"
        text = f"$TTL 60\n{soa}\n@ NS master.example.\n@ TXT {self.serial}\n"
        self.site.file("master", f"{HOME}/zone").write_text(text)

    def change(self) -> None:
        self.write_next_version()
        self.site.run("master", f"kill -HUP $(cat {HOME}/named.pid)")
