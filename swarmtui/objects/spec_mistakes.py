"""Finds the mistakes in a service's spec that would keep every task of it from running. No I/O.

A mistake is certain from the spec alone. A missing program, or a label that no node has yet, is none. The notation of a
flag, a file or the Engine API may allow less than these rules do. `client.checks` applies them to each change.
"""

import posixpath
import re
from collections.abc import Callable, Iterator

from swarmtui.objects.constraints import check_can_match
from swarmtui.objects.health import CheckKind, enabled_health_check
from swarmtui.objects.notations import check_container_signal, check_signal
from swarmtui.objects.specs import HOSTNAME_LABEL, Mount, TaskSpec
from swarmtui.objects.states import MountType
from swarmtui.objects.templates import check_template, check_variable, escape_unknown_templates, fill_template

_NO_COMMAND = "a process needs a command"
_VOLUME_CHARACTERS = re.compile(r"[A-Za-z0-9_.-]*")


def new_mistakes(task: TaskSpec, before: TaskSpec | None) -> list[str]:
    """Return a sentence for each mistake that `task` has and `before` does not. `before` is None for a new service.

    Earlier releases stored specs with mistakes. Such a service can thus be scaled down, or repaired in several steps.
    """
    if task == before:
        return []
    old_mistakes = set(_mistakes(before)) if before is not None else set()
    if before is None and not task.container_spec.args:
        old_mistakes.add(_NO_COMMAND)  # `services.create` needs only a name, and an update can add the command
    return [mistake for mistake in _mistakes(task) if mistake not in old_mistakes]


def _mistakes(task: TaskSpec) -> Iterator[str]:
    program = task.container_spec
    if task.is_container:
        # An empty signal means the image's, and the engine takes any number.
        if program.stop_signal and not program.stop_signal.isdecimal():
            yield from _errors_of(check_container_signal, program.stop_signal)
        yield from _container_mount_mistakes(program.mounts)
    else:
        if not program.args or not program.args[0]:
            yield _NO_COMMAND
        yield from _errors_of(check_signal, program.stop_signal)
        yield from _process_mount_mistakes(program.mounts)
    for constraint in task.placement.constraints:
        yield from _errors_of(check_can_match, constraint)
    for entry in program.env:
        yield from _errors_of(check_variable, entry)
    for place, text in _expanded_texts(task):
        for error in _errors_of(check_template, text):
            yield f"in {place}: {error}"


def _errors_of(check: Callable[[str], object], text: str) -> Iterator[str]:
    try:
        check(text)
    except ValueError as error:
        yield str(error)


def _expanded_texts(task: TaskSpec) -> Iterator[tuple[str, str]]:
    """Yield each text, other than a variable, whose templates the agent expands, after a description of its place."""
    program = task.container_spec
    if task.is_container:
        yield "the hostname", program.engine_options.get("Hostname", program.labels.get(HOSTNAME_LABEL, ""))
        for word in program.command:
            yield "the entrypoint", word
    for word in program.args:
        yield "the command", word
    yield "the working directory", program.dir
    if check := enabled_health_check(program):
        is_plain_text = task.is_container and check.test[0] == CheckKind.OUTPUT
        if not is_plain_text:
            for word in check.test:
                yield "the health check", word


def _container_mount_mistakes(mounts: tuple[Mount, ...]) -> Iterator[str]:
    targets: set[str] = set()
    for mount in mounts:
        target = posixpath.normpath(mount.target)
        if not posixpath.isabs(target) or target == "/":
            yield f"invalid mount target {mount.target!r}: expected an absolute path other than /"
        if mount.type is not MountType.TMPFS:  # a later tmpfs replaces an earlier one
            if target in targets:
                yield f"two mounts have the target {target}"
            targets.add(target)
        if _has_invalid_volume_name(mount):
            yield f"invalid volume name {mount.source!r}: expected letters, digits, dots, _ and -"


def _has_invalid_volume_name(mount: Mount) -> bool:
    """Whether the engine's local driver would refuse to create the volume. Other drivers have their own rules."""
    if mount.type is not MountType.VOLUME or mount.must_exist or mount.driver not in ("", "local"):
        return False
    fixed_part = fill_template(escape_unknown_templates(mount.source), lambda field: "", lambda label: "")
    return not _VOLUME_CHARACTERS.fullmatch(fixed_part)


def _process_mount_mistakes(mounts: tuple[Mount, ...]) -> Iterator[str]:
    """A process's volume is a directory of that name, and its target is not used."""
    for mount in mounts:
        if mount.type is MountType.VOLUME and "/" in mount.source:
            yield f"invalid volume name {mount.source!r}: expected a name, not a path"
