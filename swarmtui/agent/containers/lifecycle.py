"""Creates, starts, watches, stops and removes one task's container.

While the engine is unreachable, the task's status says so. The task keeps its container through an engine outage or
`docker restart`, and restarts it if the engine stopped it. A container that exited by itself is restarted only by a new
task (`reuse`).
"""

import contextlib
import signal as signals
from collections.abc import Callable, Mapping

import attrs
import trio
from msgspec import Struct

from swarmtui.agent.containers.cleanup import REMOVE_LIMIT_S, record_engine, register_removal
from swarmtui.agent.containers.discovery import Discovery
from swarmtui.agent.containers.hooks import HookRunner, PostStart
from swarmtui.agent.containers.naming import rename_container
from swarmtui.agent.containers.networks import Networking, prepare_networking
from swarmtui.agent.containers.options import create_container
from swarmtui.agent.containers.outages import retry_while_engine_down
from swarmtui.agent.containers.output_check import OutputCheck
from swarmtui.agent.containers.pre_start import PreStart
from swarmtui.agent.containers.probe import make_container_probe
from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.containers.reuse import ReusedContainer, StoppedContainers
from swarmtui.agent.containers.state import NO_CONTAINER, ContainerState, inspect_state
from swarmtui.agent.containers.streams import ContainerStreams
from swarmtui.agent.containers.synced_files import copy_synced_files
from swarmtui.agent.containers.volumes import ensure_volumes, kill_abandoned_writers
from swarmtui.agent.launcher.client import LauncherLink, LauncherLost, LauncherRefused
from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.agent.task.executor import Exit, OnProgress, StepFailed, TaskAction, TaskFailed, TaskRejected
from swarmtui.agent.task.mounted_sources import read_sources, write_mounted
from swarmtui.agent.task.volume_claims import WritableVolume
from swarmtui.datadir.layout import NodeLayout
from swarmtui.datadir.markers.kept_containers import keeps_containers
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import RUN, TASK
from swarmtui.engine.signal_numbers import signal_number
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.specs import HealthConfig, PortConfig
from swarmtui.objects.states import MountType
from swarmtui.util.out_of_memory import out_of_memory_text

KILL_LIMIT_S = 5.0  # how long to wait for the exit after SIGKILL
SHUTDOWN_LIMIT_S = 15.0  # how long an engine waits for its containers when it shuts down
RESTART_LIMIT_S = 2.0  # how long `docker restart` may take between killing and starting a container
RESTART_POLL_S = 0.2
PROBE_WAIT_S = 3.0  # how long a pause waits for a running health check, whose command has certainly started by then
EXIT_NOTICE_S = 1.0  # how long after a hook has failed the engine may take to report that the container has exited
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
        self._streams = ContainerStreams(engine, launcher, is_terminal=plan.config["Tty"])
        self._networking = Networking()
        self._discovery = Discovery(engine, env, plan, {})
        self._ended = trio.Event()
        self._wait_scope = trio.CancelScope()
        self._output_check = OutputCheck(plan.check)
        # The container does not exist yet, so the probe gets a function that returns its ID.
        self._probe = make_container_probe(plan, engine, lambda: self._id, self._output_check)
        self._probe_lock = trio.Lock()
        self._pre_start = PreStart(engine, launcher, env, on_progress)
        self._hooks = HookRunner(engine, self._streams)
        self._post_start = PostStart(engine, self._hooks, plan.task.spec.container_spec.post_start)

        # Why swarmtui ends the container. These are never cleared, and `_explain_exit` reads them in this order.
        self._is_launcher_lost = False
        self._failure = ""  # set if swarmtui stops it on its own initiative
        self._is_stop_requested = False  # set for every stop or kill, also those for the two reasons above
        self._is_grace_over = False

        # A stop from outside. These are cleared once the container runs again.
        self._is_interrupted = False  # it got its stop signal from outside, as when the engine shuts down
        self._is_reported_stopped = False  # the task's status says that its container was stopped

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
    def variables(self) -> Mapping[str, str]:
        return {}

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
            await retry_while_engine_down(self._engine, self._on_progress, self._take_over_slot)
            if self._needs_steps():
                await self._start_after_steps()
            else:
                await self._record_and_start()
        except StepFailed, TaskRejected:
            with trio.CancelScope(shield=True):
                await self._remove(may_keep=self._reused is not None)
            raise
        except (EngineRefused, LauncherLost, LauncherRefused, OSError) as error:
            with trio.CancelScope(shield=True):
                await self._streams.detach()
                await self._streams.finish_recording()
                await self._remove(may_keep=self._reused is not None)
            raise TaskFailed(str(error)) from None
        return 0

    def _needs_steps(self) -> bool:
        return bool(self._plan.task.spec.container_spec.pre_start) and self._reused is None

    async def _start_after_steps(self) -> None:
        # Creating a container fills its empty volumes from the image, with their owner. That would undo a step's work.
        await retry_while_engine_down(self._engine, self._on_progress, self._create)
        async with self._pre_start.before_start(self._plan):
            await self._record_and_start()

    async def _record_and_start(self) -> None:
        await self._streams.start_recording(self._plan.task.id, self._plan.output)
        sources = read_sources(self._bind_sources(), self._plan.task.id)
        await retry_while_engine_down(self._engine, self._on_progress, self._create_and_start)
        write_mounted(TaskDirectory(NodeLayout(self._env.directory).tasks, self._plan.task.id).path, sources)

    def _bind_sources(self) -> list[str]:
        """Return the paths of the bind mounts that the service declares."""
        targets = {mount.target for mount in self._plan.task.spec.container_spec.mounts if mount.type is MountType.BIND}
        return [mount["Source"] for mount in self._plan.config["HostConfig"]["Mounts"] if mount["Target"] in targets]

    def interrupt_steps(self, action: TaskAction) -> bool:
        return self._needs_steps() and self._pre_start.interrupt(action)

    async def wait_until_started(self) -> None:
        await self._post_start.succeeded.wait()

    async def _take_over_slot(self) -> None:
        """Take over the slot's stopped container if it can be reused. The plan then has that container's ports."""
        self._plan, self._reused = await self._stopped_containers.take_over_slot(self._engine, self._plan)
        self._probe = make_container_probe(self._plan, self._engine, lambda: self._id, self._output_check)  # new ports

    async def _create_and_start(self) -> None:
        """Create the container, attach to its output and start it, skipping what is already done."""
        await self._streams.detach()
        if self._id:  # it was created before its steps, or an outage has interrupted its start or its run
            state = await inspect_state(self._engine, self._id)
            if await self._has_finished(state):
                return
        else:
            state = NO_CONTAINER
            await self._create()
        await self._streams.attach(self._id)
        if not state.is_running:
            await rename_container(self._engine, self._id, self._plan.config["Labels"])
            await self._networking.connect(self._engine, self._id)
            await copy_synced_files(self._engine, self._id, self._plan, self._env)
            await self._discovery.start(self._id)
            self._post_start.is_due = True
            await self._networking.add_own_name(self._engine, self._id)
        self._is_interrupted = False

    async def _has_finished(self, state: ContainerState) -> bool:
        """Whether the container exited by itself while the engine was unreachable, and so must not be started again."""
        if not state.exists:
            return True  # It may have done its work before it was removed, so the restart policy decides.
        if state.is_running:
            return False
        if self._is_stop_requested:
            return True
        if self._reused is not None and state.started_at == self._reused.started_at:
            return False  # The exit is the previous task's. This task has not started the container yet.
        if state.was_never_started or state.was_killed or self._is_interrupted:
            return False
        sent_signals = await self._engine.received_signals(self._id, state.started_at)
        return not self._includes_stop_signal(sent_signals)

    def _includes_stop_signal(self, sent_signals: list[str]) -> bool:
        return signal_number(self._plan.config["StopSignal"]) in sent_signals

    async def _create(self) -> None:
        self._id = await self._reuse_or_create()
        self._discovery = Discovery(self._engine, self._env, self._plan, self._networking.discovery_endpoints)

    async def _reuse_or_create(self) -> str:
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
                await self._streams.detach()
        with trio.CancelScope(shield=True):
            last_line = await self._streams.finish_recording()
            await self._remove(may_keep=True)
        self._ended.set()
        return attrs.evolve(outcome, last_line=last_line)

    async def _wait_for_final_exit(self) -> Exit:
        """Wait until the container exits for good, following it across restarts and engine outages."""
        while True:
            try:
                outcome = await self._wait_for_exit()
                if isinstance(outcome, Exit):
                    return outcome
                await self._streams.follow_restart(self._id, since=outcome.finished_at)
            except EngineAway:
                if self._includes_stop_signal(await self._streams.signals_before_outage()):
                    self._is_interrupted = True
                try:
                    await retry_while_engine_down(self._engine, self._on_progress, self._create_and_start)
                except (EngineRefused, OSError) as error:
                    return Exit(CANNOT_RUN, reason=f"after reconnecting to the engine: {error}")
            if self._is_reported_stopped:
                self._on_progress("its container was started again")
                self._is_reported_stopped = False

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
                await self._hooks.wait_for_output()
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
            state = await inspect_state(self._engine, self._id)
            next_run = await self._wait_for_next_run(state)
        except EngineAway as error:
            return error
        except EngineRefused as error:
            return Exit(137, reason=f"the container was removed externally: {error}")
        if next_run is None:
            return await self._explain_exit(code, state)
        self._is_interrupted = False
        return _Restarted(next_run.finished_at)

    async def _wait_for_next_run(self, state: ContainerState) -> ContainerState | None:
        """Return the state of a container that is started again from outside, or None if it stays stopped.

        It may have been signalled by `docker restart`, which starts it again shortly. The signal may also come from an
        engine that is shutting down; in that case, EngineAway is raised once the engine is gone.
        """
        if state.is_running:
            return state
        if not state.exists or self._is_stop_requested:
            return None
        sent_signals = await self._engine.received_signals(self._id, state.started_at)
        if not sent_signals:
            return None  # It exited by itself.
        self._is_interrupted = self._includes_stop_signal(sent_signals)
        if not self._is_interrupted:
            return await self._poll_for_next_run(state, RESTART_LIMIT_S)
        trouble = "its container was stopped from outside"
        self._on_progress("waits for its container to start again", trouble, is_stopped=True)
        self._is_reported_stopped = True
        return await self._poll_for_next_run(state, SHUTDOWN_LIMIT_S)

    async def _poll_for_next_run(self, last_run: ContainerState, limit_s: float) -> ContainerState | None:
        deadline = trio.current_time() + limit_s
        while True:
            state = await inspect_state(self._engine, self._id)
            if not state.exists:
                return None
            if state.started_at != last_run.started_at:
                return state
            if self._is_stop_requested or trio.current_time() >= deadline:
                return None
            await trio.sleep(RESTART_POLL_S)

    async def _explain_exit(self, code: int, state: ContainerState) -> Exit:
        """Return the task's exit, with the first cause that applies."""
        if self._is_launcher_lost:
            return Exit(code, lost=True)
        if self._failure:
            return Exit(code or CANNOT_RUN, reason=self._failure)
        if code == 0 and not self._is_stop_requested:
            hook_failure = await self._post_start.wait_for_failure()
            if hook_failure:
                return Exit(CANNOT_RUN, reason=hook_failure)
        if await self._ran_out_of_memory(code, state):
            limit = self._plan.task.spec.resources.limits.memory_bytes
            return Exit(code, cause=out_of_memory_text(limit))
        return Exit(code, has_outlasted_grace=self._is_grace_over and code == 128 + signals.SIGKILL)

    async def _ran_out_of_memory(self, code: int, state: ContainerState) -> bool:
        """Whether the kernel killed the container for its memory use. Sometimes only an event says so."""
        if state.is_oom_killed:
            return True
        has_limit = self._plan.task.spec.resources.limits.memory_bytes > 0
        if code != 128 + signals.SIGKILL or not has_limit or self._is_stop_requested:
            return False
        return await self._engine.wait_for_oom_event(self._id, state.started_at)

    async def _copy_output(self, copied: trio.Event) -> None:
        await self._streams.copy_output(self._output_check.add)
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
        if await self._streams.wait_for_launcher_loss():
            self._is_launcher_lost = True
            await self._try_action(TaskAction.KILL)

    async def _remove(self, *, may_keep: bool) -> None:
        """Remove the container. With `may_keep`, it may instead be kept for the slot's next task (`reuse`).

        Errors are ignored, because the node's next start removes any container that is left.
        """
        with trio.move_on_after(REMOVE_LIMIT_S), contextlib.suppress(EngineAway, EngineRefused):
            container = self._reused.id if self._reused else self._id
            if container:
                # `down` is about to remove it, so renaming it would only take time.
                gives_up_name = self._is_stop_requested and keeps_containers(self._env.state_directory)
                await self._stopped_containers.keep_or_remove(
                    self._engine, self._plan, container, may_keep=may_keep, gives_up_name=gives_up_name
                )

    # ---- stopping and signals ----

    async def set_healthy(self, is_healthy: bool) -> str:
        return await self._discovery.set_healthy(self._id, is_healthy)

    async def leave_service(self) -> None:
        await self._discovery.leave(self._id)

    async def stop(self) -> None:
        spec = self._plan.task.spec.container_spec
        grace_s = spec.stop_grace_period_ns / SECOND_NS
        self._is_stop_requested = True  # The hook itself may make the container exit.
        with trio.move_on_after(grace_s):
            try:
                if not self._is_reported_stopped:
                    await self._hooks.run(self._id, "pre_stop", spec.pre_stop)
            except (EngineAway, EngineRefused) as error:
                self._on_progress(f"stopping anyway: {error}")
        for action, limit_s in ((TaskAction.STOP, grace_s), (TaskAction.KILL, KILL_LIMIT_S)):
            with trio.move_on_after(limit_s):
                await self._try_action(action)
                await self._ended.wait()
                return
            self._is_grace_over = True
        self._wait_scope.cancel()  # Even SIGKILL has had no effect, so make `wait` give up.
        await self._ended.wait()

    async def _try_action(self, action: TaskAction) -> None:
        """Apply an action. Failures are ignored, because `wait` handles exited containers and engine outages."""
        with contextlib.suppress(TaskFailed):
            await self.apply_action(action)

    async def apply_action(self, action: TaskAction) -> None:
        if action in (TaskAction.STOP, TaskAction.KILL):
            self._is_stop_requested = True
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
