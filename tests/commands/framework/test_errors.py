"""Errors say in fields what they mean for a retry, and which part of them is advice."""

from pathlib import Path

import pytest

from swarmtui.client import errors as client
from swarmtui.client.locks import LockLost
from swarmtui.commands.framework.errors import CommandFailed, FailedWith, Reworded, SomeFailed, TryLater
from swarmtui.datadir.layout import NodeLayout
from swarmtui.docker_swarm import errors as docker
from swarmtui.host.node_run import interpret_exit
from swarmtui.storage.errors import UNUSABLE_STATUS, DamagedLog
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import NodePower, Power

REFUSALS = [CommandFailed("no"), client.Refused("invalid", "no"), docker.SwarmRefused(400, "no")]
TEMPORARY = [TryLater("no"), client.NoQuorum(1, 2, 3), client.NotReached("n1", "no"), docker.SwarmUnreachable("no")]
UNCERTAIN = [client.Unknown("no"), LockLost("job", "no"), docker.ChangeUnconfirmed("no")]


def meaning(error: ExpectedError) -> tuple[bool, bool, bool, int]:
    return error.is_refusal, error.is_temporary, error.is_uncertain, error.exit_code


@pytest.mark.parametrize(
    ("errors", "expected"),
    [(REFUSALS, (True, False, False, 1)), (TEMPORARY, (False, True, False, 4)), (UNCERTAIN, (False, False, True, 3))],
)
def test_a_reworded_or_combined_error_keeps_its_exit_code_and_retry_flags(errors, expected):
    for error in errors:
        assert meaning(error) == expected
        assert meaning(Reworded(error, "in other words")) == expected
        assert meaning(SomeFailed.of([CommandFailed("another"), error])) == expected


def test_a_programs_exit_code_4_is_not_taken_for_a_lost_quorum():
    assert not FailedWith("", 4).is_temporary


def test_a_node_that_exits_on_a_full_disk_is_not_explained_by_its_old_log(tmp_path: Path, monkeypatch):
    layout = NodeLayout(tmp_path)
    layout.log.write_text("a line of an earlier run\n")
    assert interpret_exit(1, layout)[1].problem == "exit status 1: a line of an earlier run"
    monkeypatch.setattr("swarmtui.host.node_run.FULL_DISK_BYTES", 2**63)
    assert interpret_exit(1, layout)[1].problem == "exit status 1: its disk is full"


def test_a_nodes_refusal_reaches_the_host_in_two_parts_although_the_problem_has_a_semicolon(tmp_path: Path):
    error, layout = DamagedLog(Path("/a; b/n1/raft/1.log"), 8, "bad checksum"), NodeLayout(tmp_path)
    layout.log.write_text(f"starting\n{error.to_line()}\n")
    power, why = interpret_exit(UNUSABLE_STATUS, layout)
    assert (power, str(why), why.problem) == (Power.REFUSED, str(error), error.problem)
    assert error.problem == "/a; b/n1/raft/1.log is damaged at byte 8: bad checksum"


@pytest.mark.parametrize(
    ("text", "problem", "parts"),
    [
        ("a; b is damaged; replace it", "a; b is damaged", ("a; b is damaged", "replace it")),
        ("exit status 1", "exit status 1", ("exit status 1", "")),
        ("it is damaged; replace it; or not", "", ("it is damaged", "replace it; or not")),  # from an older host
    ],
)
def test_node_power_separates_the_problem_from_the_advice(text, problem, parts):
    assert NodePower("id", "n1", "manager", "", 0, Power.REFUSED, text, problem=problem).problem_and_advice == parts
