"""With real processes, a secret's value is on disk only in the directories of the tasks that use it."""

import base64
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path

import pytest

import swarmtui
from swarmtui.client import Refused
from swarmtui.datadir.host_info import running_host
from swarmtui.datadir.output_link import find_output
from tests.support.real_engine.container_engine import IMAGE, own_engine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended
from tests.system.promises.released import FORMAT_1

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

FIRST, SECOND, TOKEN = "first-3f9a1c77e0b24d68", "second-b81d04c6a95e7f23", "token-6c20e8d1f47b39a5"
PROJECT = """
x-swarmtui: {managers: 1, workers: 1}
services:
  api:
    command: sleep 3600
    environment: {PASSWORD_FILE: /run/secrets/password}
    secrets: [password, token]
    configs: [site]
    deploy: {placement: {constraints: [node.role == worker]}, update_config: {monitor: 10ms}}
secrets: {password: {file: password.txt}, token: {environment: API_TOKEN}}
configs: {site: {content: listen}}
"""


def holders(real: RealCluster, value: str) -> set[Path]:
    """Return the cluster's files that contain the value, as plain text, base64 or hex."""
    forms = (value.encode(), base64.b64encode(value.encode())[:-4], value.encode().hex().encode())
    found = set()
    output = find_output(real.data)  # None until the cluster has started
    for directory, _, names in (*os.walk(real.data), *(os.walk(output) if output else ())):
        for path in (Path(directory, name) for name in names):
            try:
                data = path.read_bytes() if path.is_file() else b""
            except FileNotFoundError:
                continue
            if any(form in data for form in forms):
                found.add(path)
    return found


def given(real: RealCluster, name: str = "password") -> set[Path]:
    tasks = real.running("api").values()
    return {real.private / "nodes" / task.node / "tasks" / task.id / "secrets" / name for task in tasks}


def wait_given(real: RealCluster, value: str, count: int = 1) -> None:
    wait_for(lambda: len(files := given(real)) == count and holders(real, value) == files, f"{value} in {count} tasks")


def keys_in_project(real: RealCluster) -> set[Path]:
    return {path for path in holders(real, "PRIVATE KEY") if real.data in path.parents} | {*real.data.rglob("*.key")}


def create_api(real: RealCluster, *options: str) -> None:
    (real.directory / "value").write_text(FIRST)
    real.run("secret", "create", "password", "value")
    real.run("service", "create", "-d", "--name", "api", "--secret", "password", *options, "--", "sleep", "3600")


@pytest.fixture
def other(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealCluster]:
    real = RealCluster(tmp_path_factory.mktemp("other"))
    yield real
    ended(real)


@pytest.mark.any_user
def test_a_secret_is_on_disk_only_in_its_tasks_directory_and_only_while_it_runs(cluster: RealCluster) -> None:
    (cluster.directory / "compose.yaml").write_text(PROJECT)
    (cluster.directory / "password.txt").write_text(FIRST)
    cluster.environment["API_TOKEN"] = TOKEN
    assert "created secret password" in cluster.run("up", "-d").stdout
    (path,) = given(cluster)
    assert (holders(cluster, FIRST), holders(cluster, TOKEN)) == ({path}, given(cluster, "token"))
    assert (path.stat().st_mode & 0o777, path.with_name("site").read_text()) == (0o600, "listen")
    assert not keys_in_project(cluster)
    variables = cluster.run("exec", "api", "env").stdout
    assert {f"PASSWORD_FILE={path}", f"SWARMTUI_SECRETS={path.parent}"} <= set(variables.splitlines())
    assert TOKEN not in variables

    with swarmtui.connect(cluster.directory) as client:
        assert [(one.name, one.data) for one in client.secrets.list()] == [("password", b""), ("token", b"")]
        with pytest.raises(Refused, match="secret 'password' is in use by the following service: api"):
            client.secrets.remove("password")
        assert client.secrets.update("password", FIRST) == ()
        client.secrets.update("password", SECOND)
        wait_given(cluster, SECOND)
        assert holders(cluster, FIRST) == set()
        client.host.power("n2", "kill")
        wait_for(lambda: not holders(cluster, SECOND), "no file of a dead task")
        client.services.remove("api")
        client.secrets.remove("password")
        assert [one.name for one in client.records("secret").records] == ["token"]


def test_up_applies_a_changed_secret_once_and_no_output_shows_its_value(cluster: RealCluster) -> None:
    (cluster.directory / "compose.yaml").write_text(PROJECT)
    said = cluster.run("up", "-d", expect=1).stderr
    assert re.search(r"cannot read \S*password\.txt: ", said)
    assert "the variable API_TOKEN is not set" in said
    (cluster.directory / ".env").write_text(f"API_TOKEN={TOKEN}\n")
    (cluster.directory / "password.txt").write_text(FIRST)
    cluster.run("up", "-d")
    (cluster.directory / ".env").touch()
    again = cluster.run("up", "-d")
    assert "updated" not in again.stdout
    assert "outdated values" not in again.stderr
    (cluster.directory / "password.txt").write_text(SECOND)
    assert cluster.run("up", "-d").stdout.count("updated api") == 1
    wait_given(cluster, SECOND)
    assert cluster.run("run", "api", "--", "sh", "-c", 'cat "$PASSWORD_FILE"').stdout == SECOND
    cluster.run("service", "rollback", "api")
    wait_given(cluster, FIRST)
    assert "api (earlier value)" in cluster.run("secret", "ls").stdout

    careless = (
        "--restart-condition",
        "none",
        "--",
        "sh",
        "-c",
        'echo "bad $(cat $SWARMTUI_SECRETS/token)" >&2; exit 1',
    )
    cluster.run("service", "create", "-d", "--name", "careless", "--secret", "token", *careless)
    wait_for(lambda: any("bad ***" in task["Error"] for task in cluster.tasks("careless")), "its error")
    cluster.run("raft", "snapshot")
    assert {path.name for path in holders(cluster, TOKEN)} == {"token", "output.jsonl"}
    views = "config, ps, secret inspect password token, service inspect api, raft log n1, events --since 1h --no-follow"
    for line in views.split(", "):
        run = cluster.run(*line.split())
        assert not any(value in run.stdout + run.stderr for value in (FIRST, SECOND, TOKEN)), line
    assert base64.b64decode(json.loads(cluster.run("config", "inspect", "site").stdout)[0]["Spec"]["Data"]) == b"listen"


def test_a_secret_update_survives_a_leader_failure_and_concurrent_updates_converge(cluster: RealCluster) -> None:
    cluster.up(managers=3)
    create_api(cluster, "--replicas", "3", "--update-delay", "1s", "--update-monitor", "100ms")
    wait_given(cluster, FIRST, 3)
    with swarmtui.connect(cluster.directory) as one, swarmtui.connect(cluster.directory) as two:
        one.secrets.update("password", SECOND)
        wait_for(lambda: holders(cluster, SECOND), "the first new task")
        one.host.power(cluster.leader(), "kill")
        wait_given(cluster, SECOND, 3)
        assert holders(cluster, FIRST) == set()
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(lambda n: (one, two)[n % 2].secrets.update("password", f"{TOKEN}{n}"), range(10)))
        (reference,) = one.services.inspect("api").spec.task_template.container_spec.secrets
        last = one.secrets.inspect("password")
        assert (last.id, last.generation) == (reference.id, 12)
        assert len(one.records("secret").records) <= 3
    wait_given(cluster, TOKEN, 3)


def test_secrets_survive_changes_of_role_and_a_lost_majority(cluster: RealCluster) -> None:
    cluster.up(managers=2, workers=1)
    create_api(cluster)
    cluster.run("node", "promote", "n3")
    cluster.run("node", "demote", "-y", "n1")
    wait_for(lambda: cluster.node("n1")["state"] == "worker", "the demotion")
    assert not keys_in_project(cluster)
    cluster.run("kill", "-y", "n1", "n2")
    shutil.rmtree(cluster.data / "nodes" / "n2")
    cluster.run("swarm", "init", "--force-new-cluster", "--yes")
    cluster.run("service", "scale", "-d", "api=2")
    wait_given(cluster, FIRST, 2)


def test_a_copy_keeps_secret_values_and_a_backup_only_with_a_key(cluster: RealCluster, other: RealCluster) -> None:
    cluster.up(managers=1)
    create_api(cluster)
    whole, bare = cluster.directory / "whole", cluster.directory / "bare"
    cluster.run("raft", "snapshot", "save", "--with-secrets", str(whole))
    assert "--with-secrets" in cluster.run("raft", "snapshot", "save", str(bare)).stderr
    assert FIRST.encode() not in whole.read_bytes() + bare.read_bytes()
    assert (cluster.private / "ca" / "secrets.key").read_bytes()[:32] not in bare.read_bytes()
    cluster.run("down")
    assert holders(cluster, FIRST) == set()

    shutil.copytree(cluster.data, other.data)
    other.environment["XDG_STATE_HOME"] = cluster.environment["XDG_STATE_HOME"]  # the same user
    for words in ((), ("--restore", str(bare))):
        other.run("up", "-d", *words)
        wait_given(other, FIRST)
        other.run("down", "--volumes")
    other.environment["XDG_STATE_HOME"] = str(other.directory / "state")  # another user
    assert "secret password has no value" in other.run("up", "-d", "--restore", str(bare), expect=None).stderr
    wait_for(lambda: any("copy the earlier key" in task["Error"] for task in other.tasks("api")), "the reason")
    other.run("down", "--volumes")
    other.run("up", "-d", "--restore", str(whole))
    wait_given(other, FIRST)


def test_a_cluster_stops_without_its_state_directory_and_only_handmade_secrets_need_it_back(
    cluster: RealCluster,
) -> None:
    (cluster.directory / "compose.yaml").write_text(
        """
        x-swarmtui: {managers: 1}
        services: {web: {command: sleep 3600, secrets: [token]}}
        secrets: {token: {environment: API_TOKEN}}
        """
    )
    cluster.environment["API_TOKEN"] = TOKEN
    state = Path(cluster.environment["XDG_STATE_HOME"])
    cluster.run("up", "-d")
    cluster.run("kv", "put", "colour", "blue")
    job = ("--name", "once", "--mode", "replicated-job", "--secret", "token")
    cluster.run("service", "create", *job, "--", "sh", "-c", "echo ran >> runs")
    create_api(cluster)
    wait_given(cluster, FIRST)
    earlier_state = state.rename(cluster.directory / "earlier")
    wait_for(lambda: running_host(cluster.data) is None, "the cluster to stop")
    assert "not running" in cluster.run("kv", "get", "colour", expect=None).stderr

    cluster.run("up", "-d", expect=None)
    assert cluster.run("kv", "get", "colour").stdout.strip() == "blue"
    notes = cluster.run("secret", "ls").stderr
    assert "secret update password" in notes
    assert "token" not in notes
    cluster.run("down")

    shutil.rmtree(state)
    earlier_state.rename(state)
    cluster.run("up", "-d", expect=None)
    wait_given(cluster, FIRST)
    assert (cluster.directory / "runs").read_text() == "ran\n"


def test_a_cluster_of_the_first_release_accepts_secrets(tmp_path: Path) -> None:
    with FORMAT_1.running(tmp_path) as old:
        create_api(old)
        wait_given(old, FIRST)


def test_configs_larger_than_one_message_reach_a_worker(cluster: RealCluster) -> None:
    cluster.up(managers=1, workers=1)
    values = {f"c{number}": os.urandom(1000 * 1024) for number in range(20)}
    with swarmtui.connect(cluster.directory) as client:
        client.nodes.update("n1", availability="drain")
        for name, value in values.items():
            client.configs.create(name, value)
        client.services.create("api", command=["sleep", "3600"], configs=list(values))
    cluster.wait_running("api", 1)
    assert all(given(cluster, name).pop().read_bytes() == value for name, value in values.items())


@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
def test_a_container_reads_secrets_and_configs_as_its_own_user(cluster: RealCluster) -> None:
    (cluster.directory / "password.txt").touch(0o600)  # a private source stays private
    (cluster.directory / "password.txt").write_text(FIRST)
    (cluster.directory / "compose.yaml").write_text(f"""
services:
  api:
    image: {IMAGE}
    user: "1234"
    command: sleep 3600
    stop_signal: SIGKILL
    secrets: [password]
    configs: [{{source: site, target: /etc/site.conf}}]
secrets: {{password: {{file: password.txt}}}}
configs: {{site: {{content: listen}}}}
""")
    script = "cat /run/secrets/password /etc/site.conf $SWARMTUI_SECRETS/site; stat -c ' %a %u' /run/secrets/password"
    with own_engine() as engine:
        cluster.environment["DOCKER_HOST"] = engine.address
        cluster.run("up", "-d")
        for verb in ("exec", "run"):
            assert cluster.run(verb, "api", "sh", "-c", script).stdout == f"{FIRST}listenlisten 600 1234\n"
        assert holders(cluster, FIRST) == given(cluster)
        cluster.run("down")
    assert holders(cluster, FIRST) == set()


def test_a_stacks_secrets_are_prefixed_and_removed_with_it(cluster: RealCluster) -> None:
    cluster.up(managers=1, workers=1)
    (cluster.directory / "stack.yaml").write_text(PROJECT)
    cluster.environment["API_TOKEN"] = TOKEN
    for value in (FIRST, SECOND):
        (cluster.directory / "password.txt").write_text(value)
        cluster.run("stack", "deploy", "-d", "-c", "stack.yaml", "shop")
        assert [path.name for path in wait_for(partial(holders, cluster, value), "its file")] == ["password"]
    assert cluster.run("secret", "ls", "--format", "{{.Name}}").stdout.split() == ["shop_password", "shop_token"]
    cluster.run("stack", "rm", "shop")
    assert cluster.ask(lambda client: client.records("secret", "config")).records == ()


def memory_of(pid: int) -> bytes:
    parts = []
    with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
        for start, end in re.findall(r"^(\w+)-(\w+) rw", Path(f"/proc/{pid}/maps").read_text(), flags=re.MULTILINE):
            with suppress(OSError):  # the region was unmapped meanwhile
                parts.append(os.pread(memory.fileno(), int(end, 16) - int(start, 16), int(start, 16)))
    return b"".join(parts)


@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
def test_the_console_after_up_holds_no_secret_value_in_memory(cluster: RealCluster) -> None:
    (cluster.directory / "compose.yaml").write_text(PROJECT)
    (cluster.directory / "password.txt").write_text(FIRST)
    ours, theirs = os.openpty()
    environment = {**cluster.environment, "API_TOKEN": TOKEN, "TERM": "xterm", "COLUMNS": "120", "LINES": "35"}
    streams = dict.fromkeys(("stdin", "stdout", "stderr"), theirs)
    with subprocess.Popen([*cluster.command, "up"], cwd=cluster.directory, env=environment, **streams) as console:
        try:
            screen = b""
            while b"\x1b[?1049h" not in screen or not holders(cluster, FIRST):  # the escape opens the alternate screen
                screen += os.read(ours, 65536)
            memory = memory_of(console.pid)
        finally:
            console.kill()
            os.close(ours)
            os.close(theirs)
    assert (b"password.txt" in memory, FIRST.encode() in memory + screen) == (True, False)
