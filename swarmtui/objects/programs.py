"""Lists the programs of a task: its main one, its health check, its steps and its hooks.

This is the only place that knows which fields of a spec hold commands, variables and images. Code that reads or
changes all of them, as to move ports or to hide values, uses `programs_of` and `with_programs`.
"""

from collections.abc import Callable, Iterable, Iterator
from enum import Enum, auto

import attrs
from msgspec import Struct

from swarmtui.objects.specs import ContainerSpec, Hook


class ProgramKind(Enum):
    MAIN = auto()
    HEALTH_CHECK = auto()
    STEP = auto()  # runs in a container of its own
    HOOK = auto()  # runs in the task's container


_HOOK_FIELDS = {"pre_start": ProgramKind.STEP, "post_start": ProgramKind.HOOK, "pre_stop": ProgramKind.HOOK}


class TaskProgram(Struct, frozen=True):
    """One program of a task. It also gets those variables of the main program that its own `env` does not set."""

    kind: ProgramKind
    words: tuple[str, ...]  # of its command; those of a health check lack the first, which is the check's kind
    env: tuple[str, ...] = ()
    image: str = ""  # "" means the main program's
    dir: str = ""  # "" means the main program's
    key: str = ""  # of a step or a hook, such as `pre_start[0]`

    @property
    def variables(self) -> dict[str, str]:
        """Its own variables, by name."""
        return {name: value for name, _, value in (entry.partition("=") for entry in self.env)}

    @property
    def command_name(self) -> str:
        """What a message calls its command."""
        if self.kind is ProgramKind.HEALTH_CHECK:
            return "the health check"
        return self.setting_name("the command")

    def setting_name(self, name: str) -> str:
        """Return what a message calls one of its own settings, as in "DB_URL of pre_start[0]"."""
        return f"{name} of {self.key}" if self.key else name


def main_program(container: ContainerSpec) -> TaskProgram:
    words = (*container.command, *container.args)
    return TaskProgram(ProgramKind.MAIN, words, container.env, container.image, container.dir)


def programs_of(container: ContainerSpec) -> Iterator[TaskProgram]:
    """Yield every program, beginning with the main one."""
    yield main_program(container)
    if container.healthcheck is not None:
        yield TaskProgram(ProgramKind.HEALTH_CHECK, container.healthcheck.test[1:])
    for field in _HOOK_FIELDS:
        for position, hook in enumerate(getattr(container, field)):
            yield _program_of_hook(field, position, hook)


def with_programs(container: ContainerSpec, change: Callable[[TaskProgram], TaskProgram]) -> ContainerSpec:
    """Return the spec with each program's `words` and `env` as `change` returns them. It must add or drop no word."""
    main = change(main_program(container))
    entrypoint_length = len(container.command)
    check = container.healthcheck
    if check is not None:
        words = change(TaskProgram(ProgramKind.HEALTH_CHECK, check.test[1:])).words
        check = attrs.evolve(check, test=(*check.test[:1], *words))
    hooks = {field: tuple(_changed_hooks(field, getattr(container, field), change)) for field in _HOOK_FIELDS}
    return attrs.evolve(
        container,
        command=main.words[:entrypoint_length],
        args=main.words[entrypoint_length:],
        env=main.env,
        healthcheck=check,
        **hooks,  # type: ignore[arg-type]
    )


def with_only_main_program(container: ContainerSpec) -> ContainerSpec:
    """Return the spec as `run` uses it: without the health check, the steps and the hooks."""
    no_hooks = dict.fromkeys(_HOOK_FIELDS, ())
    return attrs.evolve(container, healthcheck=None, **no_hooks)  # type: ignore[arg-type]


def texts_of(container: ContainerSpec) -> Iterator[str]:
    """Yield each word of each command, and each variable as `NAME=value`."""
    for program in programs_of(container):
        yield from program.words
        yield from program.env


def images_of(container: ContainerSpec) -> set[str]:
    return {program.image for program in programs_of(container)} - {""}


def _program_of_hook(field: str, position: int, hook: Hook) -> TaskProgram:
    return TaskProgram(_HOOK_FIELDS[field], hook.command, hook.env, hook.image, hook.dir, f"{field}[{position}]")


def _changed_hooks(field: str, hooks: Iterable[Hook], change: Callable[[TaskProgram], TaskProgram]) -> Iterator[Hook]:
    for position, hook in enumerate(hooks):
        program = change(_program_of_hook(field, position, hook))
        yield attrs.evolve(hook, command=program.words, env=program.env)
