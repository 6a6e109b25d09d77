"""Tests that `raft_rules` detects each kind of false statement in text that the console really draws."""

import pytest

from swarmtui.console.view import View
from tests.console.support.raft_rules import forbidden_statements, frame_of


@pytest.mark.parametrize(
    ("part", "true", "false", "times", "found"),
    [
        ("header", "n3 leads", "n2 leads", 1, "the header names"),
        ("header", "term 8", "term 7", 1, "the header names"),
        ("header", "4 of 5", "2 of 5", 1, "writes work without"),
        ("cards", "follower", "◆ LEADER", 1, "two nodes are drawn as the leader"),
        ("cards", "follower ", "◆ LEADER?", 1, "term 8 has two leaders"),
        ("cards", "won 4", "won 2", 1, "votes of a minority"),
        ("cards", "follower        ", "2 votes, needs 3", 1, "votes twice"),
        ("log", "[8]\t", " · \t", 3, "committed on a minority"),
        ("log", "[8]\t", "[9]\t", 1, "two entries are committed"),
        ("log", "[8]\t", "(6)\t", 1, "terms fall"),
        ("states", "committed 4/5", "committed 2/5", 1, "listed as committed on 2 of 5"),
    ],
)
def test_the_checker_of_raft_rules_finds_a_false_statement(
    observed, part: str, true: str, false: str, times: int, found: str
) -> None:
    cluster, model = observed.cluster, observed.model
    cluster.apply_command("kill", "n1")
    cluster.step(0.1, writes=3)
    for member in cluster.managers:
        cluster.fetch_log(member.name, 100, member.last)
    snapshot = observed.snapshot()
    frame = frame_of(View(snapshot, model.log, (), model.output, observed.now))
    frame = frame._replace(log=frame.log.replace("[8]  ", "[8]\t"))  # marks the newest box of each row
    assert not list(forbidden_statements(frame, snapshot.voters))
    wrong = frame._replace(**{part: getattr(frame, part).replace(true, false, times)})
    assert found in "\n".join(forbidden_statements(wrong, snapshot.voters))
