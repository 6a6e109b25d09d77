"""Stops services before their dependencies during `down`, so an API can still reach its database while it exits.

The last in the order of dependencies are told to stop first, then those that only they needed, and so on; what is left ends with
its node. All of it takes a quorum, or the managers would restart what ends, and no longer than ENDING_LIMIT_S: a program that does
not end when told ends with its node as well.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable

import trio

from swarmtui.host.feed import View
from swarmtui.objects.dependencies import in_order, names_of
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState

ENDING_LIMIT_S = 30.0

StopTasks = Callable[[str, Iterable[str]], Awaitable[None]]
"""Tells a node, by its id, to stop these tasks; one that cannot be reached is passed over."""


async def end_dependents(
    view: Callable[[], View], changed: Callable[[], trio.Event], usable: Callable[[str], bool], stop: StopTasks
) -> bool:
    """Whether every task that runs and depends on another has ended within the limit. `usable`: whether a node
    has power, by its id."""

    def living(names: Iterable[str]) -> dict[str, list[str]]:
        wanted, found = set(names), defaultdict(list)
        for task in view().tasks.values():
            if task.service_name in wanted and _runs(task) and usable(task.node_id):
                found[task.node_id].append(task.id)
        return found

    specs = [service.spec for service in view().services.values()]
    depends_on = names_of(specs)
    with trio.move_on_after(ENDING_LIMIT_S) as waiting:
        for names in in_order(depends_on, depends_on)[:0:-1]:
            async with trio.open_nursery() as nursery:
                for node_id, ids in living(names).items():
                    nursery.start_soon(stop, node_id, ids)
            while True:
                change = changed()
                if not living(names):
                    break
                await change.wait()
    return not waiting.cancelled_caught


def _runs(task: Task) -> bool:
    return TaskState.STARTING <= task.status.state <= TaskState.RUNNING
