"""A TLS context, against a server on loopback with keys of its own."""

import shutil
import socketserver
import ssl
import subprocess

import pytest

from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.errors import SwarmUnreachable
from swarmtui.docker_swarm.poller import PollState
from tests.docker_swarm.fake_engine import FakeHandler, serving
from tests.docker_swarm.observing import observing

pytestmark = pytest.mark.slow


def run(*words):
    subprocess.run(words, check=True, capture_output=True)


@pytest.mark.skipif(not shutil.which("openssl"), reason="openssl is not installed")
async def test_a_tls_context_verifies_the_server_and_reconnects(fake_swarm, tmp_path):
    for name in ("server", "client"):
        run(
            *("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"),
            *("-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1"),
            *("-keyout", tmp_path / f"{name}.key", "-out", tmp_path / f"{name}.pem"),
        )
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=tmp_path / "client.pem")
    tls.verify_mode = ssl.CERT_REQUIRED
    tls.load_cert_chain(tmp_path / "server.pem", tmp_path / "server.key")
    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), FakeHandler)
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    endpoint = f"host=tcp://127.0.0.1:{server.server_address[1]},cert={tmp_path}/client.pem,key={tmp_path}/client.key"
    for name, authority in (("secure", "server"), ("untrusted", "client")):
        run(
            "docker",
            "--context",
            "prod",
            "context",
            "create",
            name,
            "--docker",
            f"{endpoint},ca={tmp_path}/{authority}.pem",
        )
    with serving(server, fake_swarm):
        with pytest.raises(SwarmUnreachable, match=r"cannot reach untrusted: .*unknown authority"):
            await DockerSwarm("untrusted").open()
        async with observing("secure") as seen:
            fake_swarm.disconnect()
            await seen.state(PollState.UNREACHABLE)
            fake_swarm.add_service("web")
            fake_swarm.recover()
            await seen.event("service web created")
