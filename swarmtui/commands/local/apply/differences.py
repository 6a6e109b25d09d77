"""Decides what `up` would change, and which command applies that. It does no I/O.

The services are compared one by one with what `up` has recorded. So a comment is no change, and neither is a change by
hand, a restart or an image that `watch` has built.
"""

import enum
import shlex
from collections.abc import Collection, Iterable, Mapping, Sequence
from pathlib import Path

from msgspec import Struct

from swarmtui.commands.local.apply.file_specs import file_digest
from swarmtui.commands.workspace.loading.file_choice import option_words
from swarmtui.commands.workspace.loading.file_rules import absolute_paths
from swarmtui.datadir.markers.given.record import AppliedService, Reading
from swarmtui.objects.records import Service
from swarmtui.objects.updates import is_automatic_rollback
from swarmtui.project.cluster_file import ClusterFile


class DifferenceKind(enum.Enum):
    """Each value follows the subject in a sentence."""

    OUTDATED = "is outdated"
    GONE = "is gone from the files"
    CHANGED = "has changed in the files"
    REVERTED = "was rolled back from the version in the files"
    NEW = "is new in the files"
    NEW_VALUE = "has changed"


class Difference(Struct, frozen=True):
    subject: str  # a service, or a value such as "secret token"
    kind: DifferenceKind
    reason: str = ""

    def __str__(self) -> str:
        text = f"{self.subject} {self.kind.value}"
        return f"{text}, because {self.reason}" if self.reason else text


class Unapplied(Struct, frozen=True):
    differences: Sequence[Difference]
    command: str  # which applies them


class Comparison(Struct, frozen=True, kw_only=True):
    """The cluster's side of the comparison. Mappings are keyed by service name."""

    judged: Mapping[str, Service]
    outdated: Mapping[str, str]  # why a service's tasks must restart, although its entry in the files is the same
    applied_names: Collection[str]  # the services of all readings
    counts_new_services: bool  # not if the user has named the services to wait for


def find_differences(
    comparison: Comparison, reading: Reading, file: ClusterFile, changed_values: Iterable[str]
) -> list[Difference]:
    """Compare one reading with `file`, which is what the same command would read now."""
    outdated_names = [name for name in reading.services if name in comparison.outdated]
    found = _outdated(comparison, outdated_names)
    for name, applied in reading.services.items():
        is_compared = name in comparison.judged and name not in file.inactive_services
        if is_compared and (kind := _compare_service(comparison.judged[name], applied, file)):
            found.append(Difference(name, kind))
    found += [Difference(subject, DifferenceKind.NEW_VALUE) for subject in changed_values]
    if comparison.counts_new_services:
        new_names = (name for name in file.services if name not in comparison.applied_names)
        found += [Difference(name, DifferenceKind.NEW) for name in new_names]
    return found


def find_outdated_without_file(comparison: Comparison) -> list[Unapplied]:
    """No `up` selects a service that was created by hand, so that must be restarted."""
    names = [name for name in comparison.outdated if name not in comparison.applied_names]
    if not names:
        return []
    return [Unapplied(_outdated(comparison, names), shlex.join(["swarmtui", "restart", *names]))]


def command_to_repeat(reading: Reading, files_to_name: Sequence[Path], base: Path, start: Path) -> str:
    """Return the `up` that reads the same files. A plain one might give the services other values, or skip them.

    `base` is the directory that holds `.swarmtui/`, and `start` the working directory.
    """
    words = ["swarmtui"]
    words += option_words("-f", files_to_name, start)
    words += option_words("--env-file", absolute_paths(base, reading.env_files), start)
    words += [word for profile in reading.profiles for word in ("--profile", profile)]
    words += ["up", "--wait"]
    if reading.no_deps:
        words.append("--no-deps")
    return shlex.join([*words, *reading.named_services])


def describe_unapplied(found: Sequence[Unapplied]) -> str:
    """Return one sentence with the last difference of each subject and with the commands, or ""."""
    if not found:
        return ""
    by_subject = {difference.subject: difference for unapplied in found for difference in unapplied.differences}
    commands = dict.fromkeys(unapplied.command for unapplied in found)
    return f"{'; '.join(map(str, by_subject.values()))}; apply that with: {' && '.join(commands)}"


def _outdated(comparison: Comparison, names: Iterable[str]) -> list[Difference]:
    return [Difference(name, DifferenceKind.OUTDATED, comparison.outdated[name]) for name in names]


def _compare_service(service: Service, applied: AppliedService, file: ClusterFile) -> DifferenceKind | None:
    if service.name not in file.services:
        return DifferenceKind.GONE
    if file_digest(file.services[service.name]) != applied.read_digest:
        return DifferenceKind.CHANGED
    return DifferenceKind.REVERTED if _is_reverted(service, applied) else None


def _is_reverted(service: Service, applied: AppliedService) -> bool:
    """An automatic rollback also reverts the service's copy of its entry in the file."""
    if service.update_status is None or service.file_spec is None:
        return False
    return is_automatic_rollback(service.update_status) and file_digest(service.file_spec) != applied.stored_digest
