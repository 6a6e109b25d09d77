"""Small projects with real frameworks and servers work after the first `up`. Missing programs skip their tests."""

import os
import shutil
import sys
from collections.abc import Iterator
from getpass import getuser
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.request import urlopen

import pytest

from tests.support.ports import free_port
from tests.system.cluster.projects.programs import need
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = pytest.mark.cluster

NODE = """
services:
  web:
    command: node server.js
    ports: ["{web}:{web}"]
    environment: {{PORT: "{web}"}}
    healthcheck: {{http: "/", interval: 1s}}
"""
SERVER_JS = """
const http = require("http")
http.createServer((request, answer) => answer.end("hello")).listen(process.env.PORT, "127.0.0.1")
"""

FLASK = """
services:
  redis:
    image: redis
    ports: ["{redis}:{redis}"]
    healthcheck: {{test: redis-cli -p {redis} ping, interval: 1s}}
    x-swarmtui: {{command: redis-server --port {redis} --save ""}}
  web:
    command: python -m flask run --port $PORT
    ports: ["{web}:{web}"]
    environment: {{REDIS: "{redis}"}}
    depends_on: {{redis: {{condition: service_healthy}}}}
    healthcheck: {{http: "/", interval: 1s}}
  worker:
    command: python worker.py
    environment: {{REDIS: "{redis}"}}
    depends_on: {{redis: {{condition: service_healthy}}}}
"""
APP_PY = """
import os, flask, redis
app, store = flask.Flask(__name__), redis.Redis(port=int(os.environ["REDIS"]))
@app.get("/")
def greet():
    store.rpush("asked", "hello")
    return store.blpop("answered", timeout=30)[1]
"""
WORKER_PY = """
import os, redis
store = redis.Redis(port=int(os.environ["REDIS"]))
while True:
    store.rpush("answered", store.blpop("asked")[1])
"""

FASTAPI = """
services:
  db:
    image: postgres
    ports: ["{db}:{db}"]
    user: "{user}"
    healthcheck: {{test: "pg_isready -h 127.0.0.1 -p {db}", interval: 1s, start_period: 60s}}
    x-swarmtui:
      command: ["sh", "-c", "{binaries}/initdb -D data -A trust >&2 && exec {binaries}/postgres -D data -p {db} -k ''"]
  web:
    command: python -m uvicorn main:app --port $PORT
    ports: ["{web}:{web}"]
    environment: {{DATABASE: "host=127.0.0.1 port={db} dbname=postgres user={user}"}}
    depends_on: {{db: {{condition: service_healthy}}}}
    healthcheck: {{http: "/", interval: 1s}}
"""
MAIN_PY = """
import os, fastapi, psycopg
from fastapi.responses import PlainTextResponse
app = fastapi.FastAPI()
@app.get("/", response_class=PlainTextResponse)
def greet():
    with psycopg.connect(os.environ["DATABASE"]) as database:
        return database.execute("SELECT 'hel' || 'lo'").fetchone()[0]
"""


def greeting(cluster: RealCluster, port: int, files: dict[str, str]) -> str:
    """Write the files, run `up`, and return the page that is served immediately afterwards."""
    for name, text in files.items():
        (cluster.directory / name).write_text(text)
    activated = (str(Path(sys.executable).parent), cluster.environment["PATH"])  # the frameworks are installed there
    cluster.environment["PATH"] = os.pathsep.join(activated)
    cluster.run("up", "-d")
    with urlopen(f"http://127.0.0.1:{port}/", timeout=30) as answer:
        text: str = answer.read().decode()
        return text


@pytest.mark.slow
def test_a_node_app_serves_after_the_first_up(cluster: RealCluster) -> None:
    need(("node",))
    web = free_port()
    assert greeting(cluster, web, {"compose.yaml": NODE.format(web=web), "server.js": SERVER_JS}) == "hello"


@pytest.mark.slow
def test_flask_with_redis_and_a_worker_serves_after_the_first_up(cluster: RealCluster) -> None:
    need(("redis-server", "redis-cli"), ("flask", "redis"))
    web, redis = free_port(), free_port()
    files = {"compose.yaml": FLASK.format(web=web, redis=redis), "app.py": APP_PY, "worker.py": WORKER_PY}
    assert greeting(cluster, web, files) == "hello"


@pytest.fixture
def open_cluster() -> Iterator[RealCluster]:
    """A cluster in a directory that other users may enter, like most projects."""
    with TemporaryDirectory(prefix="swarmtui-test-") as name:
        real = RealCluster(Path(name))
        real.directory.chmod(0o755)
        yield real
        ended(real)


@pytest.mark.slow
def test_fastapi_with_postgres_serves_after_the_first_up(open_cluster: RealCluster) -> None:
    """Postgres refuses to run as root."""
    need(("postgres", "pg_isready"), ("fastapi", "uvicorn", "psycopg"))
    web, db = free_port(), free_port()
    postgres = shutil.which("postgres")
    assert postgres is not None
    user = "postgres" if os.geteuid() == 0 else getuser()
    (open_cluster.directory / "data").mkdir(0o700)
    shutil.chown(open_cluster.directory / "data", user)
    compose = FASTAPI.format(web=web, db=db, user=user, binaries=Path(postgres).resolve().parent)
    assert greeting(open_cluster, web, {"compose.yaml": compose, "main.py": MAIN_PY}) == "hello"
