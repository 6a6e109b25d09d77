"""Every port refuses invalid data and unauthorized callers, reports the reason, and keeps working."""

import contextlib
import socket
import ssl
from pathlib import Path

import pytest
import trio

from swarmtui.datadir.certificates import read_authority
from swarmtui.datadir.layout import Layout
from swarmtui.objects.dispatch import Beat
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.operations import Put, Transaction
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.certificates import Credentials, load_credentials
from swarmtui.wire.channels import Channel
from swarmtui.wire.dial import dial
from swarmtui.wire.listener import HANDSHAKE_TIMEOUT_S
from swarmtui.wire.node_calls import Fate, GetStatus, Propose, SetLinkFaults, StopNode
from swarmtui.wire.rpc import Caller, CallRefused
from tests.support.waiting import PATIENCE_S, wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

STOLEN = Transaction((Put("stolen", b"1"),))
ONE_PUT = Propose.of(STOLEN, timeout_s=2.0)


@pytest.fixture(scope="module")
def guarded(tmp_path_factory: pytest.TempPathFactory):
    from tests.system.cluster.real_cluster import ended

    real = RealCluster(tmp_path_factory.mktemp("doors"))
    real.up(managers=3, workers=1)
    yield real
    ended(real)


@pytest.fixture(scope="module")
def worker(guarded: RealCluster, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A certificate for a worker that does not exist.

    n4's would not work: a manager keeps one connection per node, and would close ours whenever n4 reconnects.
    """
    path = tmp_path_factory.mktemp("worker") / "node.pem"
    path.write_bytes(read_authority(Layout(guarded.data)).issue(PeerRole.WORKER, new_id(), "n9").pem)
    return path


def address(real: RealCluster, name: str) -> tuple[str, int]:
    host, _, port = real.node(name)["address"].rpartition(":")
    return host, int(port)


def refusals(real: RealCluster) -> str:
    return real.run("events", "--no-follow", "--filter", "kind=refused").stdout


RUBBISH = {
    "not TLS": b"GET / HTTP/1.1\r\nHost: x\r\n\r\n",
    "noise": bytes(range(256)) * 40,
    "a record that never ends": b"\x16\x03\x01\xff\xff" + b"\x00" * 100,
}


@pytest.mark.parametrize("what", sorted(RUBBISH))
def test_invalid_data_at_any_port_is_refused_and_the_nodes_keep_running(guarded: RealCluster, what: str):
    pids = {node["name"]: node["pid"] for node in guarded.status()["nodes"]}
    targets = [address(guarded, name) for name in ("n1", "n4")]
    host, _, port = guarded.ask(read_host_address(guarded)).rpartition(":")
    for target in [*targets, (host, int(port))]:
        with socket.create_connection(target, timeout=PATIENCE_S) as stranger:
            stranger.sendall(RUBBISH[what])
            stranger.shutdown(socket.SHUT_WR)
            stranger.settimeout(HANDSHAKE_TIMEOUT_S - 1)  # the refusal must close it, not that timeout
            while stranger.recv(4096):
                continue
    wait_for(lambda: "refused" in refusals(guarded), "a refusal that is told")
    assert {node["name"]: node["pid"] for node in guarded.status()["nodes"]} == pids
    guarded.run("kv", "put", "still", "writes")


def read_host_address(real: RealCluster):
    import json

    async def read(_cluster) -> str:
        return json.loads((real.data / "host.json").read_text())["address"]

    return read


@pytest.mark.any_user
def test_a_client_without_a_certificate_is_refused(guarded: RealCluster):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    heard = b""
    with (
        contextlib.suppress(ssl.SSLError, OSError),
        socket.create_connection(address(guarded, "n1"), timeout=PATIENCE_S) as plain,
        context.wrap_socket(plain) as stranger,
    ):
        stranger.sendall(b"x" * 100)
        heard = stranger.recv(100)
    assert heard == b""
    wait_for(lambda: "no certificate was presented" in refusals(guarded), "the refusal")


def call_with(real: RealCluster, certificate: Path, call, node: str = "n1"):
    """Make one call to a node with this certificate, and return the response or the refusal."""
    credentials: Credentials = load_credentials(certificate, real.private / "ca" / "ca.pem")
    entry = real.node(node)

    async def ask():
        with trio.fail_after(20):
            connection = await dial(entry["address"], credentials, entry["id"])
            async with connection, trio.open_nursery() as nursery:
                caller = Caller(connection)
                nursery.start_soon(caller.run)
                try:
                    return await caller.call(call)
                except CallRefused as error:
                    return error
                finally:
                    nursery.cancel_scope.cancel()

    return trio.run(ask)


@pytest.mark.any_user
@pytest.mark.parametrize("call", [ONE_PUT, SetLinkFaults(()), StopNode()], ids=lambda call: type(call).__name__)
@pytest.mark.parametrize("who", ["observer", "worker"])
def test_observers_and_workers_cannot_change_anything(guarded: RealCluster, worker: Path, who: str, call):
    answer = call_with(guarded, worker if who == "worker" else guarded.private / "observer.pem", call)
    assert isinstance(answer, CallRefused)
    assert answer.rule == "forbidden"
    assert guarded.run("kv", "get", "stolen", expect=1)
    wait_for(lambda: f"may not make the call {type(call).__name__}" in refusals(guarded), "the refusal")


@pytest.mark.any_user
def test_an_observer_may_read_the_status(guarded: RealCluster):
    assert call_with(guarded, guarded.private / "observer.pem", GetStatus()).name == "n1"


@pytest.mark.any_user
def test_an_admin_of_another_cluster_is_refused(guarded: RealCluster, cluster: RealCluster):
    cluster.up(managers=1)
    with pytest.raises(Exception, match="belongs to cluster"):
        call_with(guarded, cluster.private / "admin.pem", GetStatus())


@pytest.mark.any_user
def test_a_worker_may_not_send_raft_messages(guarded: RealCluster, worker: Path):
    credentials = load_credentials(worker, guarded.private / "ca" / "ca.pem")
    entry = guarded.node("n1")

    async def speak() -> str:
        with trio.fail_after(20):
            connection = await dial(entry["address"], credentials, entry["id"])
            async with connection:
                connection.send_soon(Channel.RAFT, Beat("x"))
                await connection.receive_loop(lambda _: None)
            return connection.ended or ""

    assert "raft" in trio.run(speak)
    assert guarded.ask(lambda cluster: cluster.propose(STOLEN))[0].fate is Fate.DONE
    guarded.run("kv", "delete", "stolen")
