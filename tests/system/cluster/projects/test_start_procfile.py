"""`swarmtui.start` with a Procfile, which declares neither volumes nor health checks."""

import shutil
import socket
import subprocess
from pathlib import Path

import pytest

import swarmtui
from swarmtui.client import BlockingCluster
from swarmtui.pytest_plugin.reset import Resetter

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


@pytest.fixture(autouse=True)
def _in_project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.skipif(not shutil.which("redis-server"), reason="not installed: redis-server")
@pytest.mark.parametrize("options", ["--maxmemory 9m", "redis.conf"])
def test_redis_keeps_its_own_data_and_leaves_the_development_data(recwarn, options: str) -> None:
    Path("Procfile").write_text(f"redis: redis-server {options} --bind 127.0.0.1 --port $PORT")
    Path("redis.conf").write_text("maxmemory 9m\ndir ./\n")
    Path("dump.rdb").write_text("precious")
    with swarmtui.start() as cluster:
        client = ["redis-cli", "-p", cluster.services.address("redis").split(":")[1]]
        subprocess.run(client, input=b"flushall\nset color blue\nsave\n", check=True)
        cluster.services.stop("redis")
        cluster.services.start("redis")
        cluster.services.wait_healthy()
        assert subprocess.check_output([*client, "get", "color"]) == b"blue\n"
        assert b"9000000" in subprocess.check_output([*client, "config", "get", "maxmemory"])
    assert Path("dump.rdb").read_text() == "precious"
    assert not [warning for warning in recwarn if warning.category is UserWarning]


@pytest.mark.skipif(not shutil.which("redis-server"), reason="not installed: redis-server")
def test_redis_with_the_tasks_port_loads_only_the_data_that_is_allowed() -> None:
    Path("compose.yaml").write_text("""
    x-redis: &redis
      command: redis-server --bind 127.0.0.1 --port $PORT
      ports: ["0:auto"]
      healthcheck: {tcp: true}
    services:
      seeded: {<<: *redis, working_dir: fixtures}
      own: {<<: *redis, user: nobody, working_dir: /usr/sbin}
    """)
    Path("fixtures").mkdir()

    def send(cluster: BlockingCluster, service: str, lines: bytes) -> bytes:
        port = cluster.services.address(service).split(":")[1]
        return subprocess.check_output(["redis-cli", "-p", port], input=lines)

    with swarmtui.start(services=["seeded"], allow_volumes=["fixtures"], strict=True) as cluster:
        send(cluster, "seeded", b"set color blue\nsave\n")
    saved = Path("fixtures/dump.rdb").read_bytes()
    assert b"blue" in saved
    with swarmtui.start(allow_volumes=["."]) as cluster:
        for service in ("seeded", "own"):
            assert send(cluster, service, b"dbsize\nflushall\nsave\n") == b"0\nOK\nOK\n"
    assert Path("fixtures/dump.rdb").read_bytes() == saved


def test_start_warns_of_a_database_and_both_start_and_reset_wait_until_web_listens(recwarn) -> None:
    Path("Procfile").write_text("web: sh serve")
    Path("serve").write_text("sleep 3; exec python -m tests.support.web_server $PORT")
    Path("db.sqlite3").touch()
    with swarmtui.start(strict=False) as cluster:
        socket.create_connection(tuple(cluster.services.address("web").split(":"))).close()
        resetter = Resetter(cluster)
        cluster.host.power("web", "kill")
        assert resetter.reset()
        socket.create_connection(tuple(cluster.services.address("web").split(":"))).close()
    assert any("a test can change db.sqlite3" in str(warning.message) for warning in recwarn)
