"""Upgrades a cluster that runs an older swarmtui, and refuses to change one that runs a newer version.

The data are any version's (`storage` refuses what is newer, naming both); what must not be are two versions in one cluster,
for every manager applies the log by the rules of its program.
"""

from __future__ import annotations

from swarmtui.commands.deploy.plan import UpPlan
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.machine.shutdown import shut_down
from swarmtui.version import __version__, rank


async def take_over(context: Context, plan: UpPlan, name: str, timeout_s: float) -> None:
    """The running cluster is of this version when this returns, unless a person said no. Raises CommandFailed if it is of a
    newer one."""
    async with context.machine.connect(plan.directory) as cluster:
        running = (await cluster.host.report()).version
    if rank(running) == rank(__version__):
        return
    runs = f"{name} runs swarmtui {running}" if running else f"{name} runs an older swarmtui"
    if rank(running) > rank(__version__):
        raise CommandFailed(f"{runs}, and this is {__version__}: use the newer one; nothing was changed")
    if context.confirm is not None and not context.confirm(
        f"{runs}, and this is {__version__}. Restart it with its data? Its tasks stop for about 3 s."
    ):
        context.out.show(Note(f"{runs} and was not upgraded"))
        return
    context.out.show(Line(f"{runs}, and this is {__version__}: restarting it with its data"))
    await shut_down(context, plan.directory, name)
    await context.machine.ensure_host(plan.directory, timeout_s)
