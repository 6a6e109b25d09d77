"""Upgrades a cluster that runs an older swarmtui, and refuses to change one that runs a newer version.

A newer version can read older data, but one cluster must never run two versions, because they might apply the log
differently.
"""

from __future__ import annotations

from swarmtui.commands.deploy.plan import UpPlan
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.machine.shutdown import shut_down
from swarmtui.version import __version__, rank


async def upgrade_if_older(context: Context, plan: UpPlan, name: str, timeout_s: float) -> None:
    """Restart a cluster that runs an older version, unless the user declines. Raises CommandFailed if it is newer."""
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
