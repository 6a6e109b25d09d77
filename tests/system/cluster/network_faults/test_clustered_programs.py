"""A partition affects real etcd members and Redis Sentinels, or the command warns that it does not."""

import json
import re
import shutil
import subprocess
from collections.abc import Iterable, Iterator

import attrs
import pytest

from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

MEMBER = """
[services.etcd{number}]
command = '''etcd --name etcd{number} --data-dir etcd{number}.data --initial-cluster {members}
  --listen-client-urls http://127.0.0.1:$PORT --advertise-client-urls http://127.0.0.1:{client}
  --listen-peer-urls http://127.0.0.1:{own} --initial-advertise-peer-urls http://127.0.0.1:{peer}'''
ports = ["{client}:auto", "{peer}:{own}"]
stop_signal = "SIGKILL"  # or each member tries for 10 s to hand over to the others
deploy.placement.constraints = ["node.hostname == n{number}"]
"""
REDIS = """
[services.{name}]
command = ["redis-server", "{name}.conf"{more}]
ports = ["{published}:{own}"]
"""
SYNCHRONIZED = 'healthcheck = { output = "Finished with success" }\n'
# Otherwise the Sentinels need 10 s to find the replica.
AFTER_REPLICA = 'depends_on = { r2 = { condition = "service_healthy" } }\n'


def needs(*programs: str) -> None:
    for program in programs:
        if not shutil.which(program):
            pytest.skip(f"{program} is not installed")


def output_of(*command: object) -> str:
    return subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False).stdout.strip()


@attrs.frozen
class Etcd:
    real: RealCluster
    ports: dict[str, int]  # the client ports, by member

    def ask(self, member: str, *words: str) -> str:
        return output_of("etcdctl", f"--endpoints=127.0.0.1:{self.ports[member]}", "--command-timeout=1s", *words)

    def leads(self, member: str) -> bool:
        replies = json.loads(self.ask(member, "endpoint", "status", "--write-out=json") or "null") or ()
        return any(one["Status"].get("leader") == one["Status"]["header"]["member_id"] for one in replies)

    def leader_among(self, members: Iterable[str]) -> str:
        return wait_for(lambda: next(filter(self.leads, members), ""), "a leader of etcd")

    def put(self, member: str, value: str) -> None:
        wait_for(lambda: self.ask(member, "put", "colour", value) == "OK", f"a write to {member}")

    def own_value(self, member: str) -> str:
        return self.ask(member, "get", "colour", "--consistency=s", "--print-value-only")


@pytest.fixture(scope="module")
def etcd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Etcd]:
    """Three members, each on a worker of its own."""
    needs("etcd", "etcdctl")
    ports = {number: {name: free_port() for name in ("client", "peer", "own")} for number in (2, 3, 4)}
    members = ",".join(f"etcd{number}=http://127.0.0.1:{own['peer']}" for number, own in ports.items())
    services = "".join(MEMBER.format(number=number, members=members, **own) for number, own in ports.items())
    real = RealCluster(tmp_path_factory.mktemp("etcd"))
    try:
        real.up("[cluster]\nmanagers = 1\nworkers = 3\n" + services)
        yield Etcd(real, {f"etcd{number}": own["client"] for number, own in ports.items()})
    finally:
        ended(real)


def test_an_isolated_etcd_leader_is_replaced_and_catches_up_after_healing(etcd: Etcd) -> None:
    tasks = [etcd.real.running(member) for member in etcd.ports]
    old = etcd.leader_among(etcd.ports)
    etcd.put(old, "red")

    said = etcd.real.run("partition", old)
    assert re.fullmatch(r"\d+ connections held\n", said.stderr)
    etcd.put(etcd.leader_among(etcd.ports.keys() - {old}), "green")
    assert etcd.ask(old, "put", "size", "large") != "OK"
    assert wait_for(lambda: etcd.own_value(old), "a stale read") == "red"

    etcd.real.run("heal")
    wait_for(lambda: etcd.own_value(old) == "green", "the old leader to catch up")
    assert [etcd.real.running(member) for member in etcd.ports] == tasks


def test_a_partition_of_its_node_replaces_an_etcd_leader(etcd: Etcd) -> None:
    old = etcd.leader_among(etcd.ports)
    said = etcd.real.run("partition", old.replace("etcd", "n"))
    assert re.fullmatch(r"\d+ connections held\n", said.stderr)
    etcd.put(etcd.leader_among(etcd.ports.keys() - {old}), "blue")
    etcd.real.run("heal")
    wait_for(lambda: etcd.own_value(old) == "blue", "the old leader to catch up")


def start_sentinels(real: RealCluster, *, announce: bool) -> dict[str, int]:
    """Start a master, a replica and three Sentinels that all know each other, and return their published ports."""
    published = {name: free_port() for name in ("r1", "r2", "s1", "s2", "s3")}
    file = "[cluster]\nmanagers = 1\nworkers = 0\n"
    for name, port in published.items():
        own, is_sentinel = free_port(), name.startswith("s")
        lines = ["bind 127.0.0.1", f"port {own}", 'save ""']
        if is_sentinel:
            lines += [f"sentinel monitor main 127.0.0.1 {published['r1']} 2"]
            lines += [f"sentinel announce-port {port}"] * announce
        else:
            lines += ["repl-diskless-sync-delay 0", "shutdown-timeout 0"]
            lines += [f"replicaof 127.0.0.1 {published['r1']}"] * (name == "r2")
            lines += [f"replica-announce-port {port}"] * announce
        (real.directory / f"{name}.conf").write_text("\n".join(lines) + "\n")
        file += REDIS.format(name=name, more=', "--sentinel"' * is_sentinel, published=port, own=own)
        file += {"r1": "", "r2": SYNCHRONIZED}.get(name, AFTER_REPLICA)
    real.up(file)

    def is_connected(name: str, peers: str, count: int) -> bool:
        listed = output_of("redis-cli", "-p", published[name], "sentinel", peers, "main")
        flags = re.findall(r"^flags\n(.*)", listed, re.MULTILINE)
        return len(flags) == count and "disconnected" not in listed

    for name in ("s1", "s2", "s3"):
        wait_for(lambda: is_connected(name, "sentinels", 2), "the other Sentinels")  # noqa: B023
        wait_for(lambda: is_connected(name, "replicas", 1), "the replica")  # noqa: B023
    return published


def test_a_partition_warns_about_sentinels_that_do_not_announce_their_published_ports(cluster: RealCluster) -> None:
    needs("redis-server", "redis-cli")
    published = start_sentinels(cluster, announce=False)
    said = cluster.run("partition", "r1", "s1", "/", "r2", "s2", "s3").stderr
    warning = r"^warning: (\w+)\.1 connects to (\w+)\.1 directly on port \d+, .* its published port (\d+)$"
    pairs = ["s1 r2", "s1 s2", "s1 s3", "s2 s1", "s3 s1"]
    expected = [(caller, target, str(published[target])) for caller, target in map(str.split, pairs)]
    assert re.findall(warning, said, re.MULTILINE) == expected


def test_a_partition_does_not_warn_about_sentinels_that_announce_them(cluster: RealCluster) -> None:
    needs("redis-server", "redis-cli")
    start_sentinels(cluster, announce=True)
    assert re.fullmatch(r"\d+ connections held\n", cluster.run("partition", "r1", "s1", "/", "r2", "s2", "s3").stderr)
