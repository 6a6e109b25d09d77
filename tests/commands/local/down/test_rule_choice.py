"""Which rules `down --volumes` follows, for valid, invalid and missing files."""

from pathlib import Path

import pytest

from swarmtui.commands.local.down.plan import Rules
from swarmtui.commands.local.down.rule_choice import (
    InvalidFiles,
    RuleChoice,
    ValidFiles,
    choose_rules,
    needs_full_reset,
)
from swarmtui.objects.manifest import Manifest

UNKNOWN = Rules(protected=None)


@pytest.mark.parametrize(
    ("files", "is_full_reset", "choice"),
    [
        (None, False, RuleChoice(UNKNOWN)),
        (None, True, RuleChoice(Rules(is_full_reset=True))),
        (ValidFiles(Rules()), True, RuleChoice(Rules(is_full_reset=True))),
        (InvalidFiles("bad"), False, RuleChoice(UNKNOWN, refusal="bad")),
        (InvalidFiles("bad", is_cluster_named=True), False, RuleChoice(UNKNOWN, warning="bad")),
        (InvalidFiles("bad", lacks_only_variables=True), False, RuleChoice(UNKNOWN, warning="bad")),
        (InvalidFiles("bad"), True, RuleChoice(Rules(is_full_reset=True, protected=None), warning="bad")),
    ],
)
def test_files_that_cannot_be_read_refuse_the_command_or_keep_what_they_might_protect(files, is_full_reset, choice):
    assert choose_rules(files, is_full_reset=is_full_reset) == choice


def test_the_default_files_protect_their_volumes_from_a_command_with_other_files():
    own = Rules(protected=frozenset({"uploads"}), container_volumes=frozenset({"data"}))
    rules = choose_rules(ValidFiles(own, frozenset({"data"})), is_full_reset=False).rules
    assert rules == Rules(protected=frozenset({"uploads", "data"}), container_volumes=frozenset({"data"}))


@pytest.mark.parametrize(
    ("files", "defaults", "cluster", "is_full_reset"),
    [
        ("compose.yaml", "compose.yaml", {}, False),
        ("cluster.toml", "cluster.toml", {}, True),
        ("cluster.toml", "compose.yaml", {}, True),
        ("Procfile", "Procfile", {}, True),
        ("Procfile", "compose.yaml", {}, False),
        ("", "", {"cluster_file": "Procfile"}, True),
        ("", "", {"cluster_file": "compose.yaml"}, False),
        ("", "", {"compose_project": "shop"}, False),
    ],
)
def test_unused_volumes_are_deleted_only_outside_compose_projects(files, defaults, cluster, is_full_reset):
    manifest = Manifest(id="id", name="shop", profile="", created_at=0.0, nodes=(), **cluster)
    paths = [Path(name) for name in files.split()]
    default_paths = [Path(name) for name in defaults.split()]
    result = needs_full_reset(manifest, paths, default_paths, starts_with_procfile=files == "Procfile")
    assert result == is_full_reset
