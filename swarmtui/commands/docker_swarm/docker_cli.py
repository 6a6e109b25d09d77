"""Passes a change to the docker command, which has the user's registry logins."""

import re
import shlex
from collections.abc import Sequence
from typing import Any

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.machine import docker_command
from swarmtui.commands.machine.docker_logins import with_variable_logins
from swarmtui.docker_swarm.engine import reports_no_leader
from swarmtui.docker_swarm.errors import ChangeUnconfirmed, NoSwarmLeader
from swarmtui.docker_swarm.redaction import redacted_error
from swarmtui.docker_swarm.relay import Precondition


def docker_command_line(context_name: str, words: str) -> str:
    return f"docker --context {shlex.quote(context_name)} {words}"


async def run_docker(
    context: Context,
    words: Sequence[str],
    *,
    specs: Any = None,
    stdin: bytes = b"",
    quiet: bool = False,
    ignore: re.Pattern[str] | None = None,
    precondition: Precondition | None = None,
    allows_lookups: bool = True,
) -> None:
    """Run docker and show its output and warnings. Raises CommandFailed or SwarmError.

    `quiet` hides the output, and `ignore` matches warnings to hide. Secret values in `specs` are redacted from errors.
    The command fails unless the `precondition` holds when it is about to change its first service.
    Without `allows_lookups`, it cannot ask a registry about an image, and goes on without the answer.
    """
    async with context.swarm.docker_command() as relay:
        relay.precondition = precondition
        relay.allows_lookups = allows_lookups
        with with_variable_logins(relay.environment) as environment:
            result = await docker_command.run_docker(
                environment,
                (*relay.argv, *words),
                stdin=stdin,
                capture_stdout=True,
                capture_stderr=True,
                # A credential helper must not prompt on the console's terminal.
                start_new_session=context.stays_connected,
            )
    if not quiet:
        for line in result.stdout.decode(errors="replace").splitlines():
            context.out.show(Line(line))
    errors = redacted_error(result.stderr.decode(errors="replace"), specs)
    if ignore:
        errors = ignore.sub("", errors)
    errors = errors.strip()
    if result.returncode:
        outage = relay.failure or (NoSwarmLeader(errors) if reports_no_leader(errors) else None)
        if outage and relay.changes_sent:
            raise ChangeUnconfirmed.because(str(outage))
        raise outage or CommandFailed(errors or f"docker exited with code {result.returncode}")
    for line in filter(None, errors.splitlines()):
        context.out.show(Note(line))
