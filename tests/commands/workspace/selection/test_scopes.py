"""Every command follows its scope in a nested project, with an untrusted cluster and in a deleted directory."""

import pytest

from swarmtui.commands.framework.command import Needs, Risk
from swarmtui.commands.registry import REGISTRY
from swarmtui.commands.workspace.selection.scopes import SCOPES, Scope
from swarmtui.interpreter.execution import reads_project
from tests.commands.workspace.selection.command_lines import commands, line_of
from tests.commands.workspace.selection.idle_shell import project

ADDING = {"service create", "secret create", "config create", "stack deploy", "raft snapshot save", "lock"}


USING_CLUSTERS = commands(Scope.PROJECT, Scope.OWN_CLUSTER, Scope.NEAREST_CLUSTER)


def test_every_command_has_a_scope():
    assert SCOPES.keys() == {command.words for command in REGISTRY.values()}


def test_a_scope_fits_what_its_command_declares():
    for command in REGISTRY.values():
        scope = SCOPES[command.words]
        if command.needs is Needs.CLUSTER:
            only_reads_or_adds = command.risk is Risk.READ or command.name[0] == "kv" or command.words in ADDING
            assert scope is (Scope.NEAREST_CLUSTER if only_reads_or_adds else Scope.OWN_CLUSTER), command.words
        elif reads_project(command):
            assert scope is Scope.PROJECT, command.words
        else:
            assert (scope is Scope.OWN_CLUSTER) == (command.risk is not Risk.READ), command.words


@pytest.mark.parametrize("words", commands(Scope.OWN_CLUSTER))
def test_a_command_that_changes_something_refuses_to_reach_the_parent(shell, shop, words):
    nested = project(shop / "e2e", "mock")
    refused = shell(nested, line_of(words))
    assert (refused.code, refused.used) == (4, None)
    assert refused.error.endswith(f"--cluster {shop}\n")
    assert shell(nested, f"--cluster {shop} {line_of(words)}").used == shop


@pytest.mark.parametrize("words", commands(Scope.NEAREST_CLUSTER))
def test_a_command_that_reads_or_adds_reaches_the_parent(shell, shop, words):
    assert shell(project(shop / "e2e", "mock"), line_of(words)).used == shop


@pytest.mark.parametrize("words", commands(Scope.PROJECT, Scope.FILES))
def test_a_command_that_reads_the_project_selects_the_nested_one(shell, shop, words):
    nested = project(shop / "e2e", "mock", more="nested_key: 1")
    assert "nested_key: unknown key" in shell(nested, line_of(words)).error


@pytest.mark.parametrize(
    ("line", "reaches"),
    [
        ("stack deploy --prune", False),
        ("stack deploy --prune mocks", True),
        ("docker stack deploy -c compose.yaml mocks", True),
        ("docker service ls", True),
        ("docker service rm ls", False),
        ("docker --serve", False),
    ],
)
def test_the_scope_of_a_command_that_may_add_or_delete_depends_on_its_arguments(shell, shop, line, reaches):
    assert shell(project(shop / "e2e", "mock"), line).used == (shop if reaches else None)


@pytest.mark.parametrize("words", USING_CLUSTERS)
def test_every_command_says_that_the_cluster_directory_is_open_to_others(shell, shop, words):
    (shop / ".swarmtui").chmod(0o777)
    for options in ("", "-f compose.yaml", "-p shop"):
        refused = shell(shop, f"{options} {line_of(words)}")
        assert refused.code == 4
        assert (
            f"writable by other users; if the cluster is yours, repair it with: chmod -R go-rwx {shop}" in refused.error
        )


@pytest.mark.parametrize("words", [*USING_CLUSTERS, *commands(Scope.FILES)])
def test_every_command_says_that_the_current_directory_was_deleted(shell, tmp_path, monkeypatch, words):
    (gone := tmp_path / "gone").mkdir()
    monkeypatch.chdir(gone)
    gone.rmdir()
    refused = shell(None, line_of(words))
    assert refused.code == 4
    assert refused.error == "swarmtui: the current directory no longer exists; change to another one\n"
