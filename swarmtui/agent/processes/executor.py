"""Runs tasks as local processes, through the node's launcher."""

import errno
import functools
import math
import shutil
import signal as signals
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

import trio
from msgspec import Struct

from swarmtui.agent.launcher.cgroups import CPU, MEMORY, PIDS, Limits
from swarmtui.agent.launcher.client import Child, LauncherLink, LauncherLost, LauncherRefused
from swarmtui.agent.processes.listeners import TaskListeners
from swarmtui.agent.processes.probes import Probe, ProcessPorts, make_probe
from swarmtui.agent.task.credentials import make_task_credentials
from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.agent.task.environment import Program, TaskEnvironment, make_program
from swarmtui.agent.task.executor import Exit, OnProgress, TaskAction, TaskFailed, TaskRejected, ignore_progress
from swarmtui.agent.task.inheritance import write_record
from swarmtui.agent.task.other_user import can_reach, task_account
from swarmtui.agent.task.ports import Ports, fixed_task_port
from swarmtui.agent.task.sweep import MARK
from swarmtui.agent.task.volume_claims import WritableVolume
from swarmtui.datadir.layout import NodeLayout
from swarmtui.datadir.user_state import state_directory
from swarmtui.objects.health import enabled_health_check, needs_task_port
from swarmtui.objects.notations import check_signal
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Task
from swarmtui.objects.specs import HealthConfig, PortConfig
from swarmtui.util.threads import run_in_thread

NO_PROCESS = "cannot start a process: too many are running (see ulimit -u, pids.max and systemd's TasksMax)"


class ProcessExecutor:
    """The `Executor` for processes."""

    def __init__(self, env: TaskEnvironment, launcher: LauncherLink, ports: Ports | None = None) -> None:
        self._env = env
        self._launcher = launcher
        self._ports = ports or Ports(*env.manifest.task_ports)
        self._tasks_directory = NodeLayout(env.directory).tasks
        self._tasks_in_project = NodeLayout(env.directory).tasks_in_project

    async def prepare(
        self, task: Task, addresses: Mapping[str, str], on_progress: OnProgress = ignore_progress
    ) -> ProcessWorkload:
        try:
            return await run_in_thread(self._prepare, task, addresses)
        except OSError as error:  # For example, the node is out of file descriptors.
            raise TaskRejected(f"cannot prepare the task: {error.strerror or error}") from None

    def _prepare(self, task: Task, addresses: Mapping[str, str]) -> ProcessWorkload:
        """Create the task's directory, allocate its port, and build its command line and environment. Blocking."""
        try:
            directory = TaskDirectory(self._tasks_directory, task.id)
            output = directory.make_with_output()
            readable = self._make_readable_directory(task, directory)
            make_task_credentials(self._env, readable.private, task.spec.container_spec.user)
            stop_signal = signals.Signals[check_signal(task.spec.container_spec.stop_signal)]
        except ValueError as error:
            raise TaskRejected(str(error)) from None
        except OSError as error:
            raise TaskRejected(f"cannot create the task's directory: {error.strerror or error}") from None
        # A logout can delete the saved variables, so the last ones that were read are kept.
        self._env = self._env.with_saved_shell()
        port = self._choose_port(task)
        release = functools.partial(self._ports.release, port)
        try:
            program = make_program(task, self._env, port, readable.private, addresses)
        except BaseException:
            release()
            raise
        with suppress(OSError):  # a full disk must not keep the task from starting
            write_record(directory.path, program.inheritance)
        grace_s = task.spec.container_spec.stop_grace_period_ns / SECOND_NS
        stop = StopSettings(stop_signal, grace_s)
        check = enabled_health_check(task.spec.container_spec)
        return ProcessWorkload(
            task.id, program, output, port, task.ports, check, stop, _task_limits(task), self._launcher, release
        )

    def _make_readable_directory(self, task: Task, directory: TaskDirectory) -> TaskDirectory:
        """Return the directory for the files that the task reads. Its user may be shut out of root's home."""
        account = task_account(task.spec.container_spec.user)
        if account is None or can_reach(account, directory.path, state_directory()):
            return directory
        return directory.move_files_to(self._tasks_in_project)

    def _choose_port(self, task: Task) -> int:
        """Return $PORT, or 0 if the task needs none."""
        if fixed_port := fixed_task_port(task.ports):
            return fixed_port
        if not needs_task_port(task.ports, task.spec.container_spec):
            return 0
        return self._ports.allocate(task.id, task.port_hint)

    async def remove(self, task_id: str) -> None:
        try:
            directory = TaskDirectory(self._tasks_directory, task_id)
        except ValueError:
            return
        await run_in_thread(directory.remove)
        await run_in_thread(functools.partial(shutil.rmtree, self._tasks_in_project / task_id, ignore_errors=True))


def _task_limits(task: Task) -> Limits:
    limits = task.spec.resources.limits
    amounts = {MEMORY: limits.memory_bytes, CPU: limits.nano_cpus, PIDS: limits.pids}
    return {resource: amount for resource, amount in amounts.items() if amount > 0}


class StopSettings(Struct, frozen=True):
    signal: int
    grace_s: float


class ProcessWorkload:
    """The `Workload` of a task that runs as a process."""

    def __init__(
        self,
        task_id: str,
        program: Program,
        output: Path,
        port: int,
        published: tuple[PortConfig, ...],
        check: HealthConfig | None,
        stop: StopSettings,
        limits: Limits,
        launcher: LauncherLink,
        release: functools.partial[None],
    ) -> None:
        self._task_id = task_id
        self._program = program
        self._output = output
        self._port = port
        self._check = check
        self._stop = stop
        self._task_limits = limits
        self._launcher = launcher
        self._release = release
        self._child: Child | None = None
        self._is_paused = False
        self._grace_ends_at = math.inf
        self._published = published
        self._probe: Probe | None = None

    @property
    def port(self) -> int:
        return self._port

    @property
    def ports(self) -> tuple[PortConfig, ...]:
        return ()

    @property
    def check(self) -> HealthConfig | None:
        return self._check

    @property
    def engine_and_container_id(self) -> tuple[str, str]:
        return "", ""

    @property
    def volumes(self) -> tuple[WritableVolume, ...]:
        return self._program.volumes

    @property
    def image_id(self) -> str:
        return ""

    @property
    def variables(self) -> Mapping[str, str]:
        return self._program.env

    @property
    def notes(self) -> tuple[str, ...]:
        return self._program.notes

    async def start(self) -> int:
        program = self._program
        try:
            self._child = await self._launcher.spawn(
                self._task_id,
                list(program.argv),
                dict(program.env),
                program.cwd,
                str(self._output),
                program.stdin_kind,
                self._task_limits,
                owner=program.uid,
            )
        except LauncherRefused as error:
            if error.step == "fork" and error.number == errno.EAGAIN:
                raise TaskFailed(NO_PROCESS) from None
            failed_path = program.cwd if error.step == "chdir" else program.argv[0]
            raise TaskFailed(f"{failed_path}: {error}") from None
        except LauncherLost as error:
            raise TaskFailed(str(error)) from None
        if program.test:
            ports = ProcessPorts(self._port, self._published, TaskListeners(self._child.pid, program.env[MARK]))
            self._probe = make_probe(self._task_id, program, ports, self._output, self._launcher)
        return self._child.pid

    def interrupt_steps(self, action: TaskAction) -> bool:
        return False

    async def wait_until_started(self) -> None:
        return

    async def probe(self) -> str:
        if self._probe is None:
            return ""
        return await self._probe()

    async def set_healthy(self, is_healthy: bool) -> str:
        return ""  # A process is reached by name through its published ports, which already follow its health.

    async def leave_service(self) -> None:
        return

    async def wait(self) -> Exit:
        if self._child is None:
            raise TaskFailed("the task was not started")
        process_exit = await self._child.wait()
        code = process_exit.status if process_exit.status >= 0 else 128 - process_exit.status
        # If a shell has died of the stop signal, that is the exit status, even if its children had to be killed later.
        may_be_killed = -process_exit.status in (signals.SIGKILL, self._stop.signal)
        return Exit(
            code,
            process_exit.last_line,
            process_exit.lost,
            process_exit.reason,
            exceeded_limit=process_exit.exceeded_limit,
            has_daemonized=process_exit.has_daemonized,
            has_outlasted_grace=may_be_killed and trio.current_time() >= self._grace_ends_at,
        )

    async def stop(self) -> None:
        self._grace_ends_at = trio.current_time() + self._stop.grace_s
        await self._try_action(TaskAction.STOP)
        with trio.move_on_after(self._stop.grace_s):
            await self.wait()
            return
        await self._try_action(TaskAction.KILL)
        await self.wait()

    async def _try_action(self, action: TaskAction) -> None:
        """Apply an action, ignoring failure, because the task may have just exited."""
        try:
            await self._send_action(action)
        except LauncherRefused, LauncherLost:
            return

    async def apply_action(self, action: TaskAction) -> None:
        try:
            await self._send_action(action)
        except (LauncherRefused, LauncherLost) as error:
            raise TaskFailed(str(error)) from None

    async def _send_action(self, action: TaskAction) -> None:
        match action:
            case TaskAction.KILL:
                await self._launcher.kill(self._task_id)
            case TaskAction.STOP:
                await self._launcher.signal(self._task_id, self._stop.signal, self._stop.grace_s)
                if self._is_paused:  # A paused process cannot handle the signal.
                    await self._send_action(TaskAction.RESUME)
            case TaskAction.PAUSE:
                self._is_paused = True
                await self._launcher.freeze(self._task_id)
            case TaskAction.RESUME:
                await self._launcher.thaw(self._task_id)
                self._is_paused = False

    def release(self) -> None:
        self._release()
