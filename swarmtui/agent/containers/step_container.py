"""Runs one `pre_start` step in a temporary container, which has the settings and mounts of its task's container.

Its output goes into the task's log. It is recorded separately, so that an error never quotes another program's line.
"""

import contextlib
from collections.abc import Mapping
from typing import Any

import attrs
import trio

from swarmtui.agent.containers.cleanup import REMOVE_LIMIT_S
from swarmtui.agent.containers.cluster_lock import AddressUse, address_lock
from swarmtui.agent.containers.networks import Networking, prepare_step_networking
from swarmtui.agent.containers.options import create_container
from swarmtui.agent.containers.outages import retry_while_engine_down
from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.containers.state import inspect_state
from swarmtui.agent.containers.streams import ContainerStreams
from swarmtui.agent.launcher.client import LauncherLink
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.agent.task.executor import OnProgress, StepFailed
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import CLUSTER, DIRECTORY, NODE, PROJECT, RUN, SERVICE, STEP, TASK, TEMPORARY
from swarmtui.engine.signal_numbers import signal_number
from swarmtui.objects.notations import merge_env
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.specs import Hook
from swarmtui.objects.stacks import STACK_LABEL
from swarmtui.objects.states import TaskCause
from swarmtui.util.exception_groups import open_unwrapping_nursery

STOP_SIGNAL = "SIGTERM"  # The service's `stop_signal` is meant for another program.
# With the other labels, a dependent or a proxy such as Traefik would take the step for the service's container.
_INHERITED_LABELS = (CLUSTER, NODE, RUN, TASK, PROJECT, DIRECTORY, TEMPORARY, STACK_LABEL)
_FIELDS_OF_SERVICE = ("Entrypoint", "Cmd", "ExposedPorts", "MacAddress", "Tty", "OpenStdin")


class StepContainer:
    def __init__(
        self,
        plan: ContainerPlan,
        position: int,
        engine: Engine,
        launcher: LauncherLink,
        env: TaskEnvironment,
        on_progress: OnProgress,
    ) -> None:
        self.key = f"pre_start[{position}]"
        self._position = position
        self._step = plan.task.spec.container_spec.pre_start[position]
        if self._step.image == plan.task.spec.container_spec.image:
            self._step = attrs.evolve(self._step, image="")  # so that it gets the service's pin and platform
        self._name = f"{plan.name}-pre_start-{position}"  # Unlike the ID, it is known even if a response is lost.
        self._config = step_config(self._step, plan.config)
        self._plan = plan
        self._engine = engine
        self._env = env
        self._on_progress = on_progress
        self._streams = ContainerStreams(engine, launcher, is_terminal=False)
        self._networking = Networking()
        self._last_line = ""  # of its standard error, once it is removed

    async def run(self) -> None:
        """Run the step and remove it. Raises StepFailed. After a cancellation, call `stop` and `remove`."""
        await self._streams.start_recording(self._plan.task.id, self._plan.output)
        try:
            failure = await retry_while_engine_down(self._engine, self._on_progress, self._run_to_exit)
        except (EngineRefused, OSError) as error:
            await self.remove()
            raise StepFailed(f"{self.key} could not be run", str(error)) from None
        await self.remove()
        if failure:
            raise StepFailed(f"{self.key} {failure}", self._last_line)

    async def _run_to_exit(self) -> str:
        """Return how the step has failed, or "". Raises EngineAway, and can then be called again."""
        state = await inspect_state(self._engine, self._name)
        self._on_progress(f"runs {self.key}", cause=TaskCause.RUNS_STEP, detail=str(self._position))
        if state.is_running:
            await self._streams.attach(self._name)
        else:
            if state.exists:  # Its exit code proves nothing: a restarting engine stops containers without an event.
                await self._engine.remove(self._name, with_volumes=True)
            await self._create_and_start()
        code = await self._wait_for_exit()
        state = await inspect_state(self._engine, self._name)
        if signal_number(STOP_SIGNAL) in await self._engine.received_signals(self._name, state.started_at):
            return "was stopped by another program"  # Many programs then exit with 0, although their work is not done.
        if code and state.is_oom_killed:
            return f"ran out of memory, and exited with code {code}"
        return f"exited with code {code}" if code else ""

    async def _create_and_start(self) -> None:
        self._networking = await prepare_step_networking(self._engine, self._env, self._plan)
        spec = self._plan.task.spec
        if self._step.image:
            spec = attrs.evolve(spec, container_spec=attrs.evolve(spec.container_spec, platform=""))
        with trio.CancelScope(shield=True):  # The engine would finish a cancelled request after the removal.
            await create_container(self._engine, self._name, self._networking.add_to(self._config), spec, self._env)
        await self._networking.connect(self._engine, self._name)
        await self._streams.attach(self._name)
        async with address_lock(self._env, AddressUse.TAKE):
            with trio.CancelScope(shield=True):
                await self._engine.start(self._name)

    async def _wait_for_exit(self) -> int:
        async with open_unwrapping_nursery() as nursery:
            if self._networking.hosts is not None:
                nursery.start_soon(self._networking.keep_hosts_updated, self._engine, self._name)
            await self._streams.copy_output()
            code = await self._engine.wait(self._name)
            nursery.cancel_scope.cancel()
        return code

    async def stop(self) -> bool:
        """Send the stop signal. Return False if the step still runs after the service's grace period."""
        grace_s = self._plan.task.spec.container_spec.stop_grace_period_ns / SECOND_NS
        with trio.move_on_after(grace_s) as grace, contextlib.suppress(EngineAway, EngineRefused):
            await self._streams.attach(self._name)  # The cancellation of `run` has broken the earlier stream.
            await self._engine.signal(self._name, STOP_SIGNAL)
            await self._wait_for_exit()
        return not grace.cancelled_caught

    async def remove(self) -> None:
        """Remove the container, even if it runs, and finish recording its output."""
        with trio.CancelScope(shield=True):
            await self._streams.detach()
            with trio.move_on_after(REMOVE_LIMIT_S), contextlib.suppress(EngineAway, EngineRefused):
                # This deletes only the volumes that the step's own image declares. The task's container has the others.
                await self._engine.remove(self._name, with_volumes=True)
            self._last_line = await self._streams.finish_recording()


def step_config(step: Hook, service: Mapping[str, Any]) -> dict[str, Any]:
    """Return the service's request without its program, ports and identity, and with the step's own settings."""
    config = {field: value for field, value in service.items() if field not in _FIELDS_OF_SERVICE}
    labels = {key: value for key, value in service["Labels"].items() if key in _INHERITED_LABELS}
    config["Labels"] = {**labels, STEP: service["Labels"][SERVICE]}
    config["Env"] = list(merge_env(service["Env"], step.env))
    config["User"] = step.user or service["User"]
    config["WorkingDir"] = step.dir or service["WorkingDir"]
    config["StopSignal"] = STOP_SIGNAL
    config["HostConfig"] = {**service["HostConfig"], "PortBindings": {}}
    if step.privileged:
        config["HostConfig"]["Privileged"] = True
    if step.image:
        config["Image"] = step.image
    if step.command:
        config["Cmd"] = list(step.command)
    return config
