"""The hosts of a cluster: namespaces on one bridge, each with its own configuration and data folders."""

import subprocess

from kit import ROOT, Network, require, resolve_only

FOLDER = ROOT / "target/operations"
LOGS = FOLDER / "logs"
ADDRESSES = {
    "dns-api": "192.0.2.10",
    **{f"producer{n}": f"192.0.2.2{n}" for n in range(1, 6)},
    **{f"db{n}": f"192.0.2.3{n}" for n in range(1, 4)},
    **{f"mq{n}": f"192.0.2.4{n}" for n in range(1, 4)},
    **{f"ns{n}": f"198.51.100.{n}" for n in range(1, 4)},
}
MOUNTS = """
mount --bind "$1" /var/log
for folder in /etc/{ordain,bind,patroni,rabbitmq,haproxy,default} /var/lib/{ordain,postgresql,etcd,rabbitmq} \\
    /var/cache/bind /run /dev/shm /var/tmp; do
    mkdir -p $folder
    mount -t tmpfs -o "$(stat -c uid=%u,gid=%g,mode=%a $folder)" none $folder
done
install -d -o postgres /run/postgresql /var/log/pgbackrest
mkdir /run/named
hostname "$0"
echo ready
exec sleep infinity
"""


class Hosts(Network):
    """The hosts of examples/split."""

    def __init__(self) -> None:
        super().__init__()
        # The hosts share /tmp.
        self.variables["PGBACKREST_LOCK_PATH"] = "/var/tmp/pgbackrest"
        resolve_only(ADDRESSES)
        for name, address in ADDRESSES.items():
            (LOGS / name).mkdir(parents=True)
            command = ["unshare", *self.NAMESPACES, "bash", "-ec", MOUNTS, name, LOGS / name]
            holder = subprocess.Popen(command, stdout=subprocess.PIPE)
            require(holder.stdout.readline(), f"cannot create {name}")
            self.attach(name, holder.pid, address)
