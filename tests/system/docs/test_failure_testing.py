"""The examples of "Test your application against failures" and of the README pass, with the real servers.

Each fails once its application has lost its timeout or retry.
"""

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.request import urlopen

import pytest

from tests.system.cluster.projects.programs import need
from tests.system.cluster.real_cluster import RealCluster

ROOT = Path(__file__).parents[3]
GUIDE = ROOT / "docs/guides/failure-testing.md"
SENTINEL_PROJECT = ROOT / "docs/examples/redis-sentinel"
FILE = re.compile(r"^```\w*\n# ([\w.]+)\n(.*?)^```", re.MULTILINE | re.DOTALL)
WEB_APP = "A web app loses its Redis"
DATABASE = "Your code loses its database"
ETCD = "etcd elects a new leader"
SENTINEL = "Redis Sentinel loses an acknowledged write"
OWN_LEADER = "Your code loses swarmtui's leader"
NEEDS = {
    DATABASE: (("postgres", "initdb", "pg_isready"), ("psycopg", "psycopg_pool")),
    WEB_APP: (("redis-server",), ("flask", "redis")),
    ETCD: (("etcd", "etcdctl"), ()),
    SENTINEL: (("redis-server",), ("redis",)),
}
# What the application has, what the guide tells the reader to write instead, and the errors of the tests that then fail
WEAKENED = {
    DATABASE: ("ATTEMPTS = 3", "ATTEMPTS = 1", ["psycopg.OperationalError"] * 2),
    WEB_APP: ("socket_timeout=1", "socket_timeout=None", ["TimeoutError"] * 2),
    ETCD: ("ATTEMPTS = 30", "ATTEMPTS = 1", ["assert False"]),
    SENTINEL: ("timeout=500", "timeout=0", ["redis.exceptions.TimeoutError"]),
}


def projects(page: Path) -> dict[str, dict[str, str]]:
    """Return each section's files, which are the code blocks that begin with a file name."""
    sections = re.split(r"^## ", page.read_text(), flags=re.MULTILINE)
    return {text.partition("\n")[0]: files for text in sections if (files := dict(FILE.findall(text)))}


def examples() -> dict[str, dict[str, str]]:
    """Return the files of the projects that the guide prints, and of the one that it links to."""
    files = {path.name: path.read_text() for path in SENTINEL_PROJECT.iterdir() if path.is_file()}
    return projects(GUIDE) | {SENTINEL: files}


def test_every_example_of_the_guide_is_run() -> None:
    assert examples().keys() == NEEDS.keys() == WEAKENED.keys()
    for title, (original, weakened, _) in WEAKENED.items():
        assert examples()[title]["app.py"].count(original) == 1
        assert f"Set `{weakened}`" in GUIDE.read_text()
    assert sum(map(len, projects(GUIDE).values())) + 1 == GUIDE.read_text().count("```") / 2  # and the leader's test


def leader_test() -> str:
    """Return the guide's test that kills swarmtui's own leader. It fits any project."""
    section = GUIDE.read_text().partition(f"## {OWN_LEADER}\n")[2]
    return "import pytest\n" + re.findall(r"```python\n(.*?)```", section, re.DOTALL)[0]


def run_example(title: str, directory: Path, original: str = "", replacement: str = "") -> tuple[int, str]:
    need(*NEEDS[title])
    files = examples()[title]
    files["app.py"] = files["app.py"].replace(original, replacement)
    # Debian starts a Redis when its package is installed.
    files["pytest.ini"] = "[pytest]\nswarmtui_accept_ports = 6379"
    if title == WEB_APP:  # the README's test is for the same project
        (files["test_readme.py"],) = re.findall(r"```python\n(.*?)```", (ROOT / "README.md").read_text(), re.DOTALL)
    return run_project(files, directory)


def run_project(files: dict[str, str], directory: Path) -> tuple[int, str]:
    for name, text in files.items():
        (directory / name).write_text(text)
    path = os.pathsep.join((str(Path(sys.executable).parent), os.environ["PATH"]))  # as in an activated environment
    environment = {**os.environ, "PATH": path, "PYTHONPATH": str(ROOT), "COLUMNS": "300"}
    command = [sys.executable, "-m", "pytest", "-q", "--tb=short"]
    done = subprocess.run(
        command, cwd=directory, env=environment, capture_output=True, text=True, timeout=110, check=False
    )
    return done.returncode, done.stdout + done.stderr


@pytest.mark.slow
@pytest.mark.cluster
@pytest.mark.parametrize("title", NEEDS)
def test_the_example_passes(title: str, tmp_path: Path) -> None:
    code, output = run_example(title, tmp_path)
    assert code == 0, output


@pytest.mark.slow
@pytest.mark.cluster
def test_the_example_that_kills_the_leader_passes(tmp_path: Path) -> None:
    code, output = run_project({"Procfile": "worker: sleep 600\n", "test_leader.py": leader_test()}, tmp_path)
    assert code == 0, output


@pytest.mark.release
@pytest.mark.cluster
@pytest.mark.parametrize("title", NEEDS)
def test_the_example_fails_without_its_timeout_or_retry(title: str, tmp_path: Path) -> None:
    original, weakened, errors = WEAKENED[title]
    code, output = run_example(title, tmp_path, original, weakened)
    failures = re.findall(r"^(?:FAILED|ERROR) \S+ - (.*)", output, re.MULTILINE)
    assert (code, len(failures)) == (1, len(errors)), output
    assert all(error in failure for error, failure in zip(errors, failures, strict=True)), output


DJANGO_SETTINGS = """
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "shop", "USER": "postgres", "PORT": 1}}
"""
RECIPE_TESTS = """
import asyncio, pytest
from django.contrib.auth.models import User
from django.db import OperationalError, connection
from django.test import TestCase

class Users(TestCase):
    def test_class(self):
        User.objects.create(username="ann")

def test_function(db):
    assert User.objects.count() == 0

def test_fault(cluster, transactional_db):
    User.objects.create(username="ann")
    cluster.host.link("@outside", "db", reset=True)
    with pytest.raises(OperationalError):
        User.objects.count()
    connection.close()
    assert User.objects.count() == 1

@pytest.mark.anyio
async def test_anyio():
    await asyncio.sleep(0)
"""


@pytest.mark.slow
@pytest.mark.cluster
def test_the_recipes_for_pytest_django_and_anyio_pass(tmp_path: Path) -> None:
    need(NEEDS[DATABASE][0], ("psycopg", "django", "pytest_django", "anyio"))
    recipes = projects(ROOT / "docs/reference/testing.md")
    files = {
        "compose.yaml": projects(GUIDE)[DATABASE]["compose.yaml"],
        "conftest.py": recipes["pytest-django"]["conftest.py"] + recipes["anyio"]["conftest.py"],
        "pytest.ini": "[pytest]\nDJANGO_SETTINGS_MODULE = settings",
        "settings.py": DJANGO_SETTINGS,
        "test_recipes.py": RECIPE_TESTS,
    }
    code, output = run_project(files, tmp_path)
    assert code == 0, output
    assert "4 passed" in output


PROCFILE_APP = """
import http.server, os, socketserver, sqlite3, psycopg

class Count(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        counts = []
        for database in (psycopg.connect(os.environ["DATABASE_URL"]), sqlite3.connect(os.environ["SQLITE_PATH"])):
            database.execute("CREATE TABLE IF NOT EXISTS visits (id int)")
            database.execute("INSERT INTO visits VALUES (1)")
            counts += database.execute("SELECT count(*) FROM visits").fetchone()
            database.commit()
            database.close()
        self.send_response(200)
        self.end_headers()
        self.wfile.write(str(counts).encode())

socketserver.TCPServer.allow_reuse_address = True
socketserver.TCPServer(("127.0.0.1", int(os.environ["PORT"])), Count).serve_forever()
"""
PROCFILE_TESTS = """
from urllib.request import urlopen

def test_both_databases_are_empty(swarmtui_cluster):
    assert urlopen(f"http://{swarmtui_cluster.services.address('web')}").read() == b"[1, 1]"
    assert urlopen(f"http://{swarmtui_cluster.services.address('later')}").read() == b"[2, 2]"
"""
DEVELOPMENT = """
services:
  db: {user: postgres, healthcheck: {test: pg_isready -h 127.0.0.1 -p $$PORT -U postgres, start_period: 60s}}
  web: {healthcheck: {test: [CMD, python, -c, "import socket; socket.create_connection(('127.0.0.1', 5500))"]}}
"""


@pytest.mark.slow
@pytest.mark.cluster
def test_the_recipe_for_a_procfile_leaves_the_running_development_databases_alone() -> None:
    need(NEEDS[DATABASE][0], ("psycopg",))
    files = projects(ROOT / "docs/reference/testing.md")["A Procfile with PostgreSQL and SQLite"]
    files |= {"app.py": PROCFILE_APP, "test_it.py": PROCFILE_TESTS, "development.yaml": DEVELOPMENT}
    with tempfile.TemporaryDirectory() as path:  # the user postgres cannot enter pytest's directories
        directory = Path(path)
        directory.chmod(0o777)
        for name, text in files.items():
            (directory / name).write_text(text)
        cluster = RealCluster(directory)
        try:
            cluster.run("up", "-d", "-f", "Procfile", "-f", "development.yaml")
            assert urlopen("http://127.0.0.1:5500").read() == b"[1, 1]"
            code, output = run_project({"Procfile": files["Procfile"] + "later: python app.py $PORT\n"}, directory)
            assert (code, "warning" in output) == (0, False), output
            assert urlopen("http://127.0.0.1:5500").read() == b"[2, 2]"
        finally:
            cluster.run("down")
