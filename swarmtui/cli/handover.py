"""Hands a command to the warm process (`warm`), which has everything imported and runs the command in a fork.

   this process                      the warm process and its fork
   arguments, environment, umask -->
                                 <-- STARTING, if the warm process must be started first
                                 <-- the fork's pid and the fingerprint of its code
   GO, with our open files       --> the command begins only now
                                 <-- the exit code, the negated signal number, or NOT_BEGUN

After any failure before GO, and after NOT_BEGUN, this process runs the command itself. A command that has changed or
printed anything is never run a second time.
Our open files are not sent before GO: a suspended warm process would keep our output pipe open and block its reader.
SIGINT and SIGTSTP are forwarded to the fork. Any other signal kills this process, which also ends the fork.

Most commands pass through here first (`start`), so this module imports very little.
"""

import _signal as signal  # type: ignore[import-not-found]  # `signal` takes a third as long as Python itself
import os
import sys
import time
from _socket import AF_UNIX, SCM_RIGHTS, SOCK_STREAM, SOL_SOCKET, socket

from swarmtui.datadir.host_lock import HOST_INFO
from swarmtui.platforms.linux_calls import open_path
from swarmtui.util.local_sockets import (
    STARTING,
    installed_code_hash,
    interpreter_hash,
    is_peer_same_user,
    is_warm_process_enabled,
    socket_paths,
)

START_TIMEOUT_S = 1.0  # allows for a warm process that is still starting
RESPONSE_TIMEOUT_S = 0.05  # a running warm process that takes longer is suspended or busy
ANSWER_BYTES_MAX = 64
HOST_INFO_BYTES_MAX = 4096
UNKNOWN = 3  # the exit code for an unknown outcome
INTERRUPTED = 130
FORWARDED_SIGNALS = (signal.SIGINT, signal.SIGTSTP)
GO = b"!"
NOT_BEGUN = b"?"  # the fork did not get our descriptors, or has given the command back (`swarmtui.tentative`)


def run_in_warm_process(argv: list[str], *, only_own: bool = False) -> int | None:
    """Run a command in a warm process and return its exit code, or None if this process must run it.

    `only_own` allows only the warm process of the cluster around the working directory.
    """
    if not is_warm_process_enabled() or not (sys.stdin and sys.stdout and sys.stderr) or _is_being_debugged():
        return None
    try:
        paths = _warm_sockets(only_own=only_own)
        deadline = time.monotonic() + RESPONSE_TIMEOUT_S
        for path in paths:
            if (fork := _request_fork(path, argv, deadline)) is not None:
                return _run_in_fork(*fork)
    except EOFError, OSError:
        pass  # The command was declined, or we are out of descriptors. Another warm process would not help.
    except KeyboardInterrupt:
        return INTERRUPTED
    return None


def _warm_sockets(*, only_own: bool) -> list[str]:
    """Return the sockets of all warm processes that use the same interpreter as this process.

    If a cluster runs around the working directory, its warm process comes first, because it has already loaded the
    certificate that the command will need.
    """
    interpreter_tag = f"-{interpreter_hash()}-"
    paths = [path for path in socket_paths() if interpreter_tag in path]
    if len(paths) < 2 and not only_own:
        return paths
    info = _read_nearest_host_info()
    own_paths = [path for path in paths if path in info]
    return own_paths if only_own else own_paths + [path for path in paths if path not in info]


def _read_nearest_host_info() -> str:
    """Return the `host.json` of the nearest cluster in or above the working directory, or "" if that is not running."""
    directory = os.getcwd()
    while not os.path.isdir(os.path.dirname(path := os.path.join(directory, HOST_INFO))) and directory != "/":
        directory = os.path.dirname(directory)
    if not os.path.isfile(path):
        return ""
    with open(path, "rb") as file:
        return os.fsdecode(file.read(HOST_INFO_BYTES_MAX))


def _is_being_debugged() -> bool:
    """Whether a debugger, a profiler, `python -i` or `-X` is in use. If so, the command must run in this process."""
    monitoring = sys.monitoring
    if monitoring.get_tool(monitoring.PROFILER_ID) or monitoring.get_tool(monitoring.DEBUGGER_ID):
        return True
    return bool(sys.flags.inspect or sys._xoptions or sys.gettrace() or sys.getprofile())


def _request_fork(path: str, argv: list[str], deadline: float) -> tuple[socket, int] | None:
    """Ask the warm process at `path` for a fork, and return the connection and the fork's pid.

    Return None if that process cannot be used: it does not answer in time, belongs to another user, or has loaded other
    code than is installed now. Raises EOFError if it declines the command.
    """
    connection = socket(AF_UNIX, SOCK_STREAM)
    try:
        connection.settimeout(max(0.001, deadline - time.monotonic()))
        connection.connect(path)
        if is_peer_same_user(connection):
            _send_request(connection, argv)
            installed_hash = installed_code_hash()  # computed while the warm process prepares the fork
            connection.settimeout(max(0.001, deadline - time.monotonic()))
            answer = connection.recv(ANSWER_BYTES_MAX)
            if answer == STARTING:
                connection.settimeout(START_TIMEOUT_S)
                answer = connection.recv(ANSWER_BYTES_MAX)
            pid, _, imported_hash = answer.removeprefix(STARTING).decode().partition(" ")
            if not pid:
                connection.close()
                raise EOFError
            if imported_hash == installed_hash:
                return connection, int(pid)
    except OSError:
        pass  # the warm process has exited or timed out
    connection.close()
    return None


def _send_request(connection: socket, argv: list[str]) -> None:
    """Send the command line and this process's settings, as texts that are separated by NUL, after their total size."""
    mask = os.umask(0o077)  # the umask can only be read by setting it
    os.umask(mask)
    has_terminal = "yes" if os.isatty(0) else ""
    texts = [str(mask), has_terminal, str(len(argv)), *argv]
    texts += [f"{name}={value}" for name, value in os.environ.items()]
    data = os.fsencode("\0".join(texts))
    connection.sendall(len(data).to_bytes(4, "big") + data)


def _run_in_fork(connection: socket, pid: int) -> int | None:
    """Start the command in the fork and return its exit code. If a signal kills the fork, die of the same signal.

    If the command never began, return None or raise OSError.
    """
    directory_descriptor = open_path(".")
    descriptors = b"".join(number.to_bytes(4, sys.byteorder) for number in (0, 1, 2, directory_descriptor))
    connection.settimeout(None)
    # Block the signals until the forwarding handlers are installed.
    previous_mask = signal.pthread_sigmask(signal.SIG_BLOCK, FORWARDED_SIGNALS)
    try:
        connection.sendmsg([GO], [(SOL_SOCKET, SCM_RIGHTS, descriptors)])
        previous_handlers = {number: signal.getsignal(number) for number in FORWARDED_SIGNALS}
        interrupts = _forward_signals(pid)
    finally:
        os.close(directory_descriptor)
        signal.pthread_sigmask(signal.SIG_SETMASK, previous_mask)
    try:
        answer = connection.recv(ANSWER_BYTES_MAX)
    except OSError:
        answer = b""
    connection.close()
    if not answer:
        sys.stderr.write("swarmtui: the process running this command exited unexpectedly; the outcome is unknown\n")
        return UNKNOWN
    if answer == NOT_BEGUN:
        for number, handler in previous_handlers.items():
            signal.signal(number, handler)
        return INTERRUPTED if interrupts else None
    status = int(answer)
    if status < 0:
        # Setting a handler for SIGKILL raises OSError. The caller would take that to mean that the command never began.
        if -status != signal.SIGKILL:
            signal.signal(-status, signal.SIG_DFL)
        os.kill(os.getpid(), -status)
    return status


def _forward_signals(fork_pid: int) -> list[int]:
    """Forward Ctrl-C and Ctrl-Z to the fork, unless our parent made us ignore them.

    Return a list that grows with each Ctrl-C, which the fork misses if it is just giving the command back.
    """
    interrupts: list[int] = []

    def forward(number: int) -> None:
        try:
            os.kill(fork_pid, number)  # Safe even if the fork has exited: pids are not reused that soon.
        except OSError:
            pass

    def interrupt(*_: object) -> None:
        interrupts.append(signal.SIGINT)
        forward(signal.SIGINT)

    def stop(*_: object) -> None:
        forward(signal.SIGSTOP)
        signal.signal(signal.SIGTSTP, signal.SIG_DFL)
        os.kill(os.getpid(), signal.SIGTSTP)  # returns when the shell resumes us
        signal.signal(signal.SIGTSTP, stop)
        forward(signal.SIGCONT)

    if signal.getsignal(signal.SIGINT) == signal.default_int_handler:
        signal.signal(signal.SIGINT, interrupt)
    if signal.getsignal(signal.SIGTSTP) == signal.SIG_DFL:
        signal.signal(signal.SIGTSTP, stop)
    return interrupts
