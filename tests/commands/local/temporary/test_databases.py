"""The databases that a test's tasks can write to are found by their paths."""

from pathlib import Path

import attrs
import pytest

from swarmtui.commands.local.temporary.databases import reachable_databases
from tests.commands.local.temporary.projects import create, read


@pytest.mark.parametrize(
    ("allowed", "expected"),
    [
        ((), ["api/instance/db.sqlite3", "db.sqlite3", "tmp/pg"]),
        (("db.sqlite3",), ["api/instance/db.sqlite3", "tmp/pg"]),
        (("./api/", "tmp/pg"), ["db.sqlite3"]),
        ((".",), []),
    ],
)
def test_each_database_is_listed_once_unless_it_is_allowed(
    tmp_path: Path, allowed: tuple[str, ...], expected: list[str]
) -> None:
    create(tmp_path, "db.sqlite3", "api/instance/db.sqlite3", "tmp/pg/PG_VERSION", "tmp/pg/base/1/PG_VERSION")
    create(tmp_path, ".swarmtui/volumes/pg/PG_VERSION", "node_modules/x/x.db", "env/pyvenv.cfg", "env/lib/x.db")
    create(tmp_path, ".mypy_cache/CACHEDIR.TAG", ".mypy_cache/3.11/cache.db", "shop.db/schema.sql")
    (tmp_path / "loop").symlink_to(tmp_path)
    file = attrs.evolve(read("web: serve", "Procfile"), allow_volumes=allowed)
    assert reachable_databases(file, tmp_path, ()) == expected


def test_a_process_also_reaches_its_working_directory(tmp_path: Path) -> None:
    create(tmp_path, "app/db.sqlite3", "other/db.sqlite3", "tests/seed.db")
    file = read("services: {web: {command: serve, working_dir: ../app}}")
    assert reachable_databases(file, tmp_path / "tests", ()) == [str(tmp_path / "app/db.sqlite3"), "seed.db"]


def test_a_container_reaches_only_what_it_mounts_for_writing(tmp_path: Path) -> None:
    create(tmp_path, "pg/PG_VERSION", "app.db", "seeds/seed.db", "unmounted.db")
    file = read("services: {db: {image: x, volumes: ['./pg:/data', './app.db:/app.db', './seeds:/seeds:ro']}}")
    assert reachable_databases(file, tmp_path, ()) == ["app.db", "pg"]


@pytest.mark.parametrize(
    ("content", "expected"), [(b"SQLite format 3\0pages", ["app.db"]), (b"", ["app.db"]), (b"\xd0\xcf\x11\xe0", [])]
)
def test_a_db_file_counts_only_if_it_may_be_sqlites(tmp_path: Path, content: bytes, expected: list[str]) -> None:
    (tmp_path / "app.db").write_bytes(content)
    assert reachable_databases(read("services: {web: {command: serve}}"), tmp_path, ()) == expected
