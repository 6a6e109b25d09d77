"""Follows the tutorial on real clusters: writes its files, runs its commands and checks the output that it shows."""

import re
import shlex
from urllib.request import ProxyHandler, build_opener

import pytest

from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import PATIENCE_S, ROOT, RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]
DEMO_PORT = ":8080"
VARYING = re.compile(r"^[a-z0-9]{12}(?= )|(?<=:)[0-9a-f]{7}\b|\d+")  # IDs, digests and numbers
REFUSED_RIVAL = re.compile(r"; n\d refused .*")  # `explain` adds this to a vote if another manager has asked too
LATE_VOTE = re.compile(r"n\d +its vote was late: .*")  # that manager may instead refuse, or be a candidate itself
LISTING = re.compile(r"swarmtui (status|service ls|service ps|ps|logs|events|explain)\b")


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
    done = cluster.run(*arguments)
    return f"{done.stdout}\n{done.stderr}"


def normalized(text: str) -> list[str]:
    return [" ".join(VARYING.sub("0", line).split()) for line in text.splitlines()]


def missing_lines(shown: str, output: str) -> list[str]:
    """Return the lines of the tutorial that the output lacks. `…` matches any text."""
    printed = normalized(REFUSED_RIVAL.sub("", output))
    patterns = {line: re.escape(line).replace("…", ".*") for line in normalized(LATE_VOTE.sub("…", shown))}
    return [line for line, pattern in patterns.items() if not any(re.fullmatch(pattern, one) for one in printed)]


def check(cluster: RealCluster, command: str, shown: str) -> None:
    if LISTING.match(command):  # a reader types more slowly than the cluster changes
        wait_for(lambda: not missing_lines(shown, run(cluster, command)), f"{command} to print {shown}")
    else:
        output = run(cluster, command)
        assert not missing_lines(shown, output), output


def test_the_tutorials_commands_print_what_it_says(cluster: RealCluster) -> None:
    text = (ROOT / "docs/getting-started/tutorial.md").read_text().replace("8000", str(free_port()))
    checked = 0
    try:
        for language, block in re.findall(r"```(\w+)\n(.*?)```", text, re.DOTALL):
            if language != "console":
                (cluster.directory / block.splitlines()[0].removeprefix("# ")).write_text(block)
                continue
            for command, shown in re.findall(r"\$ (.*)\n([^$]*)", block):
                check(cluster, command, shown)
                checked += 1
    finally:
        cluster.run("down", "--cluster", "demo", expect=None)  # the fixture stops only the project's cluster
    assert checked == text.count("\n$ ") > 0
