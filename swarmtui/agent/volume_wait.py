"""Keeps a task from starting while its predecessor still uses its volumes. Swarm does not wait for that."""

from collections.abc import Callable

import trio

from swarmtui.agent.status_reporter import StatusReporter
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.agent.task.volume_claims import VolumeClaims, WritableVolume
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskCause, TaskState
from swarmtui.util.threads import run_in_thread

CLAIM_RETRY_S = 0.1


async def wait_for_volumes(
    claims: VolumeClaims,
    task: Task,
    volumes: tuple[WritableVolume, ...],
    status: StatusReporter,
    should_stop: Callable[[], bool],
) -> None:
    """Wait until the task has claimed its volumes, or should shut down. Raises TaskRejected."""
    while volumes and not should_stop():
        try:
            conflict = await run_in_thread(claims.try_claim, task, volumes)
        except OSError as error:
            raise TaskRejected(f"cannot claim the task's volumes: {error.strerror or error}") from None
        if conflict is None:
            return
        failure = status.mask_secrets(str(conflict))
        if failure != status.current.error:
            status.set_state(
                TaskState.READY,
                "waits for its volume",
                error=failure,
                cause=TaskCause.AWAITS_VOLUME,
                detail=conflict.awaited,
            )
        await trio.sleep(CLAIM_RETRY_S)


async def release_volumes(claims: VolumeClaims, task: Task) -> None:
    """Release the task's claim, if it has one, even if the caller is cancelled."""
    if claims.has_claim(task):
        with trio.CancelScope(shield=True):
            await run_in_thread(claims.release, task)
