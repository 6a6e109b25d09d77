"""The launcher's event loop and request handlers.

`client.start_launcher` starts this as a separate single-threaded program of about 10 MB. Its standard input is a socket
to the node. End-of-file there means that the node is dead, and the launcher then kills all its descendants and exits.

The loop blocks in poll() until there is a request, task output or SIGCHLD. While tasks run, it also wakes up for the
periodic checks of `shortage` and `limits`.
"""

from __future__ import annotations

import contextlib
import os
import select
import signal
import socket
import sys
import time
from functools import partial

from swarmtui.agent.launcher import frames, trees
from swarmtui.agent.launcher.attach import Attachments, TooManyClients
from swarmtui.agent.launcher.frames import Frame, to_bytes
from swarmtui.agent.launcher.limits import Limiter
from swarmtui.agent.launcher.output import OutputRecorder
from swarmtui.agent.launcher.spawn import SpawnFailed, spawn
from swarmtui.agent.launcher.streams import Streams
from swarmtui.agent.launcher.task_labels import label_for
from swarmtui.agent.launcher.tasks import LauncherTasks, RunningTask
from swarmtui.platforms.parenthood import become_subreaper, signal_on_parent_exit
from swarmtui.platforms.processes import read_process
from swarmtui.util.descriptors import nonblocking_pipe, raise_limit

TASKS_MAX = 2000
THROTTLE_PAUSE_S = 0.05
RECEIVE_BYTES = 256 * 1024
FDS_PER_REQUEST_MAX = 2  # descriptors passed with one request


TYPE_CHECKING = False
if TYPE_CHECKING:  # Importing typing would double the launcher's start-up time.
    from typing import TypeVar

    T = TypeVar("T")


class BadRequest(Exception):
    """An invalid request. The error message is sent back to the node."""


class Recording:
    """The output of a container task, which has no process under the launcher."""

    def __init__(self, task: str, recorder: OutputRecorder) -> None:
        self.task, self.recorder = task, recorder
        self.output_lost = False


class Launcher:
    def __init__(self, node: socket.socket) -> None:
        self._node = node
        self._frames = frames.LauncherFrameReader()
        self._tasks = LauncherTasks(self._on_task_exit)
        self._pipes: dict[int, RunningTask | Recording] = {}
        self._received_fds: list[int] = []  # descriptors received for requests that are not handled yet
        self._cleanup_argv: list[str] = []
        self._poll = select.poll()
        self._polled: set[int] = set()
        self._wakeup_fd, wakeup_write_fd = nonblocking_pipe()
        signal.signal(signal.SIGCHLD, lambda *_: None)
        signal.set_wakeup_fd(wakeup_write_fd, warn_on_full_buffer=False)
        self._attachments = Attachments(self._poll)
        self._watch(node.fileno())
        self._watch(self._wakeup_fd)

    def run(self) -> None:
        """Serve requests until the node is gone, then kill all tasks."""
        try:
            while self._run_once():
                continue
        finally:
            survivors = self._tasks.kill_all()
            if survivors:
                print(f"launcher: {survivors}", file=sys.stderr, flush=True)
            if self._cleanup_argv:
                self._start_cleanup(self._cleanup_argv)

    def _run_once(self) -> bool:
        """Run one iteration of the event loop. Return False once the node is gone."""
        now = time.monotonic()
        is_any_throttled = self._update_polled_pipes(now)
        ready = dict(self._poll.poll(self._poll_timeout_ms(now, is_any_throttled)))
        if self._node.fileno() in ready and not self._handle_node_requests():
            return False
        if self._wakeup_fd in ready:
            with contextlib.suppress(BlockingIOError):
                os.read(self._wakeup_fd, 4096)
            self._tasks.reap()
        for descriptor in ready.keys() & self._pipes.keys():
            running = self._pipes[descriptor]
            if not running.recorder.read(descriptor):
                self._forget_pipe(descriptor)
            self._report_lost_output(running)
            if isinstance(running, Recording) and not running.recorder.streams:
                self._send_exit(running, 0, 0)
        for descriptor, running in self._pipes.items():
            # Skip a throttled pipe: the rest of the line may be waiting in it.
            if running.recorder.flush_at and descriptor in self._polled:
                running.recorder.flush(now)
                self._report_lost_output(running)
        self._attachments.serve(ready)
        self._tasks.run_checks()
        return True

    def _report_lost_output(self, running: RunningTask | Recording) -> None:
        if running.recorder.failure and not running.output_lost:
            running.output_lost = True  # Report only once: writes to a nearly full disk fail intermittently.
            with contextlib.suppress(OSError):
                self._send({"lost": running.task, "reason": running.recorder.failure})

    def _poll_timeout_ms(self, now: float, is_any_throttled: bool) -> float | None:
        """Return the time until the next check or flush is due, or None if there is none."""
        check_at = self._tasks.next_check_at()
        waits = [] if check_at is None else [check_at - now]
        for descriptor in self._polled & self._pipes.keys():
            waits += [due - now for due in self._pipes[descriptor].recorder.flush_at.values()]
        if is_any_throttled:
            waits.append(THROTTLE_PAUSE_S)
        return max(0.0, min(waits)) * 1000 + 1 if waits else None

    def _update_polled_pipes(self, now: float) -> bool:
        """Poll only the pipes of tasks that are not throttled. Return True if any task is throttled."""
        is_any_throttled = False
        for descriptor, running in self._pipes.items():
            if running.recorder.is_throttled(now) or self._attachments.should_throttle(running.task, now):
                is_any_throttled = True
                self._unwatch(descriptor)
            else:
                self._watch(descriptor)
        return is_any_throttled

    def _watch(self, descriptor: int) -> None:
        if descriptor not in self._polled:
            self._polled.add(descriptor)
            self._poll.register(descriptor, select.POLLIN)

    def _unwatch(self, descriptor: int) -> None:
        if descriptor in self._polled:
            self._polled.discard(descriptor)
            self._poll.unregister(descriptor)

    def _forget_pipe(self, descriptor: int) -> None:
        self._unwatch(descriptor)
        self._pipes.pop(descriptor, None)

    # ---- requests ----

    def _handle_node_requests(self) -> bool:
        """Handle the node's pending requests. Return False if the node is gone or has violated the protocol."""
        try:
            data, descriptors, _, _ = socket.recv_fds(self._node, RECEIVE_BYTES, FDS_PER_REQUEST_MAX)
            for descriptor in descriptors:
                os.set_inheritable(descriptor, False)  # macOS has no MSG_CMSG_CLOEXEC.
            self._received_fds += descriptors
            if not data:
                return False
            for frame in self._frames.feed(data):
                self._send(self._handle_request(frame))
        except ConnectionError:  # The node died before reading a response.
            return False
        except (OSError, frames.BadLauncherFrame) as error:
            print(f"launcher: the connection to the node ended: {error}", file=sys.stderr, flush=True)
            return False
        return True

    def _send(self, frame: Frame) -> None:
        self._node.sendall(frames.pack(frame))

    def _handle_request(self, frame: Frame | None) -> Frame:
        if frame is None:
            return {"n": None, "error": "not a JSON object"}
        number = frame.get("n")
        try:
            match frame.get("do"):
                case "spawn":
                    return {"n": number, "pid": self._spawn(frame)}
                case "signal":
                    signum, grace_s = _require_field(frame, "signal", int), _require_field(frame, "patience", float)
                    self._tasks.stop(self._find_task(frame), signum, grace_s)
                case "kill":
                    self._tasks.kill(self._find_task(frame, allow_exited=True))
                case "freeze":
                    self._tasks.freeze(self._find_task(frame))
                case "thaw":
                    self._tasks.thaw(self._find_task(frame))
                case "record":
                    self._record_output(_require_field(frame, "task", str), _require_field(frame, "output", str))
                case "unstored":
                    task = _require_field(frame, "task", str)
                    recorders = {one.recorder for one in self._pipes.values() if one.task == task}
                    return {"n": number, "lines": "".join(one.take_unstored() for one in recorders)}
                case "finally":
                    self._cleanup_argv = _require_field(frame, "argv", list)
                case "enter":
                    running = self._find_task(frame)
                    attach = {"socket": self._attachments.open_socket(running)} if frame.get("attach") else {}
                    reads = {"terminal": running.has_terminal, "reads": running.input >= 0}
                    return {"n": number, **running.context, **attach, **reads}
                case other:
                    raise BadRequest(f"unknown request {other!r}")
        except SpawnFailed as error:
            return {"n": number, "error": str(error), "step": error.step, "errno": error.number}
        except (BadRequest, TooManyClients) as error:
            return {"n": number, "error": str(error)}
        except OSError as error:
            return {"n": number, "error": error.strerror or str(error), "errno": error.errno or 0}
        except (OverflowError, UnicodeError) as error:
            return {"n": number, "error": str(error)}
        return {"n": number}

    def _find_task(self, frame: Frame, *, allow_exited: bool = False) -> RunningTask:
        """Return the task that the request names. With `allow_exited`, its main process may have exited."""
        task = _require_field(frame, "task", str)
        running = self._tasks.by_name.get(task)
        if running is None or (running.status is not None and not allow_exited):
            raise BadRequest(f"task {task} is not running")
        return running

    def _spawn(self, frame: Frame) -> int:
        """Validate a spawn request, start the task's process and begin recording its output. Return the PID."""
        task, output, cwd = (_require_field(frame, key, str) for key in ("task", "output", "cwd"))
        argv, env = _require_field(frame, "argv", list), _require_field(frame, "env", dict)
        texts = [*argv, *env, *env.values()]
        mark = env.get(trees.MARK, "")
        if task in self._tasks.by_name:
            raise BadRequest(f"task {task} is already running")
        if len(self._tasks.by_name) >= TASKS_MAX:
            raise BadRequest(f"too many tasks on this node (limit {TASKS_MAX})")
        if not argv or not all(isinstance(text, str) for text in texts):
            raise BadRequest("argv and env must contain strings, and argv must not be empty")
        arguments = [to_bytes(text) for text in argv]
        variables = {to_bytes(key): to_bytes(value) for key, value in env.items()}
        limits = _require_field(frame, "limits", dict) if frame.get("limits") else {}
        if not all(isinstance(amount, int) for amount in limits.values()):
            raise BadRequest("limits must be integers")
        owner = _require_field(frame, "owner", int) if frame.get("owner") else 0
        limiter = Limiter(mark, limits, time.monotonic()) if limits else None
        with (
            Streams(frame.get("input"), owner) as streams,
            limiter.apply_during_spawn() if limiter else contextlib.nullcontext() as add_to_cgroup,
        ):
            pid = spawn(
                arguments,
                variables,
                to_bytes(cwd),
                streams.theirs,
                label_for(mark),
                has_terminal=streams.is_terminal,
                before_exec=add_to_cgroup,
            )
            output_streams, stdin = streams.take_launcher_ends()
        row = read_process(pid)
        root = trees.RootProcess(pid, mark, row.start if row else 0)
        recorder = OutputRecorder(os.fsdecode(to_bytes(output)), output_streams, is_terminal=streams.is_terminal)
        running = RunningTask(task, root, recorder, {"env": env, "cwd": cwd}, stdin, limiter)
        recorder.on_output = partial(self._attachments.send_output, running)
        self._tasks.add(running)
        for descriptor in output_streams:
            self._pipes[descriptor] = running
        return pid

    def _record_output(self, task: str, output: str) -> None:
        """Start recording a container's output from the next two descriptors that the node has sent."""
        out_read, err_read = self._received_fds[:FDS_PER_REQUEST_MAX]
        del self._received_fds[:FDS_PER_REQUEST_MAX]
        streams = {out_read: "stdout", err_read: "stderr"}
        recording = Recording(task, OutputRecorder(os.fsdecode(to_bytes(output)), streams))
        for descriptor in (out_read, err_read):
            os.set_blocking(descriptor, False)
            self._pipes[descriptor] = recording

    def _start_cleanup(self, argv: list[str]) -> None:
        """Start the cleanup command without waiting for it, because the launcher may be killed next."""
        null_stdin = (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0)
        try:
            os.posix_spawn(argv[0], argv, os.environ, file_actions=[null_stdin])
        except OSError as error:
            print(f"launcher: {argv[0]}: {error.strerror}", file=sys.stderr, flush=True)

    def _on_task_exit(self, running: RunningTask, survivor_count: int) -> None:
        for descriptor in list(running.recorder.streams):
            self._forget_pipe(descriptor)
        self._send_exit(running, running.status, survivor_count, running.reason, running.exceeded_limit)
        self._attachments.send_exit(running)

    def _send_exit(
        self,
        running: RunningTask | Recording,
        status: int | None,
        survivor_count: int,
        reason: str = "",
        limit: str = "",
    ) -> None:
        running.recorder.finish()
        self._report_lost_output(running)
        how = {"status": status, "last": running.recorder.last_error_line, "left": survivor_count}
        with contextlib.suppress(OSError):  # The node has just died, which the next iteration detects.
            self._send({"exit": running.task, **how, "reason": reason, "limit": limit})


def _require_field(frame: Frame, key: str, kind: type[T]) -> T:
    value = frame.get(key)
    if not isinstance(value, kind):
        raise BadRequest(f"{key} is missing or not of type {kind.__name__}")
    return value


def main() -> None:
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGPIPE):
        signal.signal(number, signal.SIG_IGN)  # Only the node's exit or SIGKILL may end the launcher.
    signal.pthread_sigmask(signal.SIG_SETMASK, ())  # The shell that ran `up` may have blocked SIGCHLD.
    raise_limit()  # Raise the descriptor limit: each task needs two pipes and a file.
    become_subreaper()
    signal_on_parent_exit(signal.SIGCONT)  # Resume when the node dies, in case both were paused.
    with socket.socket(fileno=0) as node:
        Launcher(node).run()
