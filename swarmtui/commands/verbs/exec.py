"""`exec` and `attach`: a program beside a running task, and the terminal of the task's own."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

import trio

from swarmtui.commands.framework.command import (
    Arguments,
    Command,
    Completes,
    Context,
    Parameter,
    Risk,
    flag,
    option,
    positional,
)
from swarmtui.commands.framework.errors import CommandFailed, FailedWith
from swarmtui.commands.framework.output import Note
from swarmtui.commands.query.targets import Kind, NodeTarget, ServiceTarget, current_tasks, node_names, resolve
from swarmtui.commands.query.views import fetch_view
from swarmtui.commands.verbs.run import OWN_TERMINAL, VARIABLES, with_variables
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.wire.task_calls import EnterTask

if TYPE_CHECKING:
    from swarmtui.wire.task_calls import TaskSurroundings


def parse_keys(text: str) -> bytes:
    """`ctrl-p,ctrl-q`, `a`, `ctrl-@`: as docker writes them. Raises ValueError."""
    keys = bytearray()
    for word in text.split(","):
        letter = word.removeprefix("ctrl-")
        if len(letter) != 1 or not letter.isascii():
            raise ValueError(f"{word!r} is no key; write a letter or ctrl-LETTER, several with commas")
        keys.append(ord(letter.upper()) & 0x1F if word != letter else ord(letter))
    return bytes(keys)


TARGET = positional("target", "A task, or a service: then its first running task", completes=Completes.TASK)
DETACH_KEYS = "ctrl-p,ctrl-q"
GRACE_MAX_S = 1.0  # for a command whose task has ended: an interactive shell ignores SIGTERM
KILLED = 137  # as `docker exec` when the container ends


async def run_exec(context: Context, arguments: Arguments) -> None:
    command = arguments.texts("command")
    if not command:
        raise CommandFailed(f"the command to run is missing, as in: swarmtui exec {arguments.text('target')} -- env")
    task, node, found = await _enter(context, arguments.text("target"), attach=False)
    grace_s = task.spec.container_spec.stop_grace_period_ns / SECOND_NS
    if found.container:
        argv = _inside(context, found, with_variables(arguments, context), arguments.text("workdir"), command)
        code = await context.machine.run_program(argv, context.place.environment, grace_s)
        if code:
            raise FailedWith("", code)
        return
    environment = dict(os.fsdecode(variable).split("=", 1) for variable in found.environment)
    environment |= {name: value for name in ("TERM",) if (value := context.place.environment.get(name))}
    environment |= with_variables(arguments, context)
    directory = os.path.join(os.fsdecode(found.directory), arguments.text("workdir"))
    if user := task.spec.container_spec.user:
        command = context.machine.as_user(user, command)
    outcome: int | FailedWith = FailedWith(f"{task.name_on(node)} has ended, and this command with it", KILLED)

    async def end_with_task() -> None:
        await context.machine.process_ended(task.status.pid)  # its node may be dead, and cannot be asked
        nursery.cancel_scope.cancel()

    async with trio.open_nursery() as nursery:
        if task.status.pid:
            nursery.start_soon(end_with_task)
        try:
            outcome = await context.machine.run_program(
                command, environment, min(grace_s, GRACE_MAX_S), directory=directory
            )
        except FailedWith as error:  # raised outside, or it would come in a group
            outcome = error
        nursery.cancel_scope.cancel()
    if outcome:
        raise outcome if isinstance(outcome, FailedWith) else FailedWith("", outcome)


def _inside(
    context: Context, found: TaskSurroundings, variables: Mapping[str, str], directory: str, command: Sequence[str]
) -> tuple[str, ...]:
    """The docker command brings terminal and program together, whatever the engine is."""
    from swarmtui.commands.machine.docker_command import docker_at

    words = [*docker_at(found.engine, context.place.environment), "exec", "--interactive"]
    if os.isatty(0) and os.isatty(1):
        words.append("--tty")
    for name, value in variables.items():
        words += ["--env", f"{name}={value}"]
    if directory:
        words += ["--workdir", directory]
    return (*words, found.container, *command)


async def run_attach(context: Context, arguments: Arguments) -> None:
    task, _, found = await _enter(context, arguments.text("target"), attach=True)
    spec = task.spec.container_spec
    reads = (spec.tty or spec.open_stdin) if found.container else found.reads
    keys = None if arguments.flag("no_stdin") else arguments.get("detach_keys")
    if keys is not None and not reads:
        name = task.service_name
        context.out.show(
            Note(
                f"{name} reads nothing of what is written here; for that give its service `tty: true` (in TOML `tty = true`)"
            )
        )
    if found.container:
        from swarmtui.commands.machine.container_commands import attach_container

        code = await attach_container(found, is_terminal=spec.tty, keys=keys if reads else None)
    else:
        code = await context.machine.attach(found.socket, is_terminal=found.is_terminal, keys=keys)
    if code:
        raise FailedWith("", code)


async def _enter(context: Context, word: str, attach: bool) -> tuple[Task, str, TaskSurroundings]:
    """The task that is meant, its node, and what is around it."""
    view = await fetch_view(context, "node", "service", "task")
    target = resolve(word, view, (Kind.TASK, Kind.SERVICE))
    assert not isinstance(target, NodeTarget)
    if isinstance(target, ServiceTarget):
        running = [task for task in current_tasks(view, target.service) if _runs(task)]
        if not running:
            raise CommandFailed(f"{word} has no running task; a program with its surroundings: swarmtui run {word}")
        task = running[0]
    else:
        task = target.task
    node = node_names(view).get(task.node_id, "")
    if not _runs(task):
        raise CommandFailed(f"{task.name_on(node)} does not run")
    found: TaskSurroundings = await context.cluster.ask(node, EnterTask(task.id, attach))
    if found.refused:
        raise CommandFailed(found.refused)
    return task, node, found


def _runs(task: Task) -> bool:
    return task.status.state in (TaskState.STARTING, TaskState.RUNNING)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("exec",),
        summary="Run a command beside a running task: with its variables, port and directory",
        detail="It has this terminal, and its exit code is the command's. It ends with the task at the latest.",
        parameters=(
            VARIABLES,
            option("-w --workdir", "Another directory, seen from the task's", metavar="DIR", completes=Completes.FILE),
            flag("-i --interactive", "As always: it reads what is written here"),
            flag("-t --tty", "As always: it has this terminal"),
            TARGET,
            Parameter(name="command", rest=True, bare=True, metavar="COMMAND [ARG...]", help="What to run"),
        ),
        run=run_exec,
        foreign={"-T": OWN_TERMINAL},
        risk=Risk.CHANGE,
        in_console=False,
        examples=("exec web env", "exec web.2 -- python manage.py shell"),
    ),
    Command(
        name=("attach",),
        summary="Connect this terminal to a running task",
        detail=(
            "What the task writes is shown, and with `stdin_open` or `tty` in its service it reads what is written here: so breakpoint() "
            "can be answered. The detach keys, and Ctrl-C where the task has no terminal, end only this command. When the task ends, "
            "its exit code is this command's."
        ),
        parameters=(
            option(
                "--detach-keys",
                "End this command and leave the task alone",
                metavar="KEYS",
                default=DETACH_KEYS,
                reader=parse_keys,
            ),
            flag("--no-stdin", "Only look"),
            TARGET,
        ),
        run=run_attach,
        risk=Risk.CHANGE,
        in_console=False,
        examples=("attach web", "attach --detach-keys ctrl-x web.1"),
        foreign={"--sig-proxy": "signals go to the task's terminal if it has one, else to this command alone"},
    ),
)
