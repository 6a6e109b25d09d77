"""Implements `--timeout` of `stop` and `down`: kills the tasks that take longer to stop."""

from collections.abc import Awaitable, Callable

import trio

from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.waiting.polling import Poller
from swarmtui.commands.framework.concurrently import gather
from swarmtui.commands.framework.context import Context
from swarmtui.objects.states import TaskState
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.task_calls import SignalTask


async def stop_with_timeout(
    context: Context, timeout_s: float | None, stop: Callable[[], Awaitable[None]], service_id: str
) -> None:
    """Run `stop`, and kill the service's tasks that are still stopping after `timeout_s`."""
    if timeout_s is None:
        await stop()
        return
    killing = trio.CancelScope()

    async def stop_and_cancel() -> None:
        await stop()
        killing.cancel()

    async def kill_later() -> None:
        with killing:
            await trio.sleep(timeout_s)
            async for _ in Poller():
                await _kill_stopping_tasks(context, service_id)

    await gather(stop_and_cancel, kill_later)


async def _kill_stopping_tasks(context: Context, service_id: str) -> None:
    """Kill the service's tasks that are stopping. Killing any other task would count as a failure and restart it."""
    try:
        tables = await fetch(context, "task", "node", service_id=service_id)
        for task in tables.tasks:
            is_stopping = task.desired_state > TaskState.RUNNING and not task.status.state.is_terminal
            if is_stopping and task.node_id in tables.node_names:
                await context.cluster.ask(tables.node_names[task.node_id], SignalTask(task.id, "kill"))
    except ExpectedError:
        pass  # an unreachable node is fine: the grace period still applies
