"""A test's Redis process gets its own directory, unless that could change what one of its paths means."""

from pathlib import Path

import attrs
import pytest

from swarmtui.commands.temporary.databases import shared_database_warnings, with_own_redis_data
from tests.commands.temporary.test_isolation import container, read


@pytest.mark.parametrize(
    ("line", "is_moved"),
    [
        ("redis-server", True),
        ('exec valkey-server --port "${PORT:-6379}" --bind 127.0.0.1 --appendonly yes', True),
        ("/usr/local/bin/redis-server", True),
        ("redis-server stock.conf --port $PORT", True),
        ("redis-server stock.conf --sentinel", False),
        ("redis-server socket.conf", False),
        ("redis-server missing.conf", False),
        ("redis-server --dir data", False),
        ("redis-server --logfile log/redis", False),
        ("redis-server | cat", False),
        ("postgres -D pg", False),
    ],
)
def test_data_is_either_moved_or_warned_of(tmp_path: Path, line: str, is_moved: bool) -> None:
    (tmp_path / "stock.conf").write_text('dir ./\nlogfile ""\n# aclfile users\nunixsocket /tmp/redis')
    (tmp_path / "socket.conf").write_text("port 0\nunixsocket tmp/redis")
    file = read(f"db: {line}", "Procfile")
    assert shared_database_warnings(file, tmp_path) == []
    (tmp_path / "dump.rdb").touch()
    moved = container(with_own_redis_data(file, tmp_path, tmp_path / "my test"), "db").args[-1]
    included = line.replace("stock.conf", "--include stock.conf")
    assert moved == (f"{included} --dir '{tmp_path}/my test/redis-db'" if is_moved else line)
    assert bool(shared_database_warnings(file, tmp_path)) != is_moved
    assert all("allow_volumes=['dump.rdb']" in text for text in shared_database_warnings(file, tmp_path))
    for allowed in (".", "dump.rdb"):
        assert shared_database_warnings(attrs.evolve(file, allow_volumes=(allowed,)), tmp_path) == []


def test_only_a_process_in_the_projects_directory_is_moved(tmp_path: Path) -> None:
    text = """services:
      plain: {command: [redis-server, --save, ""]}
      elsewhere: {command: redis-server, working_dir: data}
      boxed: {command: redis-server, image: redis}
    """
    file = with_own_redis_data(read(text), tmp_path, tmp_path)
    assert [name for name in file.services if "--dir" in " ".join(container(file, name).args)] == ["plain"]
    assert container(file, "plain").args == ("redis-server", "--save", "", "--dir", f"{tmp_path}/redis-plain")
