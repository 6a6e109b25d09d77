"""The refusals that an operator may overrule, so that nobody is stuck in an incident.

With `--accept-risk` they become warnings. `--yes` does not imply that, because scripts always pass it. The console has
no command line to repeat, so its question lists them instead.
"""

from collections.abc import Sequence

from swarmtui.commands.docker_swarm.confirmation import needs_confirmation
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.risk import ACCEPT_RISK, Hazard


def review_hazards(context: Context, arguments: Arguments, hazards: Sequence[Hazard]) -> list[str]:
    """Return the warnings for `confirm`. Raises CommandFailed if the hazards are neither accepted nor asked about."""
    if arguments.if_declared(ACCEPT_RISK):
        return [hazard.problem for hazard in hazards]
    if context.stays_connected and needs_confirmation(context, arguments):
        return [line for hazard in hazards for line in (hazard.problem, hazard.advice)]
    if hazards:
        raise CommandFailed("\n".join(hazard.refusal for hazard in hazards))
    return []
