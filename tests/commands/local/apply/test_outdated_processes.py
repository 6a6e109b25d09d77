"""Which differences between two sets of inherited variables restart a process."""

from pathlib import Path

import pytest

from swarmtui.agent.task.inheritance import InheritanceRecord, Inherited
from swarmtui.commands.local.apply.outdated_processes import why_outdated
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec


def reason(old, new, in_file=()):
    before = InheritanceRecord.of(Inherited(old), "task", replaced_names=["OWN"])
    after = InheritanceRecord.of(Inherited(new, in_file), "task")
    return why_outdated(Service(id="w", spec=ServiceSpec("web")), Path(), before, after)


@pytest.mark.parametrize(
    ("old", "new", "named"),
    [
        ({"DB": "a"}, {"DB": "b"}, "DB"),
        ({"DB": "a"}, {"DEBUG": ""}, "DB, DEBUG"),
        ({}, dict.fromkeys("ABCDEFG", "1"), "A, B, C, D, E, and 2 more"),
        ({}, {"KEY": "Zm9vYmFy", "q7LxHunter": "="}, "KEY"),
        ({"KEY": "Zm9vYmFy", "q7LxHunter2": ""}, {}, "KEY"),
    ],
)
def test_the_changed_variables_are_named_but_no_piece_of_a_wrapped_secret(old, new, named):
    assert reason(old, new) == f"its variables have changed ({named})"


@pytest.mark.parametrize(
    "name", ["OWN", "TERM", "TMUX_PANE", "GIT_PAGER", "EDITOR", "MAKEFLAGS", "npm_lifecycle_event", "UV", "CODEX_CI"]
)
def test_a_variable_of_the_session_or_the_service_restarts_nothing(name):
    assert reason({name: "a"}, {name: "b"}) == ""


@pytest.mark.parametrize(
    "name", ["CODEX_API_KEY", "CLAUDE_CODE_OAUTH_TOKEN", "GEMINI_API_KEY", "NPM_TOKEN", "SSH_KEY", "NODE_ENV", "TERMS"]
)
def test_a_variable_that_only_resembles_one_of_the_session_counts(name):
    assert name in reason({name: "a"}, {name: "b"})


def test_a_variable_of_the_session_counts_if_dot_env_sets_it():
    assert "LANG" in reason({"LANG": "C"}, {"LANG": "de_DE"}, in_file=["LANG"])
    assert reason({"LANG": "C"}, {"LANG": "C"}, in_file=["LANG"]) == ""
