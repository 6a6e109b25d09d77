"""Decides which rules a `down --volumes` or an `rm` follows, from what `rules` could read. It does no I/O.

In a Compose project, only the volumes that the files use are deleted. Elsewhere the command is a full reset: it deletes
every volume that the cluster created and that no file protects.
"""

from collections.abc import Sequence
from pathlib import Path

import attrs
from msgspec import Struct

from swarmtui.commands.local.down.plan import Rules
from swarmtui.objects.manifest import Manifest
from swarmtui.project.file_text import is_yaml

UNKNOWN_FILES = Rules(protected=None)  # any volume may be protected, so all that could be are kept


class ValidFiles(Struct, frozen=True):
    rules: Rules
    protected_by_defaults: frozenset[str] = frozenset()  # by the default files, if those are not the command's


class InvalidFiles(Struct, frozen=True):
    error: str
    is_cluster_named: bool = False  # with --cluster or -p
    lacks_only_variables: bool = False  # required variables that are unset in this shell may explain the error


class RuleChoice(Struct, frozen=True):
    rules: Rules
    refusal: str = ""  # an error in the files, for which the command deletes nothing
    warning: str = ""  # one despite which it goes on


def choose_rules(files: ValidFiles | InvalidFiles | None, *, is_full_reset: bool) -> RuleChoice:
    """`files` is None if the project has none."""
    match files:
        case None:
            # The files of a Compose project may have protected any volume.
            return RuleChoice(Rules(is_full_reset=True) if is_full_reset else UNKNOWN_FILES)
        case ValidFiles():
            # `-f other.yaml` must not delete what `compose.yaml` protects.
            protected = files.protected_by_defaults.union(files.rules.protected or ())
            return RuleChoice(attrs.evolve(files.rules, is_full_reset=is_full_reset, protected=protected))
        case InvalidFiles():
            # These rules keep whatever the files might protect, so they are safe if the command goes on.
            rules = attrs.evolve(UNKNOWN_FILES, is_full_reset=is_full_reset)
            if is_full_reset or files.is_cluster_named or files.lacks_only_variables:
                return RuleChoice(rules, warning=files.error)
            return RuleChoice(rules, refusal=files.error)


def needs_full_reset(
    cluster: Manifest, files: Sequence[Path], defaults: Sequence[Path], *, starts_with_procfile: bool
) -> bool:
    """Whether the project is not a Compose project. `files` are the command's, and `defaults` the directory's."""
    if not files:
        was_compose_project = bool(cluster.compose_project) or is_yaml(cluster.cluster_file)
        return not was_compose_project
    starts_with_cluster_file = not is_yaml(files[0].name) and not starts_with_procfile
    if starts_with_cluster_file:
        return True
    # A Procfile beside a Compose file counts as a Compose project, because either may have created the volumes.
    return not any(is_yaml(path.name) for path in (*files, *defaults))
