"""`exec`: runs a command in the environment of a running task."""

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
            raise ValueError(f"invalid key {word!r}: expected a character or ctrl-LETTER; separate keys with commas")
        keys.append(ord(letter.upper()) & 0x1F if word != letter else ord(letter))
    return bytes(keys)


TARGET = positional("target", "A task, or a service to use its first running task", completes=Completes.TASK)
DETACH_KEYS = "ctrl-p,ctrl-q"
GRACE_MAX_S = 1.0  # for a command whose task has ended: an interactive shell ignores SIGTERM
KILLED = 137  # as `docker exec` when the container ends


async def run_exec(context: Context, arguments: Arguments) -> None:
    command = arguments.texts("command")
    if not command:
        raise CommandFailed(f"missing command, for example: swarmtui exec {arguments.text('target')} -- env")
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
    outcome: int | FailedWith = FailedWith(f"{task.name_on(node)} exited, so the command was stopped", KILLED)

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
        context.out.show(Note(f"{name} does not accept input; set `tty: true` on the service (in TOML `tty = true`)"))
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
            raise CommandFailed(
                f"{word} has no running task; run a command in its environment with: swarmtui run {word}"
            )
        task = running[0]
    else:
        task = target.task
    node = node_names(view).get(task.node_id, "")
    if not _runs(task):
        raise CommandFailed(f"{task.name_on(node)} is not running")
    found: TaskSurroundings = await context.cluster.ask(node, EnterTask(task.id, attach))
    if found.refused:
        raise CommandFailed(found.refused)
    return task, node, found


def _runs(task: Task) -> bool:
    return task.status.state in (TaskState.STARTING, TaskState.RUNNING)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("exec",),
        summary="Run a command in the environment of a running task",
        detail="The command runs in this terminal with the task's variables, port and working directory, and its "
        "exit code is passed on. It is stopped if the task exits.",
        parameters=(
            VARIABLES,
            option(
                "-w --workdir", "Working directory, relative to the task's", metavar="DIR", completes=Completes.FILE
            ),
            flag("-i --interactive", "Ignored; standard input is always connected"),
            flag("-t --tty", "Ignored; the command always uses this terminal"),
            TARGET,
            Parameter(name="command", rest=True, bare=True, metavar="Command to run", help="What to run"),
        ),
        run=run_exec,
        foreign={"-T": OWN_TERMINAL},
        risk=Risk.CHANGE,
        in_console=False,
        examples=("exec web env", "exec web.2 -- python manage.py shell"),
    ),
    Command(
        name=("attach",),
        summary="Attach this terminal to a running task",
        detail=(
            "Shows the task's output. If the service sets `stdin_open` or `tty`, your input is sent to the task, "
            "so you can use breakpoint(). The detach keys leave the task running, as does Ctrl-C if the task has "
            "no terminal. If the task exits, its exit code is passed on."
        ),
        parameters=(
            option(
                "--detach-keys",
                "Key sequence for detaching from the task",
                metavar="KEYS",
                default=DETACH_KEYS,
                reader=parse_keys,
            ),
            flag("--no-stdin", "Do not attach standard input"),
            TARGET,
        ),
        run=run_attach,
        risk=Risk.CHANGE,
        in_console=False,
        examples=("attach web", "attach --detach-keys ctrl-x web.1"),
        foreign={"--sig-proxy": "signals go to the task's terminal if it has one, otherwise only to this command"},
    ),
)
