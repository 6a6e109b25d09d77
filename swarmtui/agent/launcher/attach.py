"""Streams a task's output to attached clients, and their input to the task.

Each client gets a single-use socket in a private directory; both are deleted as soon as the client connects. The
connection carries the frames of `frames`:

    --> type TEXT; eof; size [ROWS, COLUMNS]
    <-- shown TEXT; missed; exit STATUS (the exit code, or minus the signal)

TEXT is bytes decoded as Latin-1. A slow client briefly delays the task's output. A client that stops reading misses
output instead, and is told so once. A task that does not read its input makes its clients wait.
"""

import contextlib
import fcntl
import os
import select
import socket
import struct
import termios
import time

from swarmtui.agent.launcher import frames
from swarmtui.agent.launcher.tasks import RunningTask

ATTACHMENTS_MAX = 100
UNREAD_BYTES_MAX = 1024 * 1024  # output buffered per client; more is dropped
AHEAD_BYTES_MAX = UNREAD_BYTES_MAX // 4  # with this much output unsent, the task is throttled
SLOW_CLIENT_S = 1.0  # a client that reads nothing for this long no longer throttles the task
INPUT_BYTES_MAX = 1024 * 1024  # with this much input buffered for a task, its clients are not read
RECEIVE_BYTES = 64 * 1024
END_OF_INPUT = b"\x04"  # Ctrl-D, a terminal's end-of-file


class TooManyClients(Exception):
    """The limit on attached clients is reached."""


class AttachedClient:
    """One client. `stream` is the listening socket at `path` until the client connects, and then the connection."""

    def __init__(self, running: RunningTask, stream: socket.socket, path: str) -> None:
        self.running = running
        self.stream = stream
        self.path = path
        self.frames = frames.LauncherFrameReader()
        self.unsent = b""
        self.last_read_at = time.monotonic()  # when the client last accepted output
        self.has_missed_output = False
        self.has_exited = False  # whether the task has exited; the connection closes once `unsent` is empty

    def remove_socket(self) -> None:
        if self.path:
            with contextlib.suppress(OSError):
                os.unlink(self.path)
            with contextlib.suppress(OSError):
                os.rmdir(os.path.dirname(self.path))
            self.path = ""

    def close(self) -> None:
        self.remove_socket()
        self.stream.close()


class Attachments:
    """All attached clients. Their descriptors are registered with the launcher's `poll`."""

    def __init__(self, poll: select.poll) -> None:
        self._poll = poll
        self._attachments: dict[int, AttachedClient] = {}  # keyed by descriptor
        self._inputs: dict[int, RunningTask] = {}  # tasks with pending input, keyed by descriptor

    def open_socket(self, running: RunningTask) -> str:
        """Open a socket for one client and return its path. Raises OSError and TooManyClients."""
        if len(self._attachments) >= ATTACHMENTS_MAX:
            unused = next((attachment for attachment in self._attachments.values() if attachment.path), None)
            if unused is not None:
                self._disconnect(unused)
        if len(self._attachments) >= ATTACHMENTS_MAX:
            raise TooManyClients(f"too many clients attached to tasks on this node (limit {ATTACHMENTS_MAX})")
        directory = f"{os.environ.get('TMPDIR') or '/tmp'}/swarmtui-{os.getpid()}-{os.urandom(8).hex()}"
        os.mkdir(directory, 0o700)
        path = f"{directory}/attach"
        listener = socket.socket(socket.AF_UNIX)
        try:
            listener.setblocking(False)
            listener.bind(path)
            listener.listen(1)
        except OSError:
            listener.close()
            os.rmdir(directory)
            raise
        self._register(AttachedClient(running, listener, path))
        return path

    def serve(self, ready: dict[int, int]) -> None:
        """Handle the poll events of descriptors that belong to attached clients or to tasks' standard input."""
        for descriptor in ready.keys() & self._inputs.keys():
            self._write_input(self._inputs[descriptor], b"")  # Write more of the pending input.
        for descriptor in ready.keys() & self._attachments.keys():
            attachment = self._attachments[descriptor]
            try:
                if attachment.path:
                    self._accept(attachment)
                else:
                    self._flush(attachment)
                    if attachment.has_exited and not attachment.unsent:
                        self._disconnect(attachment)
                    elif ready[descriptor] & ~select.POLLOUT:  # input, or a hangup with the last of the input
                        self._receive(attachment)
            except BlockingIOError:
                continue
            except OSError, frames.BadLauncherFrame:
                self._disconnect(attachment)

    def send_output(self, running: RunningTask, data: bytes) -> None:
        for attachment in self._clients_attached_to(running):
            if len(attachment.unsent) < UNREAD_BYTES_MAX:
                self._send_frame(attachment, {"shown": data.decode("latin-1")})
            elif not attachment.has_missed_output:
                attachment.has_missed_output = True
                self._send_frame(attachment, {"missed": True})

    def should_throttle(self, task_id: str, now: float) -> bool:
        """Whether to stop reading the task's output for now, so that a slow client can catch up."""
        return any(
            attachment.running.task_id == task_id
            and len(attachment.unsent) > AHEAD_BYTES_MAX
            and now - attachment.last_read_at < SLOW_CLIENT_S
            for attachment in self._attachments.values()
        )

    def send_exit(self, running: RunningTask) -> None:
        """Send the exit status to the task's clients and close its input."""
        for attachment in self._clients_attached_to(running):
            if attachment.path:
                with contextlib.suppress(OSError):  # A client may have connected just now.
                    self._accept(attachment)
        for attachment in self._clients_attached_to(running):
            attachment.has_exited = True
            self._send_frame(attachment, {"exit": running.status})
            if not attachment.unsent:
                self._disconnect(attachment)
        self._close_input(running)

    def _clients_attached_to(self, running: RunningTask) -> list[AttachedClient]:
        return [attachment for attachment in self._attachments.values() if attachment.running is running]

    # ---- connecting ----

    def _register(self, attachment: AttachedClient) -> None:
        self._attachments[attachment.stream.fileno()] = attachment
        self._poll.register(attachment.stream, select.POLLIN)

    def _accept(self, attachment: AttachedClient) -> None:
        connection, _ = attachment.stream.accept()
        self._disconnect(attachment)
        connection.setblocking(False)
        connected = AttachedClient(attachment.running, connection, "")
        self._register(connected)
        if unfinished_line := attachment.running.recorder.unfinished_line:  # such as a prompt
            self._send_frame(connected, {"shown": unfinished_line.decode("latin-1")})

    def _disconnect(self, attachment: AttachedClient) -> None:
        del self._attachments[attachment.stream.fileno()]
        self._poll.unregister(attachment.stream)
        attachment.close()

    # ---- input and output ----

    def _send_frame(self, attachment: AttachedClient, frame: frames.Frame) -> None:
        if attachment.path:
            return
        attachment.unsent += frames.pack(frame)
        with contextlib.suppress(OSError):  # A client that has gone is dropped at the next read.
            self._flush(attachment)

    def _flush(self, attachment: AttachedClient) -> None:
        with contextlib.suppress(BlockingIOError):
            while attachment.unsent:
                attachment.unsent = attachment.unsent[attachment.stream.send(attachment.unsent) :]
                attachment.last_read_at = time.monotonic()
        self._update_poll(attachment)

    def _update_poll(self, attachment: AttachedClient) -> None:
        """Poll the client for input only while its task's buffer has room, and for writing while output is unsent."""
        has_room = bool(attachment.path) or len(attachment.running.pending_input) < INPUT_BYTES_MAX
        events = select.POLLIN if has_room else select.POLLHUP
        if attachment.unsent:
            events |= select.POLLOUT
        self._poll.modify(attachment.stream, events)

    def _receive(self, attachment: AttachedClient) -> None:
        data = attachment.stream.recv(RECEIVE_BYTES)
        if not data:
            raise ConnectionResetError
        for frame in attachment.frames.feed(data):
            if frame is None:
                raise frames.BadLauncherFrame("not a JSON object")
            text = frame.get("type")
            size = frame.get("size")
            if isinstance(text, str):
                self._write_input(attachment.running, text.encode("latin-1", "replace"))
            elif "eof" in frame:
                self._end_input(attachment.running)
            elif isinstance(size, list) and len(size) == 2:
                set_terminal_size(attachment.running.input_fd, size[0], size[1])

    def _write_input(self, running: RunningTask, data: bytes) -> None:
        """Write to the task's standard input, buffering what does not fit."""
        if running.input_fd < 0:
            return
        running.pending_input += data
        try:
            while running.pending_input:
                running.pending_input = running.pending_input[os.write(running.input_fd, running.pending_input) :]
        except BlockingIOError:
            pass
        except OSError:  # The task has closed its stdin, so the descriptor would poll as ready forever.
            running.pending_input = b""
        if running.pending_input and running.input_fd not in self._inputs:
            self._inputs[running.input_fd] = running
            self._poll.register(running.input_fd, select.POLLOUT)
        elif not running.pending_input and running.input_fd in self._inputs:
            del self._inputs[running.input_fd]
            self._poll.unregister(running.input_fd)
        for attachment in self._clients_attached_to(running):
            self._update_poll(attachment)
        if running.should_close_input and not running.pending_input:
            self._close_input(running)

    def _end_input(self, running: RunningTask) -> None:
        """Send the task an end-of-file: Ctrl-D on a terminal, or else by closing its pipe after the pending input."""
        running.should_close_input = not running.has_terminal
        self._write_input(running, END_OF_INPUT if running.has_terminal else b"")

    def _close_input(self, running: RunningTask) -> None:
        running.pending_input = b""
        if self._inputs.pop(running.input_fd, None):
            self._poll.unregister(running.input_fd)
        if running.input_fd >= 0:
            os.close(running.input_fd)
            running.input_fd = -1


def set_terminal_size(terminal: int, rows: int, columns: int) -> None:
    """Set a terminal's window size. Does nothing if the descriptor is not a terminal."""
    with contextlib.suppress(OSError, struct.error):
        fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))
