"""Hides credentials in a local cluster's specs, and in the output of its tasks where swarmtui quotes that.

Unlike on a swarm, other variables stay readable: a process inherits its shell's, which a traceback is full of.
"""

import re
from collections.abc import Collection, Iterable, Mapping
from functools import lru_cache

import attrs
from msgspec.structs import replace

from swarmtui.objects.credentials import finding
from swarmtui.objects.credentials.hiding import hide_in_command, hide_in_output, hide_in_text
from swarmtui.objects.programs import TaskProgram, programs_of, with_programs
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ContainerSpec

MASK = "***"
MASKED_LENGTH_MIN = 4  # Shorter strings would match by chance.
CACHED_MAX = 2048
_DIRECTORY_VARIABLES = ("PWD", "OLDPWD")  # their names end like a password's


def credentials_of(task: Task, variables: Mapping[str, str]) -> set[str]:
    """Return the credentials to search the task's output for. `variables` are those that its process has got.

    A password such as `postgres` is left out if it is also the name of the service, its image, its program or its
    user. Hiding that word everywhere would give the password away, and garble the message.
    """
    container = task.spec.container_spec
    programs = list(programs_of(container))
    pairs = [*variables.items(), *(pair for program in programs for pair in program.variables.items())]
    found = {*_credentials_in_variable(name, text) for name, text in pairs}
    found.update(value for program in programs for value in _credentials_in_command(program.words))
    names = [task.service_name, container.image, container.user, *programs[0].words[:1]]
    names += [value for name, value in pairs if name.endswith(("USER", "USERNAME"))]
    public_words = {word for name in names for word in (name, *re.split(r"[/:@]", name))}
    return {value for value in found - public_words if len(value) >= MASKED_LENGTH_MIN}


def hide_in_line(line: str, credentials: Collection[str]) -> str:
    return hide_in_output(line, credentials, _mask)


def without_credentials(container: ContainerSpec) -> ContainerSpec:
    """Return the spec without the values of its variables, and without credentials in its other settings."""
    known = frozenset(_credentials_in_entries(entry for program in programs_of(container) for entry in program.env))

    def hide(program: TaskProgram) -> TaskProgram:
        names = tuple(entry.partition("=")[0] for entry in program.env)
        return replace(program, words=_hide_in_words(program.words, known), env=names)

    mounts = tuple(attrs.evolve(mount, driver_opts=_hide_in_options(mount.driver_opts)) for mount in container.mounts)
    return attrs.evolve(with_programs(container, hide), labels=hide_in_labels(container.labels), mounts=mounts)


def hide_in_labels(labels: Mapping[str, str]) -> Mapping[str, str]:
    return {key: _hide_in_label(key, value) for key, value in labels.items()}


def _hide_in_options(options: Mapping[str, str]) -> Mapping[str, str]:
    return {key: MASK if finding.is_credential_option(key, value) else value for key, value in options.items()}


def _credentials_in_entries(entries: Iterable[str]) -> Iterable[str]:
    pairs = (entry.partition("=") for entry in entries)
    return (value for name, _, text in pairs for value in _credentials_in_variable(name, text))


# All tasks of a service repeat its settings, and the host's journal hides them at each change of a task.


@lru_cache(CACHED_MAX)
def _credentials_in_variable(name: str, value: str) -> tuple[str, ...]:
    return () if name in _DIRECTORY_VARIABLES else tuple(finding.find_in_pairs({name: value}))


@lru_cache(CACHED_MAX)
def _credentials_in_command(words: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(finding.find_in_command(words))


@lru_cache(CACHED_MAX)
def _hide_in_words(words: tuple[str, ...], known: frozenset[str]) -> tuple[str, ...]:
    return tuple(hide_in_command(words, known, _mask))


@lru_cache(CACHED_MAX)
def _hide_in_label(key: str, value: str) -> str:
    if key.startswith(finding.OWN_LABELS):
        return value
    return MASK if finding.is_credential_pair(key, value) else hide_in_text(value, (), _mask)


def _mask(credential: str) -> str:
    return MASK
