"""ssh and TLS contexts, against servers on loopback with keys of their own."""

import os
import shutil
import socketserver
import ssl
import subprocess
import sys
from contextlib import suppress

import psutil
import pytest

from swarmtui.docker_swarm.client import DockerSwarm, connect
from swarmtui.docker_swarm.errors import SwarmUnreachable
from swarmtui.docker_swarm.poller import PollState
from tests.docker_swarm.fake_engine import FakeHandler, serving, write_context
from tests.docker_swarm.observing import docker_children, observing
from tests.docker_swarm.real_swarm import wait_until
from tests.support.ports import free_port

pytestmark = pytest.mark.slow

CONNECT = """
import trio
from swarmtui.docker_swarm.client import connect
async def main():
    async with connect("remote") as swarm, swarm.stream("/events"):
        print("connected", flush=True)
        await trio.sleep(60)
trio.run(main)
"""


def run(*words):
    subprocess.run(words, check=True, capture_output=True)


def have_ended(processes):
    for process in processes:
        with suppress(psutil.NoSuchProcess):
            if process.status() != psutil.STATUS_ZOMBIE:
                return False
    return True


@pytest.fixture
def sshd(fake_swarm, tmp_path, monkeypatch):
    """An ssh server for the context `remote`. A wrapper on PATH gives ssh its own configuration."""
    server, client = shutil.which("sshd"), shutil.which("ssh")
    if not server or not client or os.geteuid():
        pytest.skip("sshd is not installed, or needs root")
    for key in ("host", "user"):
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / key)
    port = free_port()
    files = {
        "sshd_config": f"""
            ListenAddress 127.0.0.1:{port}
            HostKey {tmp_path}/host
            AuthorizedKeysFile {tmp_path}/user.pub
            AuthenticationMethods publickey
            PidFile {tmp_path}/pid
            StrictModes no
            PermitUserRC no
            SetEnv HOME={tmp_path}
            ForceCommand {shutil.which("docker")} --host {fake_swarm.address} system dial-stdio
        """,
        "ssh_config": f"""
            IdentityFile {tmp_path}/user
            IdentityAgent none
            UserKnownHostsFile {tmp_path}/known_hosts
            KexAlgorithms curve25519-sha256
        """,
        "known_hosts": f"[127.0.0.1]:{port} {(tmp_path / 'host.pub').read_text()}",
        "ssh": f'#!/bin/sh\nexec {client} -F {tmp_path}/ssh_config "$@"\n',
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    (tmp_path / "ssh").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    write_context(fake_swarm.config, "remote", f"ssh://127.0.0.1:{port}")
    script = f"mount -t tmpfs tmpfs /run && mkdir -m 755 /run/sshd && exec {server} -De -f {tmp_path}/sshd_config"
    with psutil.Popen(["unshare", "--mount", "sh", "-c", script]) as process:
        try:
            wait_until((tmp_path / "pid").exists, "sshd")
            yield process
        finally:
            process.terminate()


async def test_a_broken_ssh_connection_is_reopened(fake_swarm, sshd, tmp_path):
    async with observing("remote") as seen:
        (tmp_path / "user.pub").rename(tmp_path / "revoked")
        for session in sshd.children(recursive=True):
            with suppress(psutil.NoSuchProcess):
                session.kill()
        update = await seen.next(lambda update: "Permission denied" in update.reason)
        assert update.reason == "cannot reach remote: root@127.0.0.1: Permission denied (publickey)."
        assert (update.state, len(update.snapshot.nodes)) == (PollState.UNREACHABLE, 3)
        fake_swarm.add_service("web")
        (tmp_path / "revoked").rename(tmp_path / "user.pub")
        await seen.event("service web created")
        clients = [ssh for docker in docker_children() for ssh in docker.children()]
    assert clients
    wait_until(lambda: have_ended(clients), "ssh to exit")


async def test_only_the_first_connection_may_prompt(sshd, tmp_path, monkeypatch):
    askpass, known_hosts = tmp_path / "askpass", tmp_path / "known_hosts"
    askpass.write_text("#!/bin/sh\necho yes\n")
    askpass.chmod(0o755)
    monkeypatch.setenv("SSH_ASKPASS", str(askpass))
    monkeypatch.setenv("SSH_ASKPASS_REQUIRE", "force")
    known_hosts.unlink()
    async with connect("remote") as swarm:
        known_hosts.unlink()
        with pytest.raises(SwarmUnreachable, match="host key is unknown"):
            async with swarm.stream("/events"):
                pass


def test_no_child_outlives_a_killed_client(sshd):
    with psutil.Popen([sys.executable, "-c", CONNECT], stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.readline() == b"connected\n"
            children = process.children(recursive=True)
        finally:
            process.kill()
    assert len(children) >= 4
    wait_until(lambda: have_ended(children), "docker and ssh to exit")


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
