"""The entry point of every command with `--docker`, from the shell or the console."""

import re
import shlex
from contextlib import AsyncExitStack

import attrs

from swarmtui.commands.docker_swarm.reader import SwarmReader
from swarmtui.commands.docker_swarm.refusals import describe_refusal
from swarmtui.commands.framework.command import Arguments, Command, Needs, Risk
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, Reworded
from swarmtui.commands.framework.output import Failure, Item, Note, Output
from swarmtui.docker_swarm.client import DockerSwarm, connect
from swarmtui.health.managers.split import describe_split
from swarmtui.util.errors import ExpectedError
from swarmtui.util.exception_groups import primary_error

HANDLES_NO_LEADER = (("status",), ("events",), ("exec",))
NEEDS_ONLY_SWARM = (("run",),)  # locally, these work without a cluster
# Matches the start of an advised command that does not have --docker yet.
_HINT = re.compile(r"\b(see:?|with:|use:|example:) swarmtui (?!--docker)")
# Matches the commands that need --write.
_CHANGE = re.compile(
    r"service (scale|update|rollback|rm)|stack (deploy|rm)|node (update|promote|demote)"
    r"|scale|restart|drain|activate|exec|run"
)


async def run_on_docker(command: Command, context: Context, arguments: Arguments) -> None:
    """Run the command on the Docker swarm, connecting first unless the context already has a connection."""
    target = context.place.docker
    assert target is not None
    docker_context = attrs.evolve(context, out=_HintingOutput(context.out, target.context))
    try:
        if command.on_docker is None:
            raise CommandFailed(await describe_refusal(command, context, arguments, target.context))
        is_dry_run = bool(arguments.if_declared("dry_run"))
        is_change = command.risk is not Risk.READ and not is_dry_run
        if is_change and not target.may_write:
            raise CommandFailed(
                f"{target.context} is read-only: {command.words} needs --write after --docker {target.context}"
            )
        async with AsyncExitStack() as stack:
            if command.needs is Needs.CLUSTER or command.name in NEEDS_ONLY_SWARM:
                write = target.may_write and not is_dry_run
                allow_no_leader = command.name in HANDLES_NO_LEADER
                swarm = context.connected_swarm or await stack.enter_async_context(
                    connect(target.context, write=write, allow_no_leader=allow_no_leader)
                )
                if context.connected_swarm is None:
                    for connection_error in swarm.connection_errors:
                        context.out.show(Note(f"{connection_error}; using {swarm.context}"))
                elif is_change:
                    await swarm.check_for_split()
                if is_change:
                    swarm.require_one_side()
                elif command.name != ("status",):  # that lists the split as a problem
                    _warn_of_split(swarm, context.out)
                docker_context = attrs.evolve(
                    docker_context,
                    connected_swarm=swarm,
                    swarm_reader=SwarmReader(swarm),
                    wall=swarm.now,  # it is compared with Docker's timestamps
                    interrupted=command.interrupted,
                )
            await command.on_docker(docker_context, arguments)
    except Exception as group:
        error = primary_error(group)
        if not isinstance(error, ExpectedError):
            raise
        raise Reworded(error, add_docker_flags(str(error), target.context)) from None
    finally:
        context.follow_up = docker_context.follow_up
        context.interrupted = add_docker_flags(docker_context.interrupted, target.context)


def _warn_of_split(swarm: DockerSwarm, out: Output) -> None:
    if swarm.sides:
        out.show(Note(f"{describe_split(swarm.sides)}; using {swarm.context}"))


def add_docker_flags(text: str, name: str) -> str:
    """Add `--docker NAME`, and `--write` if needed, to the commands in a message, so that they can be pasted."""

    def add_flags(hint: re.Match[str]) -> str:
        flags = f"--docker {shlex.quote(name)} "
        if _CHANGE.match(text, hint.end()):
            flags += "--write "
        return hint[0] + flags

    return _HINT.sub(add_flags, text)


@attrs.frozen
class _HintingOutput:
    """Adds `--docker NAME` to the commands that notes and failures advise."""

    out: Output
    context_name: str

    def show(self, item: Item) -> None:
        if isinstance(item, Note | Failure):
            item = attrs.evolve(item, text=add_docker_flags(item.text, self.context_name))
        self.out.show(item)
