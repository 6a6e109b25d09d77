"""ssh contexts, against a real sshd behind a firewall that counts and limits the logins."""

import os
import re
import shlex
import stat
import subprocess
import sys
from contextlib import AsyncExitStack, aclosing, suppress
from pathlib import Path

import psutil
import pytest
import trio

from swarmtui.docker_swarm import engine, failover, logs, split_check, transport
from swarmtui.docker_swarm.client import DockerSwarm, connect
from swarmtui.docker_swarm.errors import SwarmUnreachable
from swarmtui.docker_swarm.poller import PollState
from swarmtui.docker_swarm.ssh import sharing
from swarmtui.docker_swarm.ssh.target import parse_target
from swarmtui.docker_swarm.stdio_process import describe_errors
from tests.commands.docker_swarm.shell import Shell
from tests.docker_swarm.fake_engine import force_new_cluster, write_context
from tests.docker_swarm.observing import observing
from tests.docker_swarm.real_swarm import wait_until
from tests.docker_swarm.ssh_server import ssh_server
from tests.support.command_lines import named

pytestmark = pytest.mark.slow

REFUSED_KEY = "root@127.0.0.1: Permission denied (publickey); if your key has a passphrase, load it with: ssh-add"
CONNECT = """
import trio
from swarmtui.docker_swarm.client import connect
async def main():
    async with connect("remote") as swarm, swarm.stream("/events"):
        print("connected", flush=True)
        await trio.sleep(60)
trio.run(main)
"""


@pytest.fixture
def sshd(fake_swarm):
    with ssh_server(fake_swarm) as server:
        yield server


def have_ended(processes):
    for process in processes:
        with suppress(psutil.NoSuchProcess):
            if process.status() != psutil.STATUS_ZOMBIE:
                return False
    return True


def ssh_children():
    """Leave out zombies: after the agent's tests, this process adopts the logins that earlier tests have ended."""
    children = named(psutil.Process().children(), "ssh")
    return [child for child in children if not have_ended([child])]


def users_ssh(*options):
    return subprocess.run(["ssh", *options, "127.0.0.1", "true"], stdin=subprocess.DEVNULL, check=False).returncode


async def open_streams(count):
    async with connect("remote") as swarm, AsyncExitStack() as stack:
        for _ in range(count):
            await stack.enter_async_context(swarm.stream("/events"))


@pytest.mark.parametrize(
    "url",
    [
        "ssh://Prod",
        "ssh://me%40corp@prod:2222/run/user/1000/docker.sock",
        "ssh://[::1]:22",
        "ssh://me:password@prod",
        "ssh://prod?option=1",
    ],
)
def test_a_url_means_what_it_means_to_docker(fake_swarm, tmp_path, monkeypatch, url):
    def meaning(arguments):
        end = arguments.index("--")
        options = {name: arguments[arguments.index(name) + 1] for name in ("-l", "-p") if name in arguments}
        words = shlex.split(" ".join(arguments[end:]))
        return options, [part for word in words for part in re.split(r"(?<=^--host)=", word)]

    record = tmp_path / "arguments"
    (tmp_path / "ssh").write_text(f'#!/bin/sh\nprintf "%s\\n" "$@" > {shlex.quote(str(record))}\n')
    (tmp_path / "ssh").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    write_context(fake_swarm.config, "remote", url)
    subprocess.run(["docker", "--context", "remote", "node", "ls"], check=False)
    target = parse_target(url)
    assert bool(target) == record.exists()
    if target:
        assert meaning(target.arguments()) == meaning(record.read_text().splitlines())


def test_a_change_by_the_docker_command_needs_no_login_of_its_own(fake_swarm, sshd, monkeypatch):
    service = fake_swarm.add_service("web")
    monkeypatch.setenv("DOCKER_HOST", "ssh://127.0.0.1")
    Shell("default", monkeypatch)("--write service update --detach --env-add MODE=new web")
    assert service["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] == ["MODE=new"]
    assert sshd.attempts == 1
    assert not ssh_children()


@pytest.mark.parametrize(("sessions_max", "streams", "logins"), [(10, 9, 1), (2, 4, 3)])
async def test_a_further_login_is_made_only_when_the_others_are_full(fake_swarm, sessions_max, streams, logins):
    with ssh_server(fake_swarm, f"MaxSessions {sessions_max}") as sshd:
        await open_streams(streams)
        assert sshd.attempts == logins


async def test_a_server_that_allows_no_session_gets_three_logins(fake_swarm):
    with ssh_server(fake_swarm, "MaxSessions 0") as sshd:
        with pytest.raises(SwarmUnreachable, match="allows no session"):
            await DockerSwarm("remote").open()
        assert sshd.attempts == 3


async def test_the_logins_are_kept_while_their_engines_fail(fake_swarm, fake_nodes, sshd):
    n1, n2, *_ = fake_nodes
    for node in (n1, n2):
        write_context(fake_swarm.config, node.context, f"ssh://127.0.0.1{node.socket}")
    async with observing("n1,n2") as seen:
        for failing, working in ((n1, n2), (n2, n1)):
            working.recover()
            failing.disconnect()
            await seen.next(lambda update, name=working.context: (update.context, update.reason) == (name, ""))
    assert sshd.attempts == 2


async def test_routine_checks_for_a_split_rarely_log_in(fake_swarm, fake_nodes, monkeypatch):
    monkeypatch.setattr(sharing, "RETRY_S", 0)
    monkeypatch.setattr(split_check, "SPLIT_CHECK_LIMIT_S", 60)
    monkeypatch.setattr(failover, "OPEN_GRACE_S", 60)
    with ssh_server(fake_swarm) as sshd:
        async with connect("n1,remote") as swarm:
            fake_swarm.requests.clear()
            await swarm.check_for_split(is_routine=True)
            assert fake_swarm.requests, "an open login is used"
            swarm._engine_of("remote").dialer.drop_logins()
            await swarm.check_for_split(is_routine=True)
            assert sshd.attempts == 1
            monkeypatch.setattr(split_check, "LOGIN_INTERVAL_S", 0)
            await swarm.check_for_split(is_routine=True)
            assert sshd.attempts == 2


async def test_a_routine_check_logs_in_to_a_known_side(fake_swarm, fake_nodes, monkeypatch):
    monkeypatch.setattr(sharing, "RETRY_S", 0)
    monkeypatch.setattr(split_check, "SPLIT_CHECK_LIMIT_S", 60)
    force_new_cluster(fake_nodes[2])
    with ssh_server(fake_swarm):
        async with connect("remote,n3") as swarm:
            await swarm.check_for_split()
            swarm._engine_of("remote").dialer.drop_logins()
            await swarm.check_for_split(is_routine=True)
            assert [side.name for side in swarm.sides] == ["remote", "n3"]


async def test_all_streams_share_the_paced_attempts_at_a_server_that_refuses(fake_swarm, sshd, monkeypatch):
    assert 3 * sharing.RETRY_S > 30
    monkeypatch.setattr(logs, "RETRY_S", 0.01)
    monkeypatch.setattr(sharing, "RETRY_S", 1000)
    fake_swarm.add_service("web")
    (task,) = fake_swarm.tasks_of("web")
    fake_swarm.log(task, "before")
    key = sshd.files.authorized_keys.read_text()
    async with observing("remote") as seen:
        followers = [seen.follow("web") for _ in range(3)]
        for lines in followers:
            await lines.next()
        (login,) = seen.swarm._failover.current.dialer.shared_logins._logins
        login.started_at -= sharing.RETRY_S
        sshd.files.authorized_keys.write_text("")
        sshd.kill_sessions()
        for lines in followers:
            await lines.next(lambda line: "Permission denied" in line.text)
        for _ in range(3):
            update = await seen.next(lambda update: "Permission denied" in update.reason)
        assert update.reason == f"cannot reach remote: {REFUSED_KEY}"
        assert (update.state, len(update.snapshot.nodes)) == (PollState.UNREACHABLE, 3)
        assert sshd.attempts == 2

        sshd.files.authorized_keys.write_text(key)
        monkeypatch.setattr(sharing, "RETRY_S", 0)
        fake_swarm.log(task, "after")
        for lines in followers:
            await lines.next(lambda line: line.text == "after")
    assert sshd.attempts == 3


async def test_a_login_is_dropped_if_a_ping_gets_no_answer_but_not_for_a_slow_request(fake_swarm, sshd, monkeypatch):
    monkeypatch.setattr(sharing, "RETRY_S", 0)
    monkeypatch.setattr(engine, "LOGIN_CHECK_AFTER_S", 0.1)
    async with connect("remote") as swarm:
        fake_swarm.lose_leader(hang=True)
        with monkeypatch.context() as patch:
            patch.setattr(engine, "RESPONSE_LIMIT_S", 0.5)
            with pytest.raises(SwarmUnreachable, match="remote does not respond"):
                await swarm.nodes()
        fake_swarm.recover()
        assert await swarm.nodes()
        assert sshd.attempts == 1

        sshd.drop_present_connections()
        with monkeypatch.context() as patch:
            patch.setattr(engine, "SSH_PING_LIMIT_S", 0.1)
            with pytest.raises(SwarmUnreachable, match="remote does not respond"):
                await swarm.nodes()
        assert await swarm.nodes()
        assert sshd.attempts == 2


@pytest.mark.parametrize("is_running", [True, False])
async def test_the_users_shared_login_is_used_and_never_closed(sshd, monkeypatch, is_running):
    sshd.files.configure(f"ControlPath {sshd.files.directory}/%C", "ControlMaster auto", "ControlPersist 120")
    if is_running:
        assert users_ssh() == 0
        sshd.files.authorized_keys.unlink()  # as with a second factor, we cannot log in ourselves
    await open_streams(2)
    async with connect("remote") as swarm:
        sshd.drop_packets()
        monkeypatch.setattr(engine, "SSH_PING_LIMIT_S", 0.1)
        with pytest.raises(SwarmUnreachable, match="does not respond"):
            await swarm.ping()
    assert sshd.attempts == 1
    assert users_ssh("-O", "exit") == 0


async def test_no_session_of_the_user_can_join_a_login_that_ends_with_the_command(sshd):
    sshd.files.configure(f"ControlPath {sshd.files.directory}/%C", "ControlMaster auto")
    async with connect("remote") as swarm, swarm.stream("/events"):
        assert users_ssh("-O", "check") != 0
    assert sshd.attempts == 1


async def test_an_alias_with_a_jump_host_works(fake_swarm, sshd):
    sshd.files.configure("Host Prod", "HostName 127.0.0.2", "ProxyJump 127.0.0.1", "RequestTTY force")
    write_context(fake_swarm.config, "remote", "ssh://Prod")
    await open_streams(2)
    assert sshd.attempts == 2  # the server is its own jump host


async def test_only_the_first_login_may_prompt(fake_swarm, tmp_path, monkeypatch):
    askpass = tmp_path / "askpass"
    askpass.write_text("#!/bin/sh\necho yes\n")
    askpass.chmod(0o755)
    monkeypatch.setenv("SSH_ASKPASS", str(askpass))
    monkeypatch.setenv("SSH_ASKPASS_REQUIRE", "force")
    with ssh_server(fake_swarm, "MaxSessions 1") as sshd:
        sshd.files.known_hosts.unlink()
        async with connect("remote") as swarm:
            sshd.files.known_hosts.unlink()
            with pytest.raises(SwarmUnreachable, match="host key is unknown"):
                async with swarm.stream("/events"):
                    pass


async def test_a_cancelled_login_leaves_no_process(sshd):
    sshd.drop_packets()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(DockerSwarm("remote").open)
        await trio.to_thread.run_sync(wait_until, lambda: sshd.attempts, "an attempt")
        assert ssh_children()
        nursery.cancel_scope.cancel()
    assert not ssh_children()


def test_the_login_and_its_private_socket_end_with_a_killed_client_even_if_the_server_is_silent(sshd):
    with psutil.Popen([sys.executable, "-c", CONNECT], stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.readline() == b"connected\n"
            children = process.children(recursive=True)
            arguments = children[0].cmdline()
            directory = Path(arguments[arguments.index("-S") + 1]).parent
            assert stat.S_IMODE(directory.stat().st_mode) == 0o700
            sshd.drop_packets()
        finally:
            process.kill()
    assert len(children) == 4
    wait_until(lambda: have_ended(children), "ssh to exit")
    assert not directory.exists()


@pytest.mark.parametrize(
    ("setting", "cause"),
    [
        ("ProxyJump 127.0.0.1:23", "port 23: Connection refused"),
        ("ProxyJump 127.0.0.1\nPort 23", "open failed: connect failed: Connection refused"),
        ("ProxyCommand sh -c 'echo the token has expired >&2'", "the token has expired"),
        ("Colour blue", "Bad configuration option: colour"),
    ],
)
async def test_an_error_ends_with_the_line_that_says_why(fake_swarm, sshd, setting, cause):
    sshd.files.configure("Host far", "HostName 127.0.0.2", setting)
    write_context(fake_swarm.config, "remote", "ssh://far")
    with pytest.raises(SwarmUnreachable, match=f"{cause}$"):
        await DockerSwarm("remote").open()


def test_a_proxy_command_that_ends_before_ssh_writes_to_it_still_gives_the_cause():
    broken_pipe = "banner exchange: Connection to UNKNOWN port 65535: Broken pipe"
    assert describe_errors(f"the token has expired\n{broken_pipe}\n") == "the token has expired"
    assert describe_errors(broken_pipe) == broken_pipe


async def test_a_jump_hosts_refusal_names_ssh_add_unless_the_key_is_unusable(fake_swarm, sshd):
    sshd.files.configure("Host far", "HostName 127.0.0.2", "ProxyJump 127.0.0.1")
    write_context(fake_swarm.config, "remote", "ssh://far")
    key = sshd.files.directory / "user"
    await trio.run_process(["ssh-keygen", "-q", "-p", "-N", "a passphrase", "-f", key])
    with pytest.raises(SwarmUnreachable) as refusal:
        await DockerSwarm("remote").open()
    assert str(refusal.value) == f"cannot reach remote: {REFUSED_KEY}"
    key.chmod(0o644)
    with pytest.raises(SwarmUnreachable, match=r"Permission denied.*bad permissions$"):
        await DockerSwarm("remote").open()


@pytest.fixture
def users_login(sshd):
    """The user's shared login, which must still be open after the test."""
    sshd.files.configure(f"ControlPath {sshd.files.directory}/%C", "ControlMaster auto", "ControlPersist 120")
    assert users_ssh() == 0
    yield
    assert users_ssh("-O", "exit") == 0


async def miss_a_ping(swarm):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(engine, "SSH_PING_LIMIT_S", 0.1)
        with pytest.raises(SwarmUnreachable, match="does not respond"):
            await swarm.ping()


async def test_a_private_login_takes_over_if_the_users_goes_silent(sshd, users_login):
    async with connect("remote") as swarm:
        sshd.drop_present_connections()
        await miss_a_ping(swarm)
        assert await swarm.nodes()
    assert sshd.attempts == 2


async def test_a_command_works_if_the_users_login_went_silent_before_it(sshd, users_login, monkeypatch):
    monkeypatch.setattr(engine, "LOGIN_CHECK_AFTER_S", 1)
    monkeypatch.setattr(engine, "SSH_PING_LIMIT_S", 0.5)
    sshd.drop_present_connections()
    async with connect("remote") as swarm:
        assert swarm.cluster_id
    assert sshd.attempts == 2


async def test_the_users_login_is_tried_again_if_no_private_one_is_accepted(fake_swarm, sshd, users_login):
    sshd.files.authorized_keys.unlink()
    async with connect("remote") as swarm:
        fake_swarm.hang()
        await miss_a_ping(swarm)
        fake_swarm.recover()
        with pytest.raises(SwarmUnreachable, match="Permission denied"):
            await swarm.nodes()
        assert await swarm.nodes()


def test_an_ssh_that_cannot_share_reads_and_changes(fake_swarm, sshd, monkeypatch):
    sshd.files.break_sharing()
    service = fake_swarm.add_service("web")
    shell = Shell("remote", monkeypatch)
    assert "web" in shell("service ls").out
    assert sshd.attempts == 1
    shell("--write service update --detach --env-add MODE=new web")
    assert service["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] == ["MODE=new"]
    assert not ssh_children()


async def test_an_ssh_that_cannot_share_keeps_to_the_limit_on_refused_logins(sshd, monkeypatch):
    monkeypatch.setattr(transport, "RETRY_S", 0)
    monkeypatch.setattr(sharing, "RETRY_S", 1000)
    sshd.files.break_sharing()
    key = sshd.files.authorized_keys.read_text()
    sshd.files.authorized_keys.write_text("")

    async def keep_trying():
        for _ in range(3):
            with pytest.raises(SwarmUnreachable, match="Permission denied"):
                await remote.ping(skips_queue=True)

    async with aclosing(engine.SwarmEngine("remote")) as remote:
        async with trio.open_nursery() as nursery:
            for _ in range(6):
                nursery.start_soon(keep_trying)
        assert 1 <= sshd.attempts <= 3
        sshd.files.authorized_keys.write_text(key)
        monkeypatch.setattr(sharing, "RETRY_S", 0)
        await remote.ping()
