"""Follows the tutorial on real clusters: writes its files, runs its commands and checks each `# prints:` comment."""

from __future__ import annotations

import re
import shlex
from urllib.request import ProxyHandler, build_opener

import pytest

from tests.cluster.conftest import PATIENCE_S, ROOT, RealCluster
from tests.support.ports import free_port

pytestmark = [pytest.mark.cluster, pytest.mark.slow]
DEMO_PORT = ":8080"


def run(cluster: RealCluster, line: str) -> str:
    program, *arguments = shlex.split(line, comments=True)
    if program == "curl":
        (url,) = arguments
        if url.endswith(DEMO_PORT):  # the demo picks another port if this one is in use
            port = re.search(r"(:\d+)->", cluster.run("service", "ls").stdout)[1]
            url = url.replace(DEMO_PORT, port)
        with build_opener(ProxyHandler({})).open(url, timeout=PATIENCE_S) as response:
            return response.read().decode()
    assert program == "swarmtui"
    if arguments == ["up"]:
        arguments.append("-d")  # the console needs a terminal and has its own tests
    return cluster.run(*arguments).stdout


@pytest.mark.timeout(240)
def test_the_tutorials_commands_print_what_it_says(cluster: RealCluster) -> None:
    text = (ROOT / "docs/getting-started/tutorial.md").read_text().replace("8000", str(free_port()))
    checked = 0
    try:
        for language, block in re.findall(r"```(\w+)\n(.*?)```", text, re.DOTALL):
            lines = block.splitlines()
            if language != "sh":
                (cluster.directory / lines[0].removeprefix("# ")).write_text(block)
                continue
            for line in lines:
                output = run(cluster, line)
                if expected := line.partition("# prints: ")[2]:
                    assert output.startswith(expected.removesuffix("…")), line
                    checked += 1
    finally:
        cluster.run("down", "--cluster", "demo", expect=None)  # the fixture stops only the project's cluster
    assert checked == text.count("# prints: ") > 0
