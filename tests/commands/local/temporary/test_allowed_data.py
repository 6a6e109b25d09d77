"""An allowed database is reported only if a variable or a Redis points to it."""

from pathlib import Path

import attrs
import pytest

from swarmtui.commands.local.temporary.allowed_data import describe_used_databases
from tests.commands.local.temporary.projects import create, read


def users(services: str, project: Path, allowed: str, **inherited: str) -> list[str]:
    """Return what points to each allowed database of a project with these services."""
    create(project, "db.sqlite3", "pg/PG_VERSION", "dump.rdb", "data/dump.rdb")
    file = attrs.evolve(read(f"services: {{{services}}}"), allow_volumes=(allowed,))
    return [line.partition(" through ")[2] for line in describe_used_databases(file, project, inherited)]


@pytest.mark.parametrize(
    ("value", "allowed", "is_used"),
    [
        ("db.sqlite3", "db.sqlite3", True),
        ("{project}/db.sqlite3", ".", True),
        ("sqlite+aiosqlite:///db.sqlite3", ".", True),
        ("sqlite:///{project}/db.sqlite3", ".", True),
        ("file:./db.sqlite3?mode=rwc", ".", True),
        ("pg/", "pg", True),
        ("data", "data", True),
        ("db.sqlite3", "pg", False),  # this one is on the list of what a test would share
        ("other/db.sqlite3", ".", False),
        ("{project}", ".", False),
        ("postgres://localhost/pg", ".", False),
        pytest.param("x" * 5000, ".", False, id="too long for a path"),
    ],
)
def test_a_variable_points_to_a_database(tmp_path: Path, value: str, allowed: str, is_used: bool) -> None:
    services = "api: {command: serve, environment: {DB: elsewhere}}, worker: {command: work}"
    found = users(services, tmp_path, allowed, DB=value.format(project=tmp_path), OLDPWD=str(tmp_path / "pg"))
    assert found == (["DB of worker"] if is_used else [])


@pytest.mark.parametrize(
    ("options", "allowed", "is_used"), [("", "dump.rdb", True), ("--dir data", ".", True), ("", ".", False)]
)
def test_a_redis_uses_its_data_unless_it_is_moved(tmp_path: Path, options: str, allowed: str, is_used: bool) -> None:
    found = users(f"cache: {{command: redis-server {options}}}", tmp_path, allowed)
    assert found == (["the Redis of cache"] if is_used else [])


@pytest.mark.parametrize(("mounts", "is_used"), [("'.:/app'", True), ("'.:/app', /app/pg", False)])
def test_a_containers_variable_is_followed_through_its_mounts(tmp_path: Path, mounts: str, is_used: bool) -> None:
    services = f"db: {{image: x, volumes: [{mounts}], environment: {{PGDATA: /app/pg}}}}"
    assert users(services, tmp_path, "pg") == (["PGDATA of db"] if is_used else [])
