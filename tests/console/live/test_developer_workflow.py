"""A developer's whole workflow in the console, on real processes at 120x35."""

import pytest

from tests.console.support.real_terminal import on_terminal
from tests.support.ports import free_port
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.release]

APP = """
import http.server, os
from tests.support.web_server import WebServer
print("database at", {"v1": "db1"}[os.environ["V"]], flush=True)
WebServer(("127.0.0.1", int(os.environ["PORT"])), http.server.BaseHTTPRequestHandler).serve_forever()
"""
FILE = """
[cluster]
name = "shop"
managers = 1
[services.web]
command = ["python", "app.py"]
environment.V = "{version}"
ports = ["{port}:auto"]
deploy.replicas = 2
[services.worker]
command = ["sh", "-c", "while :; do echo job done; sleep 1; done"]
"""


def test_a_bad_deploy_is_diagnosed_and_rolled_back_without_leaving_the_console(tmp_path):
    cluster, port = RealCluster(tmp_path), free_port()
    file = cluster.directory / "cluster.toml"
    file.write_text(FILE.format(version="v1", port=port))
    (cluster.directory / "app.py").write_text(APP)
    (tmp_path / "own/swarmtui").mkdir(parents=True)
    (tmp_path / "own/swarmtui/keys.toml").write_text('x = { shell = "echo at=$ADDRESS" }')
    browser = f"sh -c 'echo %s > {tmp_path}/opened'"
    try:
        with on_terminal(
            cluster, "up", 120, 35, SHELL="/bin/sh", BROWSER=browser, XDG_CONFIG_HOME=str(tmp_path / "own")
        ) as terminal:
            terminal.type("", "2 running", " MB", "job done", f":{port}")
            terminal.type("j", "Output: web")
            file.write_text(FILE.format(version="v2", port=port))
            terminal.type("U", "▌ web: update paused", "· KeyError: 'v2'")
            terminal.type("B", "web rolled back", "HEALTHY")
            terminal.type("N3\r", "web scaled to 3", "×3")
            terminal.type("o", "in the browser")
            assert (tmp_path / "opened").read_text() == f"http://127.0.0.1:{port}/\n"
            terminal.type("E", "exit returns to the console")
            terminal.type("echo version=$V\r", "version=v1")
            terminal.type("kill -9 $$\r", "enter returns")  # a killed shell does not restore the terminal
            terminal.type("\r", "HEALTHY")
            terminal.type("x", f"at=127.0.0.1:{port}", "enter returns")
            terminal.type("\r", "HEALTHY")
            terminal.type("3:kv put a 91\r", "written as version", "━ Tasks")
            terminal.type("0:kv get a\r", "a is 91", "▸ n1")
            terminal.type(":theme none && kv delete a; kv get a\r", "Results", "unknown theme", "a is 91")
            terminal.type(":logs worker\r", "━ Output: worker")
            terminal.type("q", "shop keeps running")
    finally:
        ended(cluster)
