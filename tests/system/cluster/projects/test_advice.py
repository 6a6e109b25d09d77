"""The commands that error messages suggest work when they are run verbatim.

Each test puts a real cluster into a bad state, runs the suggestion in a shell, and checks that `up` succeeds.
`tests/cli/test_advice.py` checks that every suggestion in the source can be parsed.
"""

import os
import re
import shutil
import socket
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.support.shell import PYTHON
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = pytest.mark.cluster

FORCE_NEW_CLUSTER = "swarmtui swarm init --force-new-cluster"


class Adviser:
    """A cluster of three managers and a worker, and a shell that runs the suggested commands."""

    def __init__(self, cluster: RealCluster) -> None:
        self.cluster = cluster
        cluster.up(managers=3, workers=1)
        self.nodes = cluster.data / "nodes"
        program = cluster.directory / "bin" / "swarmtui"
        program.parent.mkdir()
        program.write_text(f'#!/bin/sh\nexec {PYTHON} -m swarmtui "$@"\n')
        program.chmod(0o700)
        self.environment = {**cluster.environment, "PATH": f"{program.parent}{os.pathsep}{os.environ['PATH']}"}

    def output_of(self, *words: str) -> str:
        """Run a command and return all its output, whatever its exit code."""
        run = self.cluster.run(*words, expect=None)
        return run.stdout + run.stderr

    def follow(self, said: str, proposal: str) -> None:
        """Find the pattern `proposal` in the output `said`, run the match in a shell, and assert that it succeeds."""
        found = re.search(proposal, said)
        assert found is not None, f"{proposal!r} is not proposed in: {said}"
        done = subprocess.run(
            ["sh", "-c", found[0]],
            cwd=self.cluster.directory,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=90,
            check=False,
        )
        assert done.returncode == 0, (found[0], done.stdout, done.stderr)

    def assert_up_succeeds(self, managers: int = 3) -> None:
        self.cluster.run("up", "-d")
        quorum = self.cluster.status()["quorum"]
        assert (quorum["voters"], quorum["held"]) == (managers, True)

    def lose(self, *names: str) -> None:
        self.cluster.run("kill", *names)
        for name in names:
            shutil.rmtree(self.nodes / name)


@pytest.fixture
def adviser(cluster: RealCluster) -> Adviser:
    return Adviser(cluster)


@pytest.mark.release
@pytest.mark.slow
def test_the_advice_for_a_lost_manager_and_a_lost_majority_works(adviser: Adviser) -> None:
    adviser.lose("n2")
    adviser.follow(
        adviser.output_of("start", "n2"), r"swarmtui node rm --force n2 && swarmtui swarm join .*--name n2.*"
    )
    adviser.assert_up_succeeds()
    adviser.lose("n2", "n3")
    commands = (
        "status",
        "kv put a b",
        "start n2 n3",
        "heal",
        "node rm --force n2",
        "swarm join --role manager",
        "up -d",
    )
    for words in commands:
        assert FORCE_NEW_CLUSTER in (said := adviser.output_of(*words.split())), (words, said)
    begun = adviser.output_of("swarm", "init", "--force-new-cluster", "--yes")
    for name in ("n2", "n3"):  # the advice matches that of `status`
        recipe = adviser.output_of("status").partition(f"NOTE: {name}: ")[2]
        assert recipe.partition("leaders: ")[2].partition("\n")[0] in begun
    adviser.follow(begun, r"swarmtui node rm --force n2 && .*")
    adviser.assert_up_succeeds()


@pytest.mark.slow
def test_the_advice_for_managers_replaced_by_older_copies_works(adviser: Adviser) -> None:
    """Restores an old copy of one manager's directory, and then of a majority."""
    cluster = adviser.cluster

    def put_back(*names: str) -> None:
        for name in names:
            shutil.rmtree(adviser.nodes / name)
            shutil.copytree(cluster.directory / "copy" / name, adviser.nodes / name)

    cluster.run("down")
    shutil.copytree(adviser.nodes, cluster.directory / "copy")
    cluster.run("up", "-d")
    cluster.run("stop", "n2")
    put_back("n2")
    said = adviser.output_of("start", "n2")
    for step in ("node demote", "start", "node promote"):
        adviser.follow(said, f"swarmtui {step} n2")
    adviser.assert_up_succeeds()
    cluster.run("down")
    put_back("n1", "n3")
    said = adviser.output_of("up", "-d")
    assert FORCE_NEW_CLUSTER in said
    adviser.follow(
        adviser.output_of("status").replace(FORCE_NEW_CLUSTER, f"{FORCE_NEW_CLUSTER} --yes"),
        f"{FORCE_NEW_CLUSTER} --yes",
    )
    assert cluster.status()["leader"] == "n2"


@pytest.mark.release
@pytest.mark.slow
def test_the_advice_for_killed_paused_or_partitioned_managers_works(adviser: Adviser) -> None:
    cluster = adviser.cluster
    for break_it in (("kill", "n2", "n3"), ("pause", "n2", "n3"), ("partition", "n1", "/", "n2", "/", "n3")):
        cluster.run(*break_it)
        wait_for(lambda: not cluster.status()["quorum"]["held"], "no quorum")
        cluster.wait_leaderless(*(("n1", "n2", "n3") if break_it[0] == "partition" else ("n1",)))
        adviser.follow(cluster.run("kv", "put", "a", "b", expect=4).stderr, "swarmtui heal")
        wait_for(lambda: cluster.status()["quorum"]["held"], "a quorum")
        adviser.assert_up_succeeds()


@pytest.mark.release
def test_refused_commands_suggest_one_that_works(adviser: Adviser) -> None:
    output_of, follow, run = adviser.output_of, adviser.follow, adviser.cluster.run
    follow(output_of("node", "rm", "n3"), "swarmtui node demote n3")
    follow(output_of("node", "rm", "n3"), r"swarmtui node rm --force n3")
    run("stop", "n4")
    said = output_of("node", "promote", "n4")
    follow(said, "swarmtui node promote -d n4")
    follow(said, "swarmtui start n4")
    wait_for(lambda: adviser.cluster.status()["quorum"]["voters"] == 3, "n4 to vote")
    follow(output_of("swarm", "leave", "n4"), "swarmtui swarm leave --force n4")
    run("down")
    follow(output_of("kv", "get", "a"), "swarmtui up")
    adviser.assert_up_succeeds(managers=2)


@pytest.mark.slow
def test_the_advice_for_a_taken_port_works(adviser: Adviser) -> None:
    adviser.cluster.run("stop", "n2")
    host, _, port = adviser.cluster.node("n2")["address"].rpartition(":")
    with socket.create_server((host, int(port))):
        said = adviser.output_of("start", "n2")
        adviser.follow(said, "swarmtui node update --address auto n2")
        adviser.follow(said, "swarmtui start n2")
        adviser.assert_up_succeeds()


@pytest.mark.release
@pytest.mark.slow
def test_the_advice_for_a_damaged_log_or_node_json_works(adviser: Adviser) -> None:
    def flip(path: Path) -> None:
        data = bytearray(path.read_bytes())
        data[100] ^= 0xFF
        path.write_bytes(data)

    damages: tuple[Callable[[Path], None], ...] = (
        lambda own: flip(next(iter(sorted(own.glob("raft*/*.log"))))),
        lambda own: (own / "node.json").write_text("{"),  # type: ignore[func-returns-value]
    )
    for damage in damages:
        adviser.cluster.run("kill", "n3")
        damage(adviser.nodes / "n3")
        said = adviser.output_of("start", "n3")
        adviser.follow(said, r"swarmtui node rm --force n3 && swarmtui swarm join [^;\n]*--name n3[^;\n]*")
        adviser.assert_up_succeeds()


@pytest.mark.slow
def test_the_advice_after_losing_all_managers_restores_a_backup(adviser: Adviser) -> None:
    adviser.cluster.run("kv", "put", "color", "green")
    adviser.cluster.run("raft", "snapshot", "save", "my.swarm")
    adviser.lose("n1", "n2", "n3")
    adviser.follow(adviser.output_of("status").replace("FILE", "my.swarm"), r"swarmtui down --volumes && .* my\.swarm")
    adviser.assert_up_succeeds()
    assert adviser.output_of("kv", "get", "color") == "green"
