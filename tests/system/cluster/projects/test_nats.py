"""Three real NATS servers, each healthy only once JetStream has a leader, lose no acknowledged message."""

import json
import socket
from base64 import b64decode
from typing import Any
from uuid import uuid4

import pytest

from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.projects.programs import need
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

MEMBERS = ("nats1", "nats2", "nats3")
REPLY_TIMEOUT_S = 1.0
STREAM_INFO = "$JS.API.STREAM.INFO.orders"
SERVICE = """
[services.{name}]
command = [
  "nats-server", "--name", "{name}", "--jetstream", "--store_dir", '{{{{.Volume "{name}"}}}}',
  "--addr", "127.0.0.1", "--port", "$PORT", "--http_port", "{monitor}", "--routes", "{routes}",
  "--cluster", "nats://127.0.0.1:{target}", "--cluster_advertise", "127.0.0.1:{peer}", "--cluster_name", "test",
]
ports = ["{client}:auto", "{peer}:{target}"]
environment = {{ VERSION = "1" }}
healthcheck = {{ http = "http://127.0.0.1:{monitor}/healthz", start_period = "60s" }}
"""


class Nats:
    """A client of one stream with three replicas."""

    def __init__(self) -> None:
        self.ports = {name: free_port() for name in MEMBERS}
        self.acknowledged: dict[int, str] = {}

    def project(self) -> str:
        peers = {name: free_port() for name in MEMBERS}
        routes = ",".join(f"nats://127.0.0.1:{port}" for port in peers.values())
        services = (
            SERVICE.format(
                name=name, client=self.ports[name], peer=peer, target=free_port(), monitor=free_port(), routes=routes
            )
            for name, peer in peers.items()
        )
        return "[cluster]\nmanagers = 1\n" + "".join(services)

    def ask(self, member: str, subject: str, body: str) -> dict[str, Any]:
        """Return the reply, which is empty after an error or a timeout."""
        inbox = f"reply.{uuid4().hex}"
        request = f'CONNECT {{"verbose":false}}\r\nSUB {inbox} 1\r\nPUB {subject} {inbox} {len(body)}\r\n{body}\r\n'
        try:
            with socket.create_connection(("127.0.0.1", self.ports[member]), REPLY_TIMEOUT_S) as connection:
                connection.sendall(request.encode())
                with connection.makefile() as lines:
                    if not any(line.startswith("MSG ") for line in lines):
                        return {}
                    reply = json.loads(lines.readline())
        except OSError:
            return {}
        return {} if "error" in reply else reply

    def create_stream(self) -> None:
        stream = json.dumps({"name": "orders", "subjects": ["order"], "num_replicas": 3, "storage": "file"})
        wait_for(lambda: self.ask("nats1", "$JS.API.STREAM.CREATE.orders", stream), "the stream")

    def wait_until_in_sync(self, member: str) -> str:
        """Wait until the stream has a leader and both followers are current. Return the leader."""

        def leader_if_in_sync() -> str | None:
            group = self.ask(member, STREAM_INFO, "").get("cluster", {})
            current = [replica for replica in group.get("replicas", []) if replica["current"]]
            return group.get("leader") if len(current) == 2 else None

        return wait_for(leader_if_in_sync, "three current replicas")

    def publish(self, member: str, text: str) -> None:
        number = wait_for(lambda: self.ask(member, "order", text), f"the acknowledgement of {text}")["seq"]
        assert number not in self.acknowledged
        self.acknowledged[number] = text

    def read(self, member: str, number: int) -> str:
        request = json.dumps({"seq": number})
        reply = wait_for(lambda: self.ask(member, "$JS.API.STREAM.MSG.GET.orders", request), f"message {number}")
        return b64decode(reply["message"]["data"]).decode()


@pytest.mark.release
def test_jetstream_starts_and_keeps_its_messages_through_faults_and_replacements(cluster: RealCluster) -> None:
    need(("nats-server",))
    nats = Nats()
    project = nats.project()
    cluster.up(project)
    nats.create_stream()
    nats.publish("nats1", "at first")

    # The replicas of NATS 2.9 can diverge if a leader is deposed while it has an uncommitted message.
    # So the minority is a follower, and nothing is published while a member rejoins.
    leader = nats.wait_until_in_sync("nats1")
    isolated, connected = (member for member in MEMBERS if member != leader)
    cluster.run("partition", isolated, "/", leader, connected)
    nats.publish(connected, "during the partition")
    assert not nats.ask(isolated, "$JS.API.STREAM.MSG.GET.orders", json.dumps({"seq": max(nats.acknowledged)}))
    cluster.run("heal")
    leader = nats.wait_until_in_sync(isolated)
    nats.publish(isolated, "after the partition")

    cluster.run("kill", "--yes", leader)
    survivor = next(member for member in MEMBERS if member != leader)
    nats.publish(survivor, "after the kill")
    nats.wait_until_in_sync(survivor)

    (cluster.directory / "cluster.toml").write_text(project.replace('VERSION = "1"', 'VERSION = "2"'))
    for member in MEMBERS:
        before = {name: cluster.wait_running(name, 1) for name in MEMBERS}
        cluster.run("up", "-d", member)
        assert [name for name in MEMBERS if cluster.running(name) != before[name]] == [member]
        nats.wait_until_in_sync(member)
        nats.publish(member, f"after the replacement of {member}")

    cluster.run("down")
    cluster.run("up", "-d")
    nats.wait_until_in_sync("nats3")
    nats.publish("nats3", "after down and up")
    assert {number: nats.read("nats2", number) for number in nats.acknowledged} == nats.acknowledged
