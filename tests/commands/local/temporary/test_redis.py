"""A test's Redis process gets its own directory, or else its files are listed as shared."""

import json
from pathlib import Path

import attrs
import pytest

from swarmtui.commands.local.temporary.databases import reachable_databases
from swarmtui.commands.local.temporary.redis import spared_redis_files, with_own_redis_data
from swarmtui.project.cluster_file import ClusterFile
from tests.commands.local.temporary.projects import container, create, read


def listed(file: ClusterFile, project: Path) -> list[str]:
    return reachable_databases(file, project, spared_redis_files(file, project))


def isolated(file: ClusterFile, project: Path) -> list[str]:
    changed = with_own_redis_data(file, project, project / ".swarmtui")
    return [name for name in file.services if changed.services[name] != file.services[name]]


@pytest.mark.parametrize(
    "line",
    [
        "redis-server DIR",
        'exec valkey-server --port "${PORT:-6379}" --bind 127.0.0.1 ::1 --appendonly yes DIR',
        "/usr/local/bin/redis-server DIR",
        "redis-server --include stock.conf --port $PORT DIR",
        "redis-server --requirepass 'a/b; c' --replicaof cache.test 6379 --logfile '' DIR",
        "LANG=C redis-server $OPTIONS DIR # the cache",
        "redis-server --databases 2 DIR 2>&1 | cat",
        "redis-server DIR > log/redis.txt",
    ],
)
def test_a_shell_line_gets_an_empty_directory(tmp_path: Path, line: str) -> None:
    (tmp_path / "stock.conf").write_text('dir ./\nlogfile ""\n# aclfile users\nunixsocket /tmp/redis')
    create(tmp_path, "dump.rdb", "appendonlydir/appendonly.aof.manifest", "other.rdb")
    file = read(f"db: {line.replace(' DIR', '').replace('--include ', '')}", "Procfile")
    changed = with_own_redis_data(file, tmp_path, tmp_path / "my test")
    assert container(changed, "db").args[-1] == line.replace("DIR", f"--dir '{tmp_path}/my test/redis-db'")
    assert listed(file, tmp_path) == ["other.rdb"]


@pytest.mark.parametrize(
    "line",
    [
        "redis-server stock.conf --sentinel",
        "redis-server socket.conf",
        "redis-server missing.conf",
        "redis-server etc/redis",
        "redis-server --dir data",
        "redis-server --dbfilename dump.rdb",
        "redis-server --logfile log/redis",
        "redis-server $(cat options)",
        "redis-server --port 1 & redis-server --port 2",
        "cd . && redis-server",
        "redis-server-of-ours",
        "postgres -D pg",
    ],
)
def test_the_files_of_a_server_that_is_left_alone_are_listed(tmp_path: Path, line: str) -> None:
    (tmp_path / "socket.conf").write_text("port 0\nunixsocket tmp/redis")
    create(tmp_path, "dump.rdb", "stock.conf")
    file = read(f"db: {line}", "Procfile")
    assert (isolated(file, tmp_path), listed(file, tmp_path)) == ([], ["dump.rdb"])


@pytest.mark.parametrize("command", ["redis-server --port $PORT", ["sh", "-ec", "redis-server --port $PORT"]])
def test_a_port_template_is_not_mistaken_for_a_path(tmp_path: Path, command: object) -> None:
    file = read(f"services: {{db: {{command: {json.dumps(command)}, ports: ['0:auto']}}}}")
    words = " ".join(container(with_own_redis_data(file, tmp_path, tmp_path), "db").args)
    assert words.endswith(f"redis-server --port {{{{.Task.Port}}}} --dir {tmp_path}/redis-db")


def test_a_container_and_a_process_in_a_volume_are_left_alone(tmp_path: Path) -> None:
    text = """services:
      plain: {command: [redis-server, --save, ""]}
      elsewhere: {command: redis-server, working_dir: data}
      in-volume: {command: redis-server, working_dir: '{{.Volume "data"}}'}
      boxed: {command: redis-server, image: redis}
    """
    assert isolated(read(text), tmp_path) == ["plain", "elsewhere"]
    file = with_own_redis_data(read(text), tmp_path, tmp_path)
    assert container(file, "plain").args == ("redis-server", "--save", "", "--dir", f"{tmp_path}/redis-plain")


def test_a_file_that_another_server_may_use_stays_listed(tmp_path: Path) -> None:
    create(tmp_path, "dump.rdb")
    file = read("cache: redis-server\nqueue: redis-server --logfile log/queue", "Procfile")
    assert (isolated(file, tmp_path), listed(file, tmp_path)) == (["cache"], ["dump.rdb"])


@pytest.mark.parametrize(
    ("allowed", "expected"),
    [
        (".", ["plain", "seeded"]),
        ("other", ["plain", "seeded"]),
        ("dump.rdb", ["seeded"]),
        ("./appendonlydir/", ["seeded"]),
        ("./fixtures", ["plain"]),
        ("fixtures/seed.rdb", ["plain"]),
    ],
)
def test_a_server_keeps_the_data_that_allow_volumes_names(tmp_path: Path, allowed: str, expected: list[str]) -> None:
    (tmp_path / "seed.conf").write_text('dir ./fixtures\ndbfilename "seed.rdb"')
    file = read("plain: redis-server\nseeded: redis-server seed.conf", "Procfile")
    assert isolated(attrs.evolve(file, allow_volumes=(allowed,)), tmp_path) == expected
