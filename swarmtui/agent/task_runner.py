"""Takes one task through Swarm's states, from ACCEPTED to a terminal state (swarmkit api/types.proto).

    ACCEPTED -> PREPARING -> READY -> STARTING -> RUNNING -> COMPLETE | FAILED
                    |          |          |          |
                    +----------+----------+----------+-----> SHUTDOWN, once that is the desired state
                    +-> REJECTED (an error before the start; later errors give FAILED)

The desired state only advances: READY prepares the task, RUNNING starts it, and SHUTDOWN or REMOVE stops it. Before any
stop, the task gets time to finish its requests (`port_drain`), and leaves its service's names. It gets its stop
signal only once.

A task stays READY while its predecessor still uses its data (`task.volume_claims`), and STARTING until its `post_start`
hooks have run and its health check passes. A task that becomes unhealthy is stopped and marked FAILED. It keeps running
instead, with the failure in its status, if it is a Compose container or if nothing would replace it (because of its
restart policy, or for lack of a leader).

A task created by an update is reported once more when it has been healthy for its monitor period. A task is
*on trial* if it has no health check, and an update or a move waits for it to prove healthy. It is reported once more
when it has run for HEALTHY_AFTER_S.
"""

from __future__ import annotations

import contextlib
import logging
import math
import time
from collections.abc import Awaitable, Callable, Mapping
from typing import Any

import attrs
import trio

from swarmtui.agent.health import HealthState, TaskHealth
from swarmtui.agent.task.executor import Executor, Exit, TaskAction, TaskFailed, TaskRejected, Workload
from swarmtui.agent.task.volume_claims import VolumeClaims, WritableVolume
from swarmtui.agent.task_secrets import TaskSecrets
from swarmtui.objects.compose_containers import is_compose_container
from swarmtui.objects.health import CHECK_FAILED, HEALTHY_AFTER_S, UNHEALTHY, HealthTiming, health_timing
from swarmtui.objects.records import NOT_STARTED, Task, TaskStatus
from swarmtui.objects.slots.restart_rule import is_last_attempt
from swarmtui.objects.specs import PortConfig
from swarmtui.objects.states import TaskCause, TaskState
from swarmtui.util.exception_groups import primary_error
from swarmtui.util.threads import run_in_thread

HEALTH_REPORT_INTERVAL_S = 2.0  # minimum time between reports of a starting task's failed health checks
MONITOR_STEP_S = 0.2
CLAIM_RETRY_S = 0.1
LOG = logging.getLogger(__name__)

MESSAGES = {
    TaskState.ACCEPTED: "accepted",
    TaskState.PREPARING: "preparing",
    TaskState.READY: "prepared",
    TaskState.STARTING: "starting",
    TaskState.RUNNING: "started",
    TaskState.COMPLETE: "finished",
    TaskState.SHUTDOWN: "shutdown",
    TaskState.FAILED: "failed",
    TaskState.REJECTED: "rejected",
}


class TaskRunner:
    """Runs one task from its assignment to its exit.

    `report` queues a status for the leader, `persist` saves one to disk, and `warn` logs a warning. `addresses` returns
    the current addresses of the published services. `drain` is `PortDrain.drain`.
    """

    def __init__(
        self,
        task: Task,
        executor: Executor,
        addresses: Callable[[], Mapping[str, str]],
        report: Callable[[Task, TaskStatus], None],
        persist: Callable[[Task, TaskStatus], Awaitable[None]],
        warn: Callable[[Task, str], None],
        has_leader: Callable[[], bool] = lambda: True,
        secrets: TaskSecrets | None = None,
        drain: Callable[[Task], Awaitable[bool]] | None = None,
        claims: VolumeClaims | None = None,
    ) -> None:
        self.task = task
        self.status = TaskStatus()
        self._desired_state = task.desired_state
        self._changed = trio.Event()
        self._executor = executor
        self._addresses = addresses
        self._report = report
        self._persist = persist
        self._warn = warn
        self._has_leader = has_leader
        self._secrets = secrets
        self._drain = drain
        self._claims = claims
        self._workload: Workload | None = None
        self._nursery: trio.Nursery | None = None
        self._is_paused = False  # whether health checks are suspended, by a user's action or an engine outage
        self._has_started = False  # whether the program runs, and its `post_start` hooks have succeeded
        self._is_stopping = False
        self._is_ended_by_user = False
        self._health_failure = ""  # the health check error that caused the task to be stopped, if any
        self._healthy_from = math.inf  # when the task first counted as healthy, on trio's clock
        self._last_passed_at = 0.0  # when the health check last passed
        self._probe_failed = False  # whether the latest probe failed

    @property
    def engine_and_container_id(self) -> tuple[str, str]:
        """The engine's address and the container's ID, or two empty strings if there is no container."""
        return self._workload.engine_and_container_id if self._workload is not None else ("", "")

    def set_desired_state(self, desired: TaskState) -> None:
        """Advance the desired state. An earlier state than the current one is ignored."""
        if desired >= self._desired_state:
            self._desired_state = desired
            self._wake()

    def stop_with_node(self) -> None:
        """Stop the task because its node is stopping. Report that first, since the leader still expects it to run."""
        if TaskState.STARTING <= self.status.state <= TaskState.RUNNING and not self.status.error:
            self._amend_status(cause=TaskCause.NODE_STOPPING.value, detail="")
        self.set_desired_state(TaskState.SHUTDOWN)

    async def apply_action(self, action: TaskAction) -> None:
        """Apply a user's action to the task. Raises TaskFailed if it is not running."""
        if self._workload is None or self._nursery is None or (action is TaskAction.PAUSE and not self._has_started):
            raise TaskFailed(f"{self.task.name} is not running: it is {self.status.state.word.lower()}")
        self._set_paused(action is not TaskAction.RESUME)  # A stop or kill also suspends health checks.
        self._is_ended_by_user = self._is_ended_by_user or action in (TaskAction.STOP, TaskAction.KILL)
        if action is TaskAction.STOP:
            self._nursery.start_soon(self._stop, self._workload)
        else:
            await self._workload.apply_action(action)
        self._report_pause(action is TaskAction.PAUSE)

    def _report_pause(self, is_paused: bool) -> None:
        if is_paused != bool(self.status.paused_at) and not self.status.state.is_terminal:
            self._amend_status(paused_at=time.time() if is_paused else 0.0)

    def _amend_status(self, **changes: Any) -> None:
        """Change some fields of the status and report it, without a change of state."""
        # The store requires a later timestamp. Add the minimum, because it is displayed as the task's start time.
        timestamp = math.nextafter(self.status.timestamp, math.inf)
        self.status = attrs.evolve(self.status, timestamp=timestamp, **changes)
        self._report(self.task, self.status)

    async def run(self) -> None:
        """Run the task until all its processes have exited. Cancelling does not kill them; the launcher does."""
        try:
            await self._prepare_and_run()
        except TaskRejected as error:
            await self._finish(TaskState.REJECTED, error=str(error))
        except TaskFailed as error:
            await self._finish(TaskState.FAILED, NOT_STARTED, error=str(error), cause=TaskCause.NOT_STARTED)
        except Exception as error:  # A bug must fail only this task, not crash each node that it is assigned to.
            LOG.exception("task %s", self.task.id)
            await self._kill_workload()
            await self._finish(TaskState.FAILED, error=f"task: internal error: {primary_error(error)!r}")
        finally:
            if self._workload is not None:
                self._workload.release()
            if self._claims is not None and self._claims.has_claim(self.task):
                with trio.CancelScope(shield=True):
                    await run_in_thread(self._claims.release, self.task)

    async def _kill_workload(self) -> None:
        with contextlib.suppress(TaskFailed):
            if self._workload is not None:
                await self._workload.apply_action(TaskAction.KILL)

    async def _prepare_and_run(self) -> None:
        """Prepare the task, start it when the leader wants it running, and report how it exits."""
        if self._should_stop():
            await self._finish(TaskState.SHUTDOWN)
            return
        self._set_state(TaskState.ACCEPTED)
        self._set_state(TaskState.PREPARING)
        self._workload = await self._prepare()
        if self._workload is not None:
            for note in self._workload.notes:
                self._warn(self.task, note)
            self.status = attrs.evolve(self.status, image_id=self._workload.image_id)
            self._set_state(TaskState.READY, port=self._workload.port, ports=self._workload.ports)
            await self._wait_until(lambda: self._desired_state >= TaskState.RUNNING)
            await self._claim_volumes(self._workload.volumes)
        if self._workload is None or self._should_stop():
            await self._finish(TaskState.SHUTDOWN)
            return
        self._set_state(TaskState.STARTING)
        await self._persist(self.task, self.status)
        pid = await self._workload.start()
        # Read the ports after the start, because a reused container keeps its old ones.
        self.status = attrs.evolve(self.status, port=self._workload.port, ports=self._workload.ports)
        if self.task.spec.container_spec.post_start:
            self._set_state(TaskState.STARTING, "runs its post_start hook")
        outcome = await self._wait_for_exit(self._workload, pid)
        self.status = attrs.evolve(self.status, container_id=self.engine_and_container_id[1])
        await self._finish_with_exit(outcome)

    async def _report_start_and_check_health(self, workload: Workload, pid: int) -> None:
        await workload.wait_until_started()
        self._has_started = True
        self._wake()
        check = workload.check
        health = "" if check is None else HealthState.STARTING.value
        self.status = attrs.evolve(self.status, container_id=workload.engine_and_container_id[1], health=health)
        if check is None:
            self._set_state(TaskState.RUNNING, pid=pid)
            self._healthy_from = trio.current_time() + HEALTHY_AFTER_S
        else:
            self._set_state(TaskState.STARTING, "not healthy yet", pid=pid, cause=TaskCause.AWAITS_HEALTH)
            await self._stop_when_unhealthy(workload, health_timing(check))

    async def _claim_volumes(self, volumes: tuple[WritableVolume, ...]) -> None:
        """Wait until the task may write to its volumes, or should shut down. Raises TaskRejected."""
        while self._claims is not None and volumes and not self._should_stop():
            try:
                conflict = await run_in_thread(self._claims.try_claim, self.task, volumes)
            except OSError as error:
                raise TaskRejected(f"cannot claim the task's volumes: {error.strerror or error}") from None
            if conflict is None:
                return
            if (failure := self._mask_secrets(str(conflict))) != self.status.error:
                self._set_state(TaskState.READY, "waits for its volume", error=failure)
            await trio.sleep(CLAIM_RETRY_S)

    async def _wait_for_exit(self, workload: Workload, pid: int) -> Exit:
        """Wait for the task to exit, and stop it if it should shut down or becomes unhealthy."""
        async with trio.open_nursery() as nursery:
            self._nursery = nursery
            nursery.start_soon(self._stop_when_requested, workload)
            nursery.start_soon(self._report_start_and_check_health, workload, pid)
            if self.task.monitor_s:
                nursery.start_soon(self._report_after_monitor_period)
            if self.task.on_trial:
                nursery.start_soon(self._report_after_trial)
            outcome = await workload.wait()
            self._nursery = None
            nursery.cancel_scope.cancel()
        return outcome

    async def _stop_when_requested(self, workload: Workload) -> None:
        await self._wait_until(self._should_stop)
        await self._stop(workload)

    async def _stop(self, workload: Workload) -> None:
        if self._is_stopping:
            return  # Many programs take a second signal as an order to exit at once.
        self._is_stopping = True
        if self._drain is not None and await self._drain(self.task):
            await workload.leave_service()
        await workload.stop()

    async def _stop_when_unhealthy(self, workload: Workload, timing: HealthTiming) -> None:
        """Run and report health checks until the task is unhealthy and would be replaced, and then stop it."""
        health = TaskHealth(timing, trio.current_time())
        while health.state is not HealthState.UNHEALTHY or not self._would_be_replaced():
            await trio.sleep_until(health.next_probe_at)
            if self._is_paused:
                paused_at = trio.current_time()
                await self._wait_until(lambda: not self._is_paused)
                health.extend_start_period(trio.current_time() - paused_at, trio.current_time())
            began = trio.current_time()
            failure = f"the health check timed out after {timing.timeout_s:g} s"
            with trio.move_on_after(timing.timeout_s):
                failure = await workload.probe()
            now = trio.current_time()
            if not (failure or self._is_paused or self._is_stopping):
                failure = await workload.set_healthy(True)  # before the report, which lets an update stop the old task
            if self._should_stop():
                return
            if not self._is_paused:
                health.record_probe(began, now, failure)
                self._probe_failed = bool(failure)
                if not failure:
                    self._last_passed_at = now
                    self._healthy_from = min(now, self._healthy_from)
                self._report_health(health)
                if health.state is HealthState.UNHEALTHY and not self._would_be_replaced():
                    await workload.set_healthy(False)  # The next probe repeats this if it fails.
        self._health_failure = health.failure
        await self._stop(workload)

    async def _report_after_monitor_period(self) -> None:
        await self._wait_until_healthy_for(self.task.monitor_s)
        self._amend_status(passed_monitor=True)

    async def _report_after_trial(self) -> None:
        await self._wait_until(lambda: self._has_started)
        await self._wait_until_healthy_for(HEALTHY_AFTER_S)
        self._amend_status(passed_trial=True)

    async def _wait_until_healthy_for(self, period_s: float) -> None:
        """Wait until the task has been healthy for this long.

        This counts short sleeps instead of reading the clock, so that time during which the node was frozen is not
        counted.
        """
        steps = math.ceil(period_s / MONITOR_STEP_S)
        healthy_steps = 0
        while healthy_steps < steps:
            was_healthy = self._is_healthy()
            await trio.sleep(period_s / steps)
            if self.status.error:
                healthy_steps = 0
            elif was_healthy and self._is_healthy():
                healthy_steps += 1

    def _is_healthy(self) -> bool:
        if self.status.state is not TaskState.RUNNING:
            return False
        return not (self._probe_failed or self._is_paused or self._should_stop())

    def _would_be_replaced(self) -> bool:
        """Whether stopping this task for being unhealthy would get it replaced. Compose never replaces a container."""
        if is_compose_container(self.task.spec):
            return False
        return not is_last_attempt(self.task) and self._has_leader()

    def _report_health(self, health: TaskHealth) -> None:
        """Report a change of health. While the task starts, also report changed probe failures, at a limited rate."""
        state = self.status.state
        pid = self.status.pid
        self.status = attrs.evolve(self.status, health=health.state.value)
        if health.state is HealthState.HEALTHY:
            if state is TaskState.STARTING or self.status.error:
                self._set_state(TaskState.RUNNING, "is healthy", pid=pid)
        elif health.state is HealthState.UNHEALTHY:
            if not self.status.error:
                error = f"{UNHEALTHY}{health.failure}"
                self._set_state(state, CHECK_FAILED, pid=pid, error=error, cause=TaskCause.CHECK_FAILED)
        elif self._should_report_probe_failure(health.failure):
            message = f"not healthy yet: {health.failure}"
            self._set_state(state, message, pid=pid, cause=TaskCause.AWAITS_HEALTH, detail=health.failure)

    def _should_report_probe_failure(self, failure: str) -> bool:
        """Whether the failure differs from the reported one, and the last report is old enough."""
        is_due = time.time() - self.status.timestamp >= HEALTH_REPORT_INTERVAL_S
        return is_due and self._mask_secrets(failure) not in ("", self.status.detail)

    def _on_progress(self, text: str, trouble: str = "", pull: str = "") -> None:
        """Report an executor's progress. Health checks pause while `trouble`, such as an engine outage, is set."""
        if self.status.state.is_terminal:
            return
        self._set_paused(bool(trouble))
        state = self.status.state
        pid = self.status.pid
        if trouble:
            self._set_state(state, text, pid=pid, error=f"{UNHEALTHY}{trouble}", cause=TaskCause.OUTAGE)
        else:
            self._set_state(state, text, pid=pid, cause=TaskCause.PULLING if pull else TaskCause.NONE, detail=pull)

    def _set_paused(self, paused: bool) -> None:
        self._is_paused = paused
        self._wake()

    def _wake(self) -> None:
        self._changed.set()
        self._changed = trio.Event()

    def _should_stop(self) -> bool:
        return self._desired_state >= TaskState.SHUTDOWN

    async def _wait_until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            await self._changed.wait()

    async def _prepare(self) -> Workload | None:
        """Fetch the secrets and prepare the task. Return None if the task is shut down in the meantime."""
        addresses = self._addresses()
        workload: Workload | None = None
        rejection: TaskRejected | None = None

        async def cancel_on_shutdown(scope: trio.CancelScope) -> None:
            await self._wait_until(self._should_stop)
            scope.cancel()

        async with trio.open_nursery() as nursery:
            nursery.start_soon(cancel_on_shutdown, nursery.cancel_scope)
            try:
                if self._secrets is not None:
                    await self._secrets.install(self.task)
                workload = await self._executor.prepare(self.task, addresses, self._on_progress)
            except TaskRejected as error:
                rejection = error
            nursery.cancel_scope.cancel()
        if workload is None and rejection is not None:
            raise rejection
        return workload

    # ---- states ----

    async def _finish_with_exit(self, outcome: Exit) -> None:
        """Enter the terminal state that fits how the task exited and why it was stopped."""
        if outcome.lost:
            await self._finish(TaskState.FAILED, error=outcome.error)
        elif self._health_failure:  # even if a rollback has asked it to stop since
            error = f"{UNHEALTHY}{self._health_failure}"
            await self._finish(TaskState.FAILED, exit_code=outcome.code, error=error, cause=TaskCause.CHECK_FAILED)
        elif self._should_stop() and (outcome.reason or outcome.exceeded_limit):
            await self._finish_as_reported(TaskState.SHUTDOWN, outcome)
        elif self._should_stop() and self.status.cause == TaskCause.CHECK_FAILED:
            error = self.status.error
            await self._finish(TaskState.SHUTDOWN, exit_code=outcome.code, error=error, cause=TaskCause.CHECK_FAILED)
        elif self._should_stop():
            await self._finish(TaskState.SHUTDOWN, exit_code=outcome.code)
        elif outcome.code == 0:
            await self._finish_as_reported(TaskState.COMPLETE, outcome)
        else:
            await self._finish_as_reported(TaskState.FAILED, outcome)

    async def _finish_as_reported(self, state: TaskState, outcome: Exit) -> None:
        """Enter a terminal state, with the error that the exit itself gives."""
        cause = TaskCause.EXITED if outcome.is_non_zero else TaskCause.NONE
        detail = outcome.detail if outcome.is_non_zero else ""
        await self._finish(state, exit_code=outcome.code, error=outcome.error, cause=cause, detail=detail)

    async def _finish(
        self,
        state: TaskState,
        message: str = "",
        *,
        error: str = "",
        exit_code: int | None = None,
        cause: TaskCause = TaskCause.NONE,
        detail: str = "",
    ) -> None:
        """Enter a terminal state. It is saved before it is reported, so that a restarted node cannot contradict it."""
        healthy_to = self._last_passed_at if self._health_failure else trio.current_time()
        final_status = attrs.evolve(
            self.status,
            state=state,
            timestamp=time.time(),
            message=message or MESSAGES[state],
            error=self._mask_secrets(error),
            cause=cause.value,
            detail=self._mask_secrets(detail),
            exit_code=exit_code,
            health="",
            paused_at=0.0,
            ended_by_user=self._is_ended_by_user,
            healthy_s=max(0.0, healthy_to - self._healthy_from),
        )
        with trio.CancelScope(shield=True):
            if self._secrets is not None:
                await self._secrets.remove(self.task)
            await self._persist(self.task, final_status)
        self.status = final_status
        self._report(self.task, final_status)

    def _mask_secrets(self, text: str) -> str:
        return self._secrets.mask(self.task, text) if self._secrets is not None else text

    def _set_state(
        self,
        state: TaskState,
        message: str = "",
        *,
        pid: int = 0,
        port: int | None = None,
        ports: tuple[PortConfig, ...] | None = None,
        error: str = "",
        cause: TaskCause = TaskCause.NONE,
        detail: str = "",
    ) -> None:
        port = self.status.port if port is None else port
        ports = self.status.ports if ports is None else ports
        message = self._mask_secrets(message)
        error = self._mask_secrets(error)
        self.status = attrs.evolve(
            self.status,
            state=state,
            timestamp=time.time(),
            message=message or MESSAGES[state],
            error=error,
            cause=cause.value,
            detail=self._mask_secrets(detail),
            pid=pid,
            port=port,
            ports=ports,
        )
        self._report(self.task, self.status)
