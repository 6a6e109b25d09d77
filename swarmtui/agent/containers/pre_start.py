"""Runs a service's `pre_start` steps once for all its replicas.

A task with a new container takes its service's lock, and holds it until that container has started. It runs the steps
unless a container of its version is running, or another replica has just run them (`StepRun`). If they failed there,
this task fails too.

The kernel releases the lock of a node that dies. The next holder first removes the step that such a node has left, so
two runs never overlap.
"""

import contextlib
import hashlib
import json
from collections.abc import AsyncIterator, Mapping
from functools import partial

import attrs
import trio

from swarmtui.agent.containers.cluster_lock import steps_lock
from swarmtui.agent.containers.images import ensure_step_images
from swarmtui.agent.containers.outages import retry_while_engine_down
from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.containers.sharing import RUNNING
from swarmtui.agent.containers.step_container import StepContainer
from swarmtui.agent.launcher.client import LauncherLink
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.agent.task.executor import OnProgress, StepFailed, TaskAction
from swarmtui.datadir.markers.step_runs import StepRun, step_run_marker
from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.labels import CLUSTER, RENEWAL, STEP, VERSION
from swarmtui.objects.records import Task
from swarmtui.objects.secret_references import without_values
from swarmtui.objects.specs import TaskSpec, fields_for_digest
from swarmtui.objects.states import TaskCause


def version_digest(task: Task, image_id: str) -> str:
    """Return a digest that is equal for the tasks that can share a run of the steps."""
    spec = TaskSpec(container_spec=without_values(task.spec.container_spec), resources=task.spec.resources)
    ports = [attrs.asdict(port) for port in task.ports]
    fields = [task.service_id, fields_for_digest(spec), ports, image_id, task.job_iteration]
    return hashlib.sha256(json.dumps(fields, sort_keys=True).encode()).hexdigest()


async def pull_step_images_early(
    engine: Engine, env: TaskEnvironment, task: Task, labels: Mapping[str, str], on_progress: OnProgress
) -> None:
    """Pull the steps' images while the task is prepared, unless it may start without steps. Raises TaskRejected.

    The pull then overlaps the wait for dependencies and for the old task. `labels` are those of the task's container.
    """
    last_run = step_run_marker(env.state_directory, task.service_name).read()
    if last_run is not None and last_run.applies_to(task, labels[VERSION]):
        return

    async def pull() -> None:
        try:
            if await engine.containers(_labels_of_version(task, labels)):  # a replica, or a container to reuse
                return
        except EngineRefused:
            return  # The start pulls them, or reports the refusal.
        await ensure_step_images(engine, task.spec.container_spec, env.shell_variables, on_progress)

    await retry_while_engine_down(engine, on_progress, pull)


def _labels_of_version(task: Task, labels: Mapping[str, str]) -> dict[str, str]:
    """Return the labels of the containers that share a run of the steps with this task's container."""
    # A rollback, which needs its pin, undoes any forced update too.
    keys = (CLUSTER, VERSION) if task.needs_pin else (CLUSTER, VERSION, RENEWAL)
    return {key: labels[key] for key in keys}


class PreStart:
    """One task's part in running the steps."""

    def __init__(self, engine: Engine, launcher: LauncherLink, env: TaskEnvironment, on_progress: OnProgress) -> None:
        self._engine = engine
        self._launcher = launcher
        self._env = env
        self._on_progress = on_progress
        self._run_scope = trio.CancelScope()
        self._grace_scope = trio.CancelScope()
        self._step: StepContainer | None = None  # the one that has not finished yet
        self._has_passed = False

    def interrupt(self, action: TaskAction) -> bool:
        """Stop or kill the running step, and run no other. Return False if it is too late for that."""
        self._run_scope.cancel()
        if action is TaskAction.KILL:
            self._grace_scope.cancel()
        return not self._has_passed

    @contextlib.asynccontextmanager
    async def before_start(self, plan: ContainerPlan) -> AsyncIterator[None]:
        """Run the steps if they are due. The block must start the task's container.

        Raises StepFailed and OSError, and TaskRejected if a step's image cannot be pulled.
        """
        async with contextlib.AsyncExitStack() as stack:
            with self._run_scope:
                await stack.enter_async_context(steps_lock(self._env, plan.task.service_name, self._report_wait))
                run = await self._run_if_due(plan)
            if self._run_scope.cancel_called:
                raise await self._stop_step()
            self._has_passed = True
            self._on_progress("")
            yield
            if run is not None:
                self._record(plan.task, attrs.evolve(run, started_slots=(*run.started_slots, plan.task.name)))

    def _report_wait(self) -> None:
        self._on_progress("waits for pre_start in another task", cause=TaskCause.AWAITS_STEPS)

    async def _run_if_due(self, plan: ContainerPlan) -> StepRun | None:
        """Return the successful run that the task relies on, or None if it relies on a running replica."""
        task = plan.task
        version = plan.config["Labels"][VERSION]
        await retry_while_engine_down(self._engine, self._on_progress, lambda: self._remove_abandoned_steps(task))
        last_run = step_run_marker(self._env.state_directory, task.service_name).read()
        if last_run is not None and last_run.applies_to(task, version):
            if last_run.error:
                raise StepFailed(last_run.error)
            return last_run
        if await retry_while_engine_down(self._engine, self._on_progress, lambda: self._has_running_replica(plan)):
            return None
        spec = task.spec.container_spec
        pull = partial(ensure_step_images, self._engine, spec, self._env.shell_variables, self._on_progress)
        await retry_while_engine_down(self._engine, self._on_progress, pull)
        self._record(task, None)
        run = StepRun(version, task.spec_version)
        try:
            await self._run_steps(plan)
        except StepFailed as failure:
            self._record(task, attrs.evolve(run, error=f"{failure.summary} in {task.name}"))
            raise
        self._record(task, run)
        return run

    def _record(self, task: Task, run: StepRun | None) -> None:
        with contextlib.suppress(OSError):  # On a full disk, another replica may repeat the steps.
            step_run_marker(self._env.state_directory, task.service_name).write(run, durable=False)

    async def _remove_abandoned_steps(self, task: Task) -> None:
        for container in await self._engine.containers({CLUSTER: self._env.manifest.id, STEP: task.service_name}):
            await self._engine.remove(container)

    async def _has_running_replica(self, plan: ContainerPlan) -> bool:
        labels = _labels_of_version(plan.task, plan.config["Labels"])
        return bool(await self._engine.list_containers(labels, status=RUNNING))

    async def _run_steps(self, plan: ContainerPlan) -> None:
        for position in range(len(plan.task.spec.container_spec.pre_start)):
            self._step = StepContainer(plan, position, self._engine, self._launcher, self._env, self._on_progress)
            await self._step.run()
            self._step = None

    async def _stop_step(self) -> StepFailed:
        """End the interrupted step, if there is one, and return the task's failure."""
        if self._step is None:
            return StepFailed("pre_start was stopped")
        has_outlasted_grace = False
        with self._grace_scope:
            has_outlasted_grace = not await self._step.stop()
        await self._step.remove()
        return StepFailed(f"{self._step.key} was stopped", has_outlasted_grace=has_outlasted_grace)
