"""Supervises one node's process: starts, stops, kills and pauses it, and records how it exited.

   start          spawn the process, and send its link faults and the managers' addresses on the power pipe (stdin)
   stop           send StopNode, then SIGKILL after the grace period
   kill           SIGKILL to the node and its tasks, like a machine crash
   pause, resume  SIGSTOP or SIGCONT to the node and its tasks

Only the host holds the write end of the power pipe, so the pipe closes however the host exits, and the node treats that
as a power failure. A node is restarted automatically only if it exited after a failed disk write, so that a new process
can reread the disk. It is restarted only a few times.

Operations on one node are idempotent and run one at a time, except that a kill never waits.
"""

import json
import math
import signal
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from time import time as wall_time
from typing import Protocol

import msgspec
import psutil
import trio

from swarmtui.agent.task.secret_files import remove_secrets
from swarmtui.datadir.layout import NodeLayout
from swarmtui.datadir.process_identity import ProcessName
from swarmtui.host import processes
from swarmtui.host.events import EventRing
from swarmtui.host.forking.spawning import Spawn
from swarmtui.host.log import trim_node_log
from swarmtui.host.node_run import NodeRun, interpret_exit, start_run
from swarmtui.host.retries import describe_error, retry_with_backoff
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import PowerChange
from swarmtui.objects.manifest import NodeEntry
from swarmtui.storage.errors import DISK_FAILED_STATUS
from swarmtui.util.errors import ErrorWithAdvice
from swarmtui.util.threads import run_in_thread
from swarmtui.wire.host_calls import NodePower, Power
from swarmtui.wire.node_calls import SetLinkFaults, StopNode

STOP_GRACE_S = 10.0  # Docker's default stop_grace_period
START_TIMEOUT_S = 5.0  # the timeout for sending the first line on the power pipe
STOP_REQUEST_TIMEOUT_S = 3.0  # an unreachable node is killed after this, however long its grace period
STOP_REQUEST_RETRY_S = 0.1
SWEEP_DELAY_S = 1.0  # delays the scan for a dead node's processes, so that its launcher and any election can finish
RESTART_DELAYS_S = (1.0, 2.0, 4.0, 8.0, 16.0)  # the delays before restarting a node whose disk failed
RESTART_RESET_S = 600.0  # the restart count is reset after a run of this length
UP = (Power.RUNNING, Power.PAUSED)


class PowerRefused(ErrorWithAdvice):
    """The node cannot be started, paused or resumed. The message tells the user what to do."""


class NodeCallFailed(Exception):
    """A call to a node failed. The message says why."""


class NodeCalls(Protocol):
    async def stop_node(self, node: NodeEntry, call: StopNode, timeout_s: float) -> None:
        """Ask the node to stop, and wait until it has accepted. Raises NodeCallFailed."""


FindMarked = Callable[[str], Sequence[psutil.Process]]
"""A function that finds the processes of a node's tasks by their SWARMTUI_TASK variable, given the node's ID."""


class NodeSupervisor:
    """Controls one node's process and tracks its power state. Cancelling `run` kills the node.

    `check` prepares the node's directory before each start, and returns why the node cannot start, or None.
    `startup_faults` and `managers` return the link faults and the managers' addresses to send to a starting node.
    `changed` is called whenever the power state is set.
    """

    def __init__(
        self,
        node: NodeEntry,
        layout: NodeLayout,
        *,
        spawn: Spawn,
        check: Callable[[NodeEntry], ErrorWithAdvice | None],
        files_lock: trio.Lock,
        find_marked: FindMarked,
        calls: NodeCalls,
        events: EventRing,
        startup_faults: Callable[[str], SetLinkFaults],
        changed: Callable[[NodeSupervisor], None],
        managers: Callable[[], Mapping[str, str]] = dict,
    ) -> None:
        self.node = node
        self._layout = layout
        self._task_places = (layout.tasks, layout.tasks_in_project)  # `tasks` is not found once the project is deleted
        self._spawn_process = spawn
        self._check = check
        self._files_lock = files_lock
        self._problem = ""  # `_text` without its advice
        self._find_marked = find_marked
        self._calls = calls
        self._events = events
        self._startup_faults = startup_faults
        self._changed = changed
        self._managers = managers
        self._power = Power.STOPPED
        self._text = "not started yet"  # the reason for the power state, or ""
        self._since = wall_time()
        self._power_after_exit = Power.STOPPED  # the power state to enter when the process exits
        self._run: NodeRun | None = None
        self._log_trouble = ""  # the last error from truncating the log, so that it is reported only once
        self._restarts = 0  # consecutive restarts after disk failures
        self._lock = trio.Lock()
        self._nursery: trio.Nursery | None = None

    # ---------------------------------------------------------------------------------------------------------- queries

    @property
    def power(self) -> Power:
        return self._power

    @property
    def has_process(self) -> bool:
        """Whether the node has a process, even one that is about to exit."""
        return self._run is not None

    @property
    def started_at(self) -> float:
        return self._run.began if self._run is not None else -math.inf

    @property
    def process_name(self) -> ProcessName | None:
        return self._run.tree.name if self._run is not None else None

    def report(self) -> NodePower:
        pid = self._run.tree.name.pid if self._run is not None else 0
        node = self.node
        return NodePower(
            node.id, node.name, node.role.value, node.address, pid, self._power, self._text, self._since, self._problem
        )

    # --------------------------------------------------------------------------------------------------------- commands

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Run until cancelled, providing the nursery for the tasks that watch the node's process."""
        try:
            async with trio.open_nursery() as nursery:
                self._nursery = nursery
                task_status.started()
                await trio.sleep_forever()
        finally:
            self._nursery = None
            if self._run is not None:
                self._run.tree.kill_node()

    async def start(self) -> None:
        """Start the node, or resume it if it is paused. Raises PowerRefused."""
        self._restarts = 0  # an explicit start suggests that the user has fixed the disk
        async with self._lock:
            run = self._run
            if run is not None and self._power in UP:
                await self._resume(run)
                return
            if run is not None:
                await run.ended.wait()  # a kill is still in progress
            await self._start()

    async def try_start(self) -> str:
        """Start the node and return an error message instead of raising, or "" on success."""
        try:
            await self.start()
        except PowerRefused as error:
            return str(error)
        except OSError as error:
            return f"{self.node.name} cannot be started: {describe_error(error)}"
        return ""

    async def stop(self, grace_s: float) -> None:
        """Stop the node: it hands over leadership, stops its tasks and exits. After `grace_s` it is killed."""
        async with self._lock:
            run = self._run
            if run is None:
                return
            if self._power is Power.PAUSED:
                await self._resume(run)
            self._power_after_exit = Power.STOPPED
            why = await self._request_stop(run, grace_s)
            is_being_killed = self._power_after_exit is not Power.STOPPED  # by a `kill` during the wait above
            if why and not run.ended.is_set() and not is_being_killed:
                await self._kill_processes(run, Power.STOPPED, why)

    async def kill(self) -> None:
        """Send SIGKILL to the node and all its tasks, like a machine crash."""
        if self._run is not None:
            await self._kill_processes(self._run, Power.KILLED, "")

    async def pause(self) -> None:
        """Send SIGSTOP to the node and all its tasks."""
        async with self._lock:
            run = self._require_running()
            self._set_power(Power.PAUSED, "")  # before SIGSTOP, so that published ports stop forwarding to it
            await run.tree.freeze(self._marked_processes)

    async def resume(self) -> None:
        """Send SIGCONT to the node and its tasks, even if another program paused it. Paused tasks stay paused."""
        async with self._lock:
            await self._resume(self._require_running())

    async def restart(self, grace_s: float) -> None:
        await self.stop(grace_s)
        await self.start()

    async def remove(self) -> None:
        """Kill a node that has left the cluster, and prevent further starts."""
        async with self._lock:
            await self.kill()
            if self._nursery is not None:
                self._nursery.cancel_scope.cancel()
                self._nursery = None

    # -------------------------------------------------------------------------------------------------------- lifecycle

    async def _start(self) -> None:
        async with self._files_lock:
            if self._nursery is None:
                raise PowerRefused("the host is shutting down")
            why = self._why_cannot_start()
        if why:
            self._set_power(Power.REFUSED, why)
            raise PowerRefused(f"{self.node.name} is refused: {why.problem}", advice=why.advice)
        self.trim_log()
        self._power_after_exit = Power.EXITED
        faults = msgspec.to_builtins(self._startup_faults(self.node.id))
        line = json.dumps({**faults, "managers": dict(self._managers())}).encode() + b"\n"
        try:
            run = await start_run(self._spawn_process, self._layout)
        except OSError as error:
            self._set_power(Power.EXITED, f"cannot be started: {error.strerror or error}")
            raise PowerRefused(f"{self.node.name} cannot be started: {error.strerror or error}") from error
        self._run = run
        self._set_power(Power.RUNNING, "")
        self._nursery.start_soon(
            retry_with_backoff, f"watching {self.node.name}", partial(self._watch_process, run), self._events
        )
        with trio.move_on_after(START_TIMEOUT_S):
            try:
                await run.process.pipe.send_all(line)
            except trio.BrokenResourceError, trio.ClosedResourceError:
                await run.ended.wait()  # the process has already exited, and `_watch_process` reports why

    def _why_cannot_start(self) -> ErrorWithAdvice | None:
        try:
            return self._check(self.node)
        except OSError as error:  # an error in this node's directory must not affect the other nodes
            return ErrorWithAdvice(describe_error(error), advice=f"fix that, then: swarmtui start {self.node.name}")

    async def _watch_process(self, run: NodeRun) -> None:
        """Wait for the process to exit, record the new power state, and clean up what the node left behind."""
        status = await run.process.wait()
        await run.process.pipe.aclose()
        power, why = self._interpret_exit(status)
        remove_secrets(*self._task_places)  # before the node can be started again
        self._run = None
        run.ended.set()
        self._set_power(power, why, status=status)
        if status == DISK_FAILED_STATUS and power is Power.EXITED:
            assert self._nursery is not None
            restarting = f"restarting {self.node.name}"
            self._nursery.start_soon(
                retry_with_backoff, restarting, partial(self._restart_after_disk_failure, run), self._events
            )
        await trio.sleep(SWEEP_DELAY_S)
        sweep = f"cleaning up after {self.node.name}"
        await retry_with_backoff(sweep, lambda: run_in_thread(self._kill_leftovers), self._events)

    async def _restart_after_disk_failure(self, run: NodeRun) -> None:
        """Restart a node after a disk failure, with backoff, unless a command has started or stopped it meanwhile."""
        if trio.current_time() - run.began > RESTART_RESET_S:
            self._restarts = 0
        name = self.node.name
        if self._restarts == len(RESTART_DELAYS_S):
            text = f"{name} stays down: its disk failed {self._restarts + 1} times; fix it, then: swarmtui start {name}"
            self._events.emit(EventKind.HOST, text, about=self.node.id)
            return
        pause_s = RESTART_DELAYS_S[self._restarts]
        self._restarts += 1
        self._events.emit(EventKind.HOST, f"restarting {name} in {pause_s:g} s", about=self.node.id)
        await trio.sleep(pause_s)
        async with self._lock:
            if self._run is None and self._power is Power.EXITED and self._nursery is not None:
                try:
                    await self._start()
                except PowerRefused:
                    return  # `_start` has emitted an event

    def _interpret_exit(self, status: int | None) -> tuple[Power, ErrorWithAdvice | str]:
        """Return the power state after the exit, and the reason for it."""
        if self._power_after_exit is Power.EXITED:  # nobody asked for this exit
            return interpret_exit(status, self._layout)
        # If `_kill_processes` has already entered that state, keep the reason that it gave.
        why = self._text if self._power_after_exit is self._power else ""
        return self._power_after_exit, why

    async def _request_stop(self, run: NodeRun, grace_s: float) -> str:
        """Request a graceful stop and wait for the exit. Return "" on success, or else why the node must be killed."""
        with trio.move_on_after(grace_s):
            give_up_at = trio.current_time() + STOP_REQUEST_TIMEOUT_S
            while not run.ended.is_set():
                try:
                    await self._calls.stop_node(self.node, StopNode(), grace_s)
                    await run.ended.wait()
                except NodeCallFailed as error:
                    # The node is not listening yet, or it exited before its response arrived.
                    if trio.current_time() >= give_up_at:
                        return f"killed because it could not be stopped gracefully: {error}"
                    with trio.move_on_after(STOP_REQUEST_RETRY_S):
                        await run.ended.wait()
            return ""
        return f"killed after a grace period of {grace_s:g} s"

    async def _kill_processes(self, run: NodeRun, power: Power, text: str) -> None:
        """Kill the node and its tasks, and wait for its exit. It enters the state `power`, for the reason `text`."""
        if not run.ended.is_set():
            self._power_after_exit = power
            self._set_power(power, text, announce=False)  # `_watch_process` emits the event after the exit
        await run.tree.crash()
        await run.ended.wait()

    def _require_running(self) -> NodeRun:
        if self._run is None or self._power not in UP:
            raise PowerRefused(f"{self.node.name} is {self._power.value}; start it first")
        return self._run

    async def _resume(self, run: NodeRun) -> None:
        await run.tree.thaw(self._marked_processes)
        if self._power is Power.PAUSED:
            self._set_power(Power.RUNNING, "")

    def _marked_processes(self) -> Sequence[psutil.Process]:
        return self._find_marked(self.node.id)

    def _kill_leftovers(self) -> None:
        """Kill the processes left by a dead node and its launcher, sparing any that belong to a newer run."""
        marked_processes = self._find_marked(self.node.id)
        run = self._run  # Read this after the search, so that a run started meanwhile is spared.
        for process in marked_processes:
            name = ProcessName.of(process.pid)
            if name is not None and (run is None or name.start_sort_key < run.tree.name.start_sort_key):
                processes.send_signal(process, signal.SIGKILL)

    def trim_log(self) -> None:
        """Truncate the node's log if it is too long. The node appends to it, so it can keep writing."""
        trouble = trim_node_log(self._layout.log)
        if trouble and trouble != self._log_trouble:
            self._events.emit(
                EventKind.HOST, f"cannot truncate the log of {self.node.name}: {trouble}", about=self.node.id
            )
        self._log_trouble = trouble

    def _set_power(
        self, power: Power, why: ErrorWithAdvice | str, *, announce: bool = True, status: int | None = None
    ) -> None:
        """Enter a power state, for the reason `why`. `status` is the exit status if the process has just exited.

        A change of state or an exit is reported in an event, unless `announce` is false.
        """
        has_changed = power is not self._power
        if has_changed:
            self._since = wall_time()
        text = str(why)
        self._power = power
        self._text = text
        self._problem = why.problem if isinstance(why, ErrorWithAdvice) else why
        if announce and (has_changed or status is not None):
            message = f"{self.node.name} is {power.value}"
            if text:
                message += f": {text}"
            pid = self._run.tree.name.pid if self._run is not None else 0
            data = PowerChange(node=self.node.name, power=power.value, pid=pid, status=status)
            self._events.emit(EventKind.HOST, message, about=self.node.id, data=data)
        self._changed(self)
