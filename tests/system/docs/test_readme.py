"""The README's Compose file starts, and `up -d` ends as the README shows."""

import re
from pathlib import Path
from urllib.request import urlopen

import pytest

from tests.support.ports import free_port
from tests.support.real_engine.container_engine import IMAGE, OwnEngine
from tests.support.waiting import PATIENCE_S
from tests.system.cluster.projects.programs import need
from tests.system.cluster.real_cluster import ROOT, RealCluster, ended

EXAMPLE = re.compile(r"\$ cat compose\.yaml\n(.*?)\$ swarmtui up -d\n(.*?)```", re.DOTALL)
APP = """
import os, urllib.request, flask
app = flask.Flask(__name__)
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
app.get("/")(lambda: opener.open(os.environ["REDIS_URL"].replace("redis:", "http:"), timeout=20).read())
"""
# No registry can be reached, so a web server stands in for Redis.
REDIS = 'CMD ["sh", "-c", "echo cached > /tmp/index.html; httpd -p 6379 -h /tmp; trap exit TERM; sleep 300 & wait"]'


@pytest.mark.slow
@pytest.mark.cluster
def test_the_compose_file_starts_with_the_output_that_is_shown(tmp_path: Path, engine: OwnEngine) -> None:
    need(("flask",))
    ((file, shown),) = EXAMPLE.findall((ROOT / "README.md").read_text())
    container = engine.docker("create", IMAGE, "true").stdout.decode().strip()
    engine.docker("commit", "--change", REDIS, container, "redis")
    engine.docker("rm", container)
    port = str(free_port())
    directory = tmp_path / "shop"
    directory.mkdir()
    (directory / "compose.yaml").write_text(file.replace("8000", port))
    (directory / "app.py").write_text(APP)
    real = RealCluster(directory)
    real.environment["DOCKER_HOST"] = engine.address
    try:
        done = real.run("up", "-d")
        with urlopen(f"http://127.0.0.1:{port}/", timeout=PATIENCE_S) as answer:
            assert answer.read() == b"cached\n"
    finally:
        ended(real)
    _, result, *addresses = shown.replace("8000", port).splitlines()
    assert result in done.stdout.splitlines()
    assert done.stderr.splitlines()[-len(addresses) :] == addresses
