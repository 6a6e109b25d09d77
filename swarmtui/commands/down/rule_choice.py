"""Decides which rules a `down --volumes` or an `rm` follows, from what `rules` could read. It does no I/O."""

from collections.abc import Sequence
from pathlib import Path

import attrs
from msgspec import Struct

from swarmtui.commands.down.plan import Rules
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
    """`files` is None if the project has none. Then nothing is protected, unless it was a Compose project."""
    match files:
        case None:
            return RuleChoice(Rules(is_full_reset=True) if is_full_reset else UNKNOWN_FILES)
        case ValidFiles():
            protected = files.protected_by_defaults.union(files.rules.protected or ())
            return RuleChoice(attrs.evolve(files.rules, is_full_reset=is_full_reset, protected=protected))
        case InvalidFiles():
            # The cluster must stay deletable, so these rules keep whatever the files might protect.
            rules = Rules(is_full_reset=is_full_reset, protected=None)
            if is_full_reset or files.is_cluster_named or files.lacks_only_variables:
                return RuleChoice(rules, warning=files.error)
            return RuleChoice(rules, refusal=files.error)


def deletes_unused_volumes(
    cluster: Manifest, files: Sequence[Path], defaults: Sequence[Path], *, starts_with_procfile: bool
) -> bool:
    """Whether `down --volumes` is a full reset, as it is outside Compose projects.

    A Procfile beside a Compose file counts as a Compose project, because either may have created the volumes.
    A first file that is neither YAML nor, by its text, a Procfile is a cluster file.
    """
    if not files:
        return not cluster.compose_project and not is_yaml(cluster.cluster_file)
    has_compose_file = any(is_yaml(path.name) for path in (*files, *defaults))
    starts_with_cluster_file = not is_yaml(files[0].name) and not starts_with_procfile
    return starts_with_cluster_file or not has_compose_file
