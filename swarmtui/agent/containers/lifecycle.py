"""Creates, starts, watches, stops and removes one task's container.

The node copies the container's output into pipes that the launcher reads, so it is throttled like that of a process.

While the engine is unreachable, the task's status says so. The task keeps its container through an engine outage or
`docker restart`, and restarts it if the engine stopped it. A container that exited by itself is restarted only by a new
task (`reuse`).
"""

from __future__ import annotations

import contextlib
import os
import signal as signals
from collections.abc import Callable
from typing import Any

import attrs
import trio
from msgspec import Struct

from swarmtui.agent.containers.cleanup import record_engine, register_removal
from swarmtui.agent.containers.discovery import Discovery
from swarmtui.agent.containers.hooks import PostStart, run_hooks
from swarmtui.agent.containers.naming import rename_container
from swarmtui.agent.containers.networks import Networking, prepare_networking
from swarmtui.agent.containers.options import create_container
from swarmtui.agent.containers.outages import retry_while_engine_down
from swarmtui.agent.containers.probe import make_container_probe
from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.containers.reuse import ReusedContainer, StoppedContainers
from swarmtui.agent.containers.synced_files import copy_synced_files
from swarmtui.agent.containers.volumes import ensure_volumes, kill_abandoned_writers
from swarmtui.agent.launcher.client import Child, LauncherLink, LauncherLost, LauncherRefused
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.agent.task.executor import Exit, OnProgress, TaskAction, TaskFailed
from swarmtui.agent.task.volume_claims import WritableVolume
from swarmtui.engine.api import ContainerOutput, Engine, EngineAway, EngineRefused, Signals
from swarmtui.engine.labels import RUN, TASK
from swarmtui.engine.signal_numbers import signal_number
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.specs import HealthConfig, PortConfig
from swarmtui.util.out_of_memory import out_of_memory_text

KILL_LIMIT_S = 5.0  # how long to wait for the exit after SIGKILL
REMOVE_LIMIT_S = 10.0
SHUTDOWN_LIMIT_S = 15.0  # how long an engine waits for its containers when it shuts down
RESTART_LIMIT_S = 2.0  # how long `docker restart` may take between killing and starting a container
RESTART_POLL_S = 0.2
PROBE_WAIT_S = 3.0  # how long a pause waits for a running health check, whose command has certainly started by then
LAST_EVENTS_LIMIT_S = 1.0  # how long to wait for events that the engine sent before it became unreachable
EXIT_NOTICE_S = 1.0  # how long after a hook has failed the engine may take to report that the container has exited
KILLED_CODES = (137, 143, 255)  # exit codes after SIGKILL, SIGTERM, and a crash of the engine's machine
CANNOT_RUN = 125  # the exit code of `docker run` when it cannot run a container


class _Restarted(Struct, frozen=True):
    """The container was restarted from outside swarmtui."""

    finished_at: str  # when its previous run ended


class ContainerWorkload:
    """The `Workload` of a task that runs as a container."""

    def __init__(
        self,
        plan: ContainerPlan,
        engine: Engine,
        launcher: LauncherLink,
        env: TaskEnvironment,
        on_progress: OnProgress,
        release_ports: Callable[[], None],
        stopped: StoppedContainers,
    ) -> None:
        self._plan = plan
        self._engine = engine
        self._launcher = launcher
        self._env = env
        self._on_progress = on_progress
        self._release_ports = release_ports
        self._stopped_containers = stopped
        self._reused: ReusedContainer | None = None
        self._id = ""
        self._recording: Child | None = None  # the launcher's recording of the output, which ends with the pipes
        self._pipes: dict[int, trio.lowlevel.FdStream] = {}  # 1 is stdout and 2 is stderr, as in the engine
        self._output: ContainerOutput | None = None
        self._signal_events: Signals | None = None
        self._networking = Networking()
        self._discovery = Discovery(engine, env, plan, {})
        self._failure = ""  # why swarmtui stopped the container on its own initiative
        self._ended = trio.Event()
        self._wait_scope = trio.CancelScope()
        self._is_launcher_lost = False  # whether the launcher was killed
        self._is_stop_requested = False  # whether a stop or kill was requested
        self._is_interrupted = False  # whether the engine stopped the container because it was shutting down
        self._is_reported_stopped = False  # whether the task's status says that its container was stopped
        # The container does not exist yet, so the probe gets a function that returns its ID.
        self._probe = make_container_probe(plan, engine, lambda: self._id, launcher)
        self._probe_lock = trio.Lock()
        self._post_start = PostStart(engine, plan.task.spec.container_spec.post_start)

    @property
    def port(self) -> int:
        return self._plan.port

    @property
    def ports(self) -> tuple[PortConfig, ...]:
        return self._plan.ports

    @property
    def check(self) -> HealthConfig | None:
        return self._plan.check

    @property
    def engine_and_container_id(self) -> tuple[str, str]:
        return self._engine.address, self._id

    @property
    def volumes(self) -> tuple[WritableVolume, ...]:
        return self._plan.volumes

    @property
    def image_id(self) -> str:
        return self._plan.image_id

    @property
    def notes(self) -> tuple[str, ...]:
        return ()

    # ---- starting ----

    async def start(self) -> int:
        try:
            record_engine(self._engine, self._env, self._plan.config)
            await register_removal(self._engine, self._env, self._plan.config["Labels"][RUN], self._launcher)
        except (OSError, LauncherLost, LauncherRefused) as error:
            raise TaskFailed(f"cannot create the container: {error}") from None
        try:
            self._recording = await self._start_recording()
            await retry_while_engine_down(self._engine, self._on_progress, self._take_over_slot)
            await retry_while_engine_down(self._engine, self._on_progress, self._create_and_start)
        except (EngineRefused, LauncherLost, LauncherRefused, OSError) as error:
            with trio.CancelScope(shield=True):
                await self._close_streams()
                await self._finish_output()
                await self._remove(may_keep=self._reused is not None)
            raise TaskFailed(str(error)) from None
        return 0

    async def wait_until_started(self) -> None:
        await self._post_start.succeeded.wait()

    async def _take_over_slot(self) -> None:
        """Take over the slot's stopped container if it can be reused. The plan then has that container's ports."""
        self._plan, self._reused = await self._stopped_containers.take_over_slot(self._engine, self._plan)
        self._probe = make_container_probe(self._plan, self._engine, lambda: self._id, self._launcher)  # for new ports

    async def _start_recording(self) -> Child:
        """Create the output pipes and pass their read ends to the launcher."""
        out_read, out_write = os.pipe()
        err_read, err_write = os.pipe()
        try:
            child = await self._launcher.record(self._plan.task.id, str(self._plan.output), (out_read, err_read))
        except BaseException:
            for descriptor in (out_read, out_write, err_read, err_write):
                os.close(descriptor)
            raise
        os.close(out_read)
        os.close(err_read)
        self._pipes = {1: trio.lowlevel.FdStream(out_write), 2: trio.lowlevel.FdStream(err_write)}
        return child

    async def _create_and_start(self) -> None:
        """Create the container, attach to its output and start it, skipping the steps that are already done."""
        await self._close_streams()
        state = await self._inspect_state()
        if self._id and await self._has_finished(state):
            return
        if state is None:
            self._id = await self._create()
            self._discovery = Discovery(self._engine, self._env, self._plan, self._networking.discovery_endpoints)
        self._output = await self._engine.output(self._id, is_terminal=self._plan.config["Tty"])
        await self._subscribe_to_signals()
        if state is None or not state.get("Running"):
            await rename_container(self._engine, self._id, self._plan.config["Labels"])
            await self._networking.connect(self._engine, self._id)
            await copy_synced_files(self._engine, self._id, self._plan, self._env)
            await self._discovery.start(self._id)
            self._post_start.is_due = True
            await self._networking.add_own_name(self._engine, self._id)
        self._is_interrupted = False

    async def _subscribe_to_signals(self) -> None:
        """Prepare to learn whether the engine stops the container because it shuts down.

        A current Docker Engine accepts no request by then, and has forgotten its events when it is back. Podman leaves
        containers running when its service stops.
        """
        with contextlib.suppress(EngineRefused):
            if not await self._engine.is_podman():
                self._signal_events = await self._engine.signals(self._id)

    async def _note_interruption(self) -> None:
        """Set `_is_interrupted` if the engine sent the container its stop signal before becoming unreachable."""
        with contextlib.suppress(EngineAway):
            sent_signals = []
            if self._signal_events is not None:
                sent_signals = await self._signal_events.read(LAST_EVENTS_LIMIT_S)
            self._is_interrupted |= signal_number(self._plan.config["StopSignal"]) in sent_signals

    async def _has_finished(self, state: dict[str, Any] | None) -> bool:
        """Whether the container exited by itself while the engine was unreachable, and so must not be started again.

        A container that was removed meanwhile counts as finished: it may have done its work, so the restart policy
        decides.
        """
        if state is None:
            return True
        if state.get("Running"):
            return False
        if self._is_stop_requested:
            return True
        if self._reused is not None and state.get("StartedAt") == self._reused.started_at:
            return False  # The exit is the previous task's. This task has not started the container yet.
        if state.get("Status") == "created" or self._is_interrupted:
            return False
        return state.get("ExitCode") not in KILLED_CODES and not await self._got_stop_signal(state)

    async def _got_stop_signal(self, state: dict[str, Any]) -> bool:
        sent_signals = await self._engine.received_signals(self._id, state.get("StartedAt", ""))
        return signal_number(self._plan.config["StopSignal"]) in sent_signals

    async def _inspect_state(self) -> dict[str, Any] | None:
        """Return the container's `State` from the engine, or None if the container does not exist."""
        if not self._id:
            return None
        try:
            return dict((await self._engine.inspect(self._id))["State"])
        except EngineRefused as error:
            if error.status == 404:
                return None
            raise

    async def _create(self) -> str:
        """Prepare the volumes and networks. Return the ID of the reused container, or else of a new one."""
        await ensure_volumes(self._engine, self._plan.task, self._plan.config, self._env)
        await kill_abandoned_writers(self._engine, self._plan.task, self._plan.config, self._env)
        self._networking = await prepare_networking(self._engine, self._env, self._plan)
        if self._reused is not None:
            return self._reused.id
        config = self._networking.add_to(self._plan.config)
        spec = self._plan.task.spec
        try:
            return await create_container(self._engine, self._plan.name, config, spec, self._env)
        except EngineRefused as error:
            if error.status != 409:
                raise
            duplicates = await self._engine.containers({TASK: self._plan.task.id})
            if not duplicates:
                raise
            await self._engine.remove(duplicates[0])  # An earlier request succeeded, but its response was lost.
            return await create_container(self._engine, self._plan.name, config, spec, self._env)

    # ---- running ----

    async def wait(self) -> Exit:
        outcome = Exit(
            137, reason=f"{self._plan.name} may still be running: the engine did not stop it; see: docker ps"
        )
        try:
            with self._wait_scope:
                outcome = await self._wait_for_final_exit()
        finally:
            with trio.CancelScope(shield=True):
                await self._close_streams()
        with trio.CancelScope(shield=True):
            last_line = await self._finish_output()
            await self._remove(may_keep=not self._is_launcher_lost)
        self._ended.set()
        return attrs.evolve(outcome, last_line=last_line)

    async def _wait_for_final_exit(self) -> Exit:
        """Wait until the container exits for good, following it across restarts and engine outages."""
        while True:
            try:
                outcome = await self._wait_for_exit()
                if isinstance(outcome, Exit):
                    return outcome
                await self._read_log_since(outcome.finished_at)
                await self._subscribe_to_signals()
            except EngineAway:
                await self._note_interruption()
                try:
                    await retry_while_engine_down(self._engine, self._on_progress, self._create_and_start)
                except (EngineRefused, OSError) as error:
                    return Exit(CANNOT_RUN, reason=f"after reconnecting to the engine: {error}")
            if self._is_reported_stopped:
                self._on_progress("its container was started again")
                self._is_reported_stopped = False

    async def _read_log_since(self, time: str) -> None:
        """Read the output from the engine's log, since attaching would miss the first lines. Raises EngineAway."""
        await self._close_streams()
        is_terminal = self._plan.config["Tty"]
        try:
            self._output = await self._engine.logs(self._id, time, is_terminal=is_terminal)
        except EngineRefused:
            with contextlib.suppress(EngineRefused):  # `_wait_for_exit` reports a removed container.
                self._output = await self._engine.output(self._id, is_terminal=is_terminal)

    async def _wait_for_exit(self) -> Exit | _Restarted:
        """Wait until the container has exited and all its output is copied. Raises EngineAway."""
        copied = trio.Event()
        exited = trio.Event()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._copy_output, copied)
            nursery.start_soon(self._kill_if_launcher_dies)
            nursery.start_soon(self._watch_network_changes)
            nursery.start_soon(self._run_post_start, exited)
            outcome = await self._wait_for_outcome(exited)
            if not isinstance(outcome, EngineAway):
                await copied.wait()
            nursery.cancel_scope.cancel()
        if isinstance(outcome, EngineAway):
            raise outcome
        return outcome

    async def _wait_for_outcome(self, exited: trio.Event) -> Exit | _Restarted | EngineAway:
        """Wait for the container to exit, set `exited`, and return why it did or that it was restarted.

        An outage is returned instead of raised, because the caller's nursery would wrap it in an exception group.
        """
        try:
            code = await self._engine.wait(self._id)
            exited.set()
            state = await self._inspect_state() or {}
            if restarted := await self._wait_for_restart(state):
                return restarted
        except EngineAway as error:
            return error
        except EngineRefused as error:
            return Exit(137, reason=f"the container was removed externally: {error}")
        if self._is_launcher_lost:
            return Exit(code, lost=True)
        if self._failure:
            return Exit(code or CANNOT_RUN, reason=self._failure)
        if code == 0 and not self._is_stop_requested:
            hook_failure = await self._post_start.wait_for_failure()
            if hook_failure:
                return Exit(CANNOT_RUN, reason=hook_failure)
        limit = self._plan.task.spec.resources.limits.memory_bytes
        if await self._ran_out_of_memory(code, state):
            return Exit(code, cause=out_of_memory_text(limit))
        return Exit(code)

    async def _ran_out_of_memory(self, code: int, state: dict[str, Any]) -> bool:
        """Whether the kernel killed the container for its memory use.

        The engine learns of the kill and of the exit in either order. If the exit comes first, `OOMKilled` is false and
        only an event reports the kill.
        """
        if state.get("OOMKilled"):
            return True
        has_limit = self._plan.task.spec.resources.limits.memory_bytes > 0
        if code != 128 + signals.SIGKILL or not has_limit or self._is_stop_requested:
            return False
        return await self._engine.wait_for_oom_event(self._id, state.get("StartedAt", ""))

    async def _wait_for_restart(self, state: dict[str, Any]) -> _Restarted | None:
        """Wait for a container that was signalled from outside to start again. Return None if it stays stopped.

        The signal may come from `docker restart`, which starts the container again shortly. It may also come from an
        engine that is shutting down; in that case, EngineAway is raised once the engine is gone.
        """
        if state and not state.get("Running") and not self._is_stop_requested:
            sent_signals = await self._engine.received_signals(self._id, state.get("StartedAt", ""))
            self._is_interrupted = signal_number(self._plan.config["StopSignal"]) in sent_signals
            if not sent_signals:
                return None
            limit_s = SHUTDOWN_LIMIT_S if self._is_interrupted else RESTART_LIMIT_S
            deadline = trio.current_time() + limit_s
            started_at = state.get("StartedAt")
            if self._is_interrupted:
                trouble = "its container was stopped from outside"
                self._on_progress("waits for its container to start again", trouble, is_stopped=True)
                self._is_reported_stopped = True
            while True:
                state = await self._inspect_state() or {}
                if state.get("StartedAt") != started_at:
                    break
                if self._is_stop_requested or trio.current_time() >= deadline:
                    return None
                await trio.sleep(RESTART_POLL_S)
            is_restarted = bool(state)
        else:
            is_restarted = bool(state.get("Running"))
        self._is_interrupted = False
        return _Restarted(state.get("FinishedAt", "")) if is_restarted else None

    async def _copy_output(self, copied: trio.Event) -> None:
        if self._output is None:  # The container exited while the engine was unreachable.
            copied.set()
            return
        with contextlib.suppress(EngineAway, trio.BrokenResourceError):
            async for stream, data in self._output:
                if stream in self._pipes:
                    await self._pipes[stream].send_all(data)
        copied.set()

    async def _watch_network_changes(self) -> None:
        """Keep /etc/hosts up to date. If the container uses a peer's network, stop it when that peer restarts."""
        if self._networking.hosts:
            await self._networking.keep_hosts_updated(self._engine, self._id)
        elif peer := self._networking.peer:
            await peer.wait_until_replaced(self._engine)
            # Stop a container that has lost its network, and let the restart policy decide.
            await self._fail(f"lost its network because {peer.service} was restarted")

    async def _run_post_start(self, exited: trio.Event) -> None:
        """Run the `post_start` hooks, and stop the container if one fails.

        A hook also fails when the container exits under it. The exit is then the real cause, so a failure is reported
        only if no exit follows shortly.
        """
        if failure := await self._post_start.run(self._id):
            with trio.move_on_after(EXIT_NOTICE_S):
                await exited.wait()
                return
            await self._fail(failure)

    async def _fail(self, reason: str) -> None:
        """Stop the container, with `reason` as the error of its task, unless it is already being stopped."""
        if not self._is_stop_requested:
            self._failure = reason
            self._on_progress(f"is stopping: {reason}")
            await self.stop()

    async def _kill_if_launcher_dies(self) -> None:
        """Kill the container if the launcher dies. Only the launcher stores its output and cleans up after a crash."""
        assert self._recording is not None
        self._is_launcher_lost = (await self._recording.wait()).lost
        if self._is_launcher_lost:
            await self._try_action(TaskAction.KILL)

    async def _close_streams(self) -> None:
        if self._output is not None:
            await self._output.aclose()
            self._output = None
        if self._signal_events is not None:
            await self._signal_events.aclose()
            self._signal_events = None

    async def _finish_output(self) -> str:
        """Close the output pipes and return the last line of standard error."""
        for pipe in self._pipes.values():
            await pipe.aclose()
        if self._recording is None:
            return ""
        recording_exit = await self._recording.wait()
        return recording_exit.last_line

    async def _remove(self, *, may_keep: bool) -> None:
        """Remove the container. With `may_keep`, it may instead be kept for the slot's next task (`reuse`).

        Errors are ignored, because the node's next start removes any container that is left.
        """
        with trio.move_on_after(REMOVE_LIMIT_S), contextlib.suppress(EngineAway, EngineRefused):
            container = self._reused.id if self._reused else self._id
            if container:
                await self._stopped_containers.keep_or_remove(self._engine, self._plan, container, may_keep=may_keep)

    # ---- stopping and signals ----

    async def set_healthy(self, is_healthy: bool) -> str:
        return await self._discovery.set_healthy(self._id, is_healthy)

    async def leave_service(self) -> None:
        await self._discovery.leave(self._id)

    async def stop(self) -> None:
        spec = self._plan.task.spec.container_spec
        with trio.move_on_after(spec.stop_grace_period_ns / SECOND_NS):
            try:
                self._is_stop_requested = True  # The hook itself may make the container exit.
                if not self._is_reported_stopped:
                    await run_hooks(self._engine, self._id, "pre_stop", spec.pre_stop)
            except (EngineAway, EngineRefused) as error:
                self._on_progress(f"stopping anyway: {error}")
        grace_s = spec.stop_grace_period_ns / SECOND_NS
        for action, limit_s in ((TaskAction.STOP, grace_s), (TaskAction.KILL, KILL_LIMIT_S)):
            with trio.move_on_after(limit_s):
                await self._try_action(action)
                await self._ended.wait()
                return
        self._wait_scope.cancel()  # Even SIGKILL has had no effect, so make `wait` give up.
        await self._ended.wait()

    async def _try_action(self, action: TaskAction) -> None:
        """Apply an action. Failures are ignored, because `wait` handles exited containers and engine outages."""
        with contextlib.suppress(TaskFailed):
            await self.apply_action(action)

    async def apply_action(self, action: TaskAction) -> None:
        self._is_stop_requested = self._is_stop_requested or action in (TaskAction.STOP, TaskAction.KILL)
        try:
            match action:
                case TaskAction.KILL:
                    await self._engine.signal(self._id, "SIGKILL")
                case TaskAction.STOP:
                    await self._engine.signal(self._id, self._plan.config["StopSignal"])
                case TaskAction.PAUSE:
                    # If runc is frozen while it starts a command, the container can be neither resumed nor removed.
                    with trio.move_on_after(PROBE_WAIT_S):
                        await self._probe_lock.acquire()
                        self._probe_lock.release()
                    await self._engine.pause(self._id)
                case TaskAction.RESUME:
                    await self._engine.unpause(self._id)
        except (EngineAway, EngineRefused) as error:
            raise TaskFailed(str(error)) from None

    async def probe(self) -> str:
        async with self._probe_lock:
            return await self._probe()

    def release(self) -> None:
        self._release_ports()
