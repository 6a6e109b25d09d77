"""Which commands a fork of the warm process runs."""

import pytest

from swarmtui.cli.warm_rules import Caller, Choice, choose
from swarmtui.interpreter.grammar import parse

RUN = Choice.RUN
TENTATIVE = Choice.RUN_TENTATIVELY
DECLINE = Choice.DECLINE
TERMINAL = {"has_terminal": True}
OTHER_CGROUP = {"shares_cgroup": False}


@pytest.mark.parametrize(
    ("line", "facts", "expected"),
    [
        ("up -d", {}, TENTATIVE),
        ("-f other.yaml up --wait web", TERMINAL, TENTATIVE),
        ("up --wait", OTHER_CGROUP, TENTATIVE),
        ("up", {}, DECLINE),
        ("up -d --watch", {}, DECLINE),
        ("up --foreground", {}, DECLINE),
        ("up -d -f /dev/fd/63", {}, DECLINE),
        ("down", TERMINAL, RUN),
        ("down", OTHER_CGROUP, DECLINE),
        ("down -v", {}, RUN),
        ("down -v", TERMINAL, DECLINE),
        ("down -v web", TERMINAL, DECLINE),
        ("down -v -y", TERMINAL, RUN),
        ("down", {"environment": ["COMPOSE_FILE=/dev/fd/63"]}, DECLINE),
        ("down", {"environment": ["COMPOSE_FILE=other.yaml"]}, RUN),
        ("kv put key -", {}, RUN),
        ("kv put key -", TERMINAL, DECLINE),
        ("ps", OTHER_CGROUP, RUN),
        ("--docker swarm ps", {}, DECLINE),
        ("status --wait", {}, DECLINE),
    ],
)
def test_the_choice(line, facts, expected):
    assert choose(parse(line.split()), Caller(argv=line.split(), **facts)) is expected
