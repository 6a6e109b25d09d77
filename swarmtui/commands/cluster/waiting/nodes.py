"""Waits for a node that was just started."""

import trio

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.wire.host_calls import Power
lazy from swarmtui.client.cluster import Cluster

START_TIMEOUT_S = 5.0  # time for a started node to respond or exit
START_POLL_INTERVAL_S = 0.05


async def wait_until_started(cluster: Cluster, name: str) -> None:
    """Wait until a started node responds, and raise if it exits first, as it does when its directory is unusable.

    Gives up silently after START_TIMEOUT_S, because replaying a long log can take longer.
    """
    with trio.move_on_after(START_TIMEOUT_S):
        while await cluster.report(name, START_POLL_INTERVAL_S) is None:
            report = await cluster.host.report(START_TIMEOUT_S)
            node = next((node for node in report.nodes if node.name == name), None)
            if node is None:
                raise CommandFailed(f"{name} is gone")
            if node.power in (Power.REFUSED, Power.EXITED):
                problem, advice = node.problem_and_advice
                raise CommandFailed(f"{name} is {node.power.value}: {problem}", advice=advice)
            await trio.sleep(START_POLL_INTERVAL_S)
