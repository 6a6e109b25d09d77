"""The launcher's event loop and request handlers.

`client.start_launcher` starts this as a separate single-threaded program of about 10 MB. Its standard input is a socket
to the node. End-of-file there means that the node is dead, and the launcher then kills all its descendants and exits.

The loop blocks in poll() until there is a request, task output or SIGCHLD. While tasks run, it also wakes up for the
periodic checks of `shortage` and `limits`.
"""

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
from swarmtui.agent.launcher.cgroups import Limits
from swarmtui.agent.launcher.frames import Frame, to_bytes
from swarmtui.agent.launcher.limits import Limiter
from swarmtui.agent.launcher.output import OutputRecorder
from swarmtui.agent.launcher.spawn import SpawnFailed, spawn
from swarmtui.agent.launcher.streams import Streams
from swarmtui.agent.launcher.tasks import LauncherTasks, RunningTask
from swarmtui.platforms.parenthood import become_subreaper, signal_on_parent_exit
from swarmtui.platforms.processes import read_process
from swarmtui.platforms.task_labels import MARK, label_for
from swarmtui.util.descriptors import nonblocking_pipe, raise_limit

TASKS_MAX = 2000
THROTTLE_PAUSE_S = 0.05
RECEIVE_BYTES = 256 * 1024
FDS_PER_REQUEST_MAX = 2  # descriptors passed with one request


class BadRequest(Exception):
    """An invalid request. The error message is sent back to the node."""


class LauncherRequest:
    """Reads the fields of a request from the node. `frames` lists the fields that each action has.

    A field is checked when it is read. One that is required but missing, or has the wrong type, raises BadRequest.
    """

    def __init__(self, frame: Frame) -> None:
        self._frame = frame

    @property
    def number(self) -> object:
        """The value that the response repeats, so that the node can match the two."""
        return self._frame.get("n")

    @property
    def action(self) -> object:
        return self._frame.get("do")

    @property
    def task_id(self) -> str:
        return self._require("task", str)

    @property
    def signal_number(self) -> int:
        return self._require("signal", int)

    @property
    def grace_s(self) -> float:
        """How long the task's other processes may outlive a main process that the signal has killed."""
        return self._require("patience", float)

    @property
    def output_directory(self) -> str:
        """Where to store the task's output, or "" to store none."""
        return self._require("output", str)

    @property
    def working_directory(self) -> str:
        return self._require("cwd", str)

    @property
    def argv(self) -> list[str]:
        """A command line. The types of its items are not checked here."""
        return self._require("argv", list)

    @property
    def environment(self) -> dict[str, str]:
        """The task's variables. The types of their values are not checked here."""
        return self._require("env", dict)

    @property
    def stdin_kind(self) -> object:
        """One of the kinds that `streams` lists. Any other value means no input."""
        return self._frame.get("input")

    @property
    def limits(self) -> Limits:
        if not self._frame.get("limits"):
            return {}
        limits = self._require("limits", dict)
        if not all(isinstance(amount, int) for amount in limits.values()):
            raise BadRequest("limits must be integers")
        return limits

    @property
    def owner_uid(self) -> int:
        """The user who should own the task's standard streams, or 0 to leave them as they are."""
        return self._require("owner", int) if self._frame.get("owner") else 0

    @property
    def wants_attach_socket(self) -> bool:
        return bool(self._frame.get("attach"))

    def _require[T](self, key: str, kind: type[T]) -> T:
        value = self._frame.get(key)
        if not isinstance(value, kind):
            raise BadRequest(f"{key} is missing or not of type {kind.__name__}")
        return value


class Recording:
    """The output of a container task, which has no process under the launcher."""

    def __init__(self, task_id: str, recorder: OutputRecorder) -> None:
        self.task_id = task_id
        self.recorder = recorder
        self.is_output_loss_reported = False


class Launcher:
    """Serves the node at the other end of the socket `node`: runs its tasks and reports their output and exits."""

    def __init__(self, node: socket.socket) -> None:
        self._node = node
        self._frames = frames.LauncherFrameReader()
        self._tasks = LauncherTasks(self._on_task_exit)
        self._pipes: dict[int, RunningTask | Recording] = {}
        self._received_fds: list[int] = []  # descriptors received for requests that are not handled yet
        self._cleanup_argv: list[str] = []
        self._poll = select.poll()
        self._polled_fds: set[int] = set()
        self._wakeup_fd, wakeup_write_fd = nonblocking_pipe()
        signal.signal(signal.SIGCHLD, lambda *_: None)  # Only a signal with a handler is written to the wakeup pipe.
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
                self._send_exit(running, status=0, survivor_count=0)  # Only the engine knows the real status.
        for descriptor, running in self._pipes.items():
            # Skip a throttled pipe: the rest of the line may be waiting in it.
            if running.recorder.flush_at and descriptor in self._polled_fds:
                running.recorder.flush(now)
                self._report_lost_output(running)
        self._attachments.serve(ready)
        self._tasks.run_checks()
        return True

    def _report_lost_output(self, running: RunningTask | Recording) -> None:
        if running.recorder.failure and not running.is_output_loss_reported:
            # Report only once: writes to a nearly full disk fail intermittently.
            running.is_output_loss_reported = True
            with contextlib.suppress(OSError):
                self._send({"lost": running.task_id, "reason": running.recorder.failure})

    def _poll_timeout_ms(self, now: float, is_any_throttled: bool) -> float | None:
        """Return the time until the next check or flush is due, or None if there is none."""
        check_at = self._tasks.next_check_at()
        waits = [] if check_at is None else [check_at - now]
        for descriptor in self._polled_fds & self._pipes.keys():
            waits += [due - now for due in self._pipes[descriptor].recorder.flush_at.values()]
        if is_any_throttled:
            waits.append(THROTTLE_PAUSE_S)
        if not waits:
            return None
        return max(0.0, min(waits)) * 1000 + 1  # The extra millisecond keeps the loop from waking too early.

    def _update_polled_pipes(self, now: float) -> bool:
        """Poll only the pipes of tasks that are not throttled. Return True if any task is throttled."""
        is_any_throttled = False
        for descriptor, running in self._pipes.items():
            if running.recorder.is_throttled(now) or self._attachments.should_throttle(running.task_id, now):
                is_any_throttled = True
                self._unwatch(descriptor)
            else:
                self._watch(descriptor)
        return is_any_throttled

    def _watch(self, descriptor: int) -> None:
        if descriptor not in self._polled_fds:
            self._polled_fds.add(descriptor)
            self._poll.register(descriptor, select.POLLIN)

    def _unwatch(self, descriptor: int) -> None:
        if descriptor in self._polled_fds:
            self._polled_fds.discard(descriptor)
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
        """Carry out a request, and return the response."""
        if frame is None:
            return {"n": None, "error": "not a JSON object"}
        request = LauncherRequest(frame)
        number = request.number
        try:
            match request.action:
                case "spawn":
                    return {"n": number, "pid": self._spawn(request)}
                case "signal":
                    signal_number = request.signal_number
                    grace_s = request.grace_s
                    self._tasks.stop(self._find_task(request), signal_number, grace_s)
                case "kill":
                    self._tasks.kill(self._find_task(request, allow_exited=True))
                case "freeze":
                    self._tasks.freeze(self._find_task(request))
                case "thaw":
                    self._tasks.thaw(self._find_task(request))
                case "record":
                    self._record_output(request.task_id, request.output_directory)
                case "unstored":
                    return {"n": number, "lines": self._take_unstored_output(request.task_id)}
                case "finally":
                    self._cleanup_argv = request.argv
                case "enter":
                    return {"n": number, **self._enter(request)}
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

    def _take_unstored_output(self, task_id: str) -> str:
        recorders = {running.recorder for running in self._pipes.values() if running.task_id == task_id}
        return "".join(recorder.take_unstored() for recorder in recorders)

    def _enter(self, request: LauncherRequest) -> Frame:
        """Return what a client needs to run a command in the task or, if it asks for a socket, to attach to it."""
        running = self._find_task(request)
        response = dict(running.env_and_cwd)
        if request.wants_attach_socket:
            response["socket"] = self._attachments.open_socket(running)
        response["terminal"] = running.has_terminal
        response["reads"] = running.input_fd >= 0
        return response

    def _find_task(self, request: LauncherRequest, *, allow_exited: bool = False) -> RunningTask:
        """Return the task that the request names. With `allow_exited`, its main process may have exited."""
        task_id = request.task_id
        running = self._tasks.by_task_id.get(task_id)
        if running is None or (running.status is not None and not allow_exited):
            raise BadRequest(f"task {task_id} is not running")
        return running

    def _spawn(self, request: LauncherRequest) -> int:
        """Validate a spawn request, start the task's process and begin recording its output. Return the PID."""
        task_id = request.task_id
        output = request.output_directory
        cwd = request.working_directory
        argv = request.argv
        env = request.environment
        texts = [*argv, *env, *env.values()]
        mark = env.get(MARK, "")
        if task_id in self._tasks.by_task_id:
            raise BadRequest(f"task {task_id} is already running")
        if len(self._tasks.by_task_id) >= TASKS_MAX:
            raise BadRequest(f"too many tasks on this node (limit {TASKS_MAX})")
        if not argv or not all(isinstance(text, str) for text in texts):
            raise BadRequest("argv and env must contain strings, and argv must not be empty")
        arguments = [to_bytes(text) for text in argv]
        variables = {to_bytes(key): to_bytes(value) for key, value in env.items()}
        limits = request.limits
        owner_uid = request.owner_uid
        limiter = Limiter(mark, limits, time.monotonic()) if limits else None
        applying_limits = limiter.apply_during_spawn() if limiter else contextlib.nullcontext()
        with Streams(request.stdin_kind, owner_uid) as streams, applying_limits as add_to_cgroup:
            pid = spawn(
                arguments,
                variables,
                to_bytes(cwd),
                streams.program_ends,
                label_for(mark),
                has_terminal=streams.is_terminal,
                before_exec=add_to_cgroup,
            )
            output_streams, stdin = streams.take_launcher_ends()
        process = read_process(pid)
        root = trees.RootProcess(pid, mark, process.start if process else 0)
        recorder = OutputRecorder(os.fsdecode(to_bytes(output)), output_streams, is_terminal=streams.is_terminal)
        running = RunningTask(task_id, root, recorder, {"env": env, "cwd": cwd}, stdin, limiter)
        recorder.on_output = partial(self._attachments.send_output, running)
        self._tasks.add(running)
        for descriptor in output_streams:
            self._pipes[descriptor] = running
        return pid

    def _record_output(self, task_id: str, output: str) -> None:
        """Start recording a container's output from the next two descriptors that the node has sent."""
        out_read, err_read = self._received_fds[:FDS_PER_REQUEST_MAX]
        del self._received_fds[:FDS_PER_REQUEST_MAX]
        streams = {out_read: "stdout", err_read: "stderr"}
        recording = Recording(task_id, OutputRecorder(os.fsdecode(to_bytes(output)), streams))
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
        exceeded_limit: str = "",
    ) -> None:
        running.recorder.finish()
        self._report_lost_output(running)
        last_error_line = running.recorder.last_error_line
        frame = frames.exit_frame(running.task_id, status, last_error_line, survivor_count, reason, exceeded_limit)
        if isinstance(running, RunningTask) and running.has_daemonized:
            frame["daemon"] = True
        with contextlib.suppress(OSError):  # The node has just died, which the next iteration detects.
            self._send(frame)


def main() -> None:
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGPIPE):
        signal.signal(number, signal.SIG_IGN)  # Only the node's exit or SIGKILL may end the launcher.
    signal.pthread_sigmask(signal.SIG_SETMASK, ())  # The shell that ran `up` may have blocked SIGCHLD.
    raise_limit()  # Raise the descriptor limit: each task needs two pipes and a file.
    become_subreaper()
    signal_on_parent_exit(signal.SIGCONT)  # Resume when the node dies, in case both were paused.
    with socket.socket(fileno=0) as node:
        Launcher(node).run()
