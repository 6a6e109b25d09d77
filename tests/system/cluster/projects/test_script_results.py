"""What a script or a coding agent reads while it breaks and repairs a server."""

import os
import signal

import pytest

from swarmtui.platforms import IS_LINUX
from tests.support.ports import free_port
from tests.support.shell import PYTHON
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

RELOADER = f"{PYTHON} -m tests.support.web_server $PORT >/dev/null & echo $! > server.pid; exec sleep 1000"


def test_the_results_need_no_parsing_of_english(cluster):
    port = free_port()
    (cluster.directory / "compose.yaml").write_text(
        f"services: {{web: {{command: sh app.sh, ports: ['{port}:auto']}}}}"
    )
    (cluster.directory / "dev.yaml").write_text("services: {web: {labels: {mode: dev}}}")
    (cluster.directory / "app.sh").write_text("echo SyntaxError; exit 1")
    last = cluster.run("up", "-d", "--format=json", expect=1).json[-1]
    assert (last["Healthy"], last["Headline"]) == (False, "web FAILED")
    assert not cluster.run("logs", "web").stderr

    (cluster.directory / "app.sh").write_text(RELOADER)
    last = cluster.run("up", "-d", "-f", "compose.yaml", "-f", "dev.yaml", "--format=json").json[-1]
    assert (last["State"], last["Healthy"], last["Problems"], last["RunningTasks"]) == ("up", True, [], 1)
    logs = cluster.run("logs", "--tail=1", "web")
    assert "SyntaxError" in logs.stdout
    assert logs.stderr == "web.1@n1: a new task started here\n"
    assert not cluster.run("service", "logs", "web").stderr

    assert "not reading dev.yaml" in cluster.run("up", "-d").stderr
    assert "dev.yaml" not in cluster.run("up", "-d").stderr
    (task,) = cluster.run("ps", "--format=json").json
    assert task["PublishedPorts"] == [port]
    assert f"127.0.0.1:{port}->{task['Ports'].partition(':')[2]}" in cluster.run("ps").stdout

    if IS_LINUX:
        os.kill(int((cluster.directory / "server.pid").read_text()), signal.SIGKILL)
        wait_for(lambda: cluster.run("status", "--format={{.headline}}").stdout == "web NOT ANSWERING\n", "the verdict")
    assert cluster.run("down", "--format=json").json[-1]["State"] == "down"
    assert cluster.run("down", "--volumes", "--format=json").json[-1]["State"] == "deleted"
