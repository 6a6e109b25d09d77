"""Runs one program and kills all its descendants, even detached ones, when it has to stop.

`commands.machine.child` starts this file as `python -S -E program_parent.py LIBRARIES CONTROL GROUP PATH ARGV...`. Like
the launcher, it has one thread and few imports. LIBRARIES is `platforms.processes.LIBRARY_PATH`, and CONTROL is a
socket to the parent command:

    --> signal NUMBER     signal the program and its descendants in the same session
    --> left SECONDS      kill everything after this time, unless the deadline is renewed
    --> end-of-file       kill everything now
    <-- ended STATUS      from `waitstatus_to_exitcode`, sent once the killing is done
    <-- refused ERRNO     the program could not be started

When the program exits by itself, the rest of its session is killed, but a daemon with its own session keeps running.

This process shares its parent's terminal but is not suspended by Ctrl-Z, so the deadline also holds for a suspended
program.
"""

import contextlib
import os
import select
import signal
import socket
import subprocess
import sys
import time

if __name__ == "__main__":  # Find the package, and keep sibling files from shadowing standard modules.
    sys.path[0:1] = []
    sys.path.append(os.path.abspath(os.path.join(__file__, "../../../..")))
    sys.path.extend(filter(None, [sys.argv.pop(1)]))

from swarmtui.agent.launcher import trees
from swarmtui.agent.launcher.spawn import die_with_parent
from swarmtui.platforms.parenthood import ADOPTS_ORPHANS, become_subreaper, signal_on_parent_exit
from swarmtui.platforms.process_table import Process, with_descendants
from swarmtui.platforms.processes import scan
from swarmtui.util.descriptors import nonblocking_pipe

SUSPENDING_SIGNALS = (signal.SIGTSTP, signal.SIGTTIN, signal.SIGTTOU)
HANDLED_SIGNALS = (signal.SIGINT, signal.SIGQUIT, signal.SIGTERM, signal.SIGHUP, *SUSPENDING_SIGNALS)
SAME_INTERRUPT_S = 1.0  # a signal that the parent forwards this soon after its key, such as Ctrl-C, is the same one
LEFTOVER_GRACE_S = 1.5  # grace period for the remaining processes, if the program was signalled
POLL_INTERVAL_S = 0.02  # between scans for remaining processes
RECEIVE_BYTES = 4096
EMPTY_SCANS_MAX = 3  # a scan can miss a process, so up to this many must find nothing


class Supervisor:
    """Starts the program at `path` and obeys the commands on `control`. Raises OSError if it cannot be started.

    With `own_group`, the program gets a process group of its own.
    """

    def __init__(self, control: socket.socket, own_group: bool, path: str, argv: list[str]) -> None:
        self._control = control
        self._ends_at = float("inf")  # the deadline that the `left` command sets
        self._was_signalled = False  # whether the program was sent a signal other than SIGCONT
        self._typed_at: dict[int, float] = {}  # when the terminal last sent SIGINT and SIGQUIT
        self._received = b""
        wakeup_fd, wakeup_write_fd = nonblocking_pipe()
        self._wakeup_fd = wakeup_fd
        self._poll = select.poll()  # select() rejects descriptors above 1023, which the parent may pass.
        for descriptor in (control.fileno(), wakeup_fd):
            self._poll.register(descriptor, select.POLLIN)
        inherited_mask = signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGCHLD, *HANDLED_SIGNALS})
        signal.signal(signal.SIGCHLD, lambda *_: None)  # The parent may have set SIGCHLD to be ignored.
        for number in HANDLED_SIGNALS:
            if signal.getsignal(number) is not signal.SIG_IGN:  # Keep the effect of `nohup`.
                signal.signal(number, self._on_signal)  # Use a handler: the program would inherit SIG_IGN.
        signal.set_wakeup_fd(wakeup_write_fd, warn_on_full_buffer=False)
        preexec = _make_preexec(inherited_mask, os.getpid())
        self._program = subprocess.Popen(
            argv, executable=path, close_fds=False, process_group=0 if own_group else None, preexec_fn=preexec
        )

    def run(self) -> int:
        """Wait for the program to exit, kill what it leaves behind, and return its exit code."""
        code = self._run()
        if code is None:
            trees.kill_all(os.getpid())
            return -signal.SIGKILL
        return code

    def _run(self) -> int | None:
        """Return the program's exit code, or None if everything must be killed now."""
        while (code := self._reap()) is None:
            if not self._wait_for_event(None):
                return None
        kill_at = time.monotonic() + (LEFTOVER_GRACE_S if self._was_signalled else 0.0)
        empty_scans = 0
        while empty_scans < EMPTY_SCANS_MAX:
            survivors, is_complete = self._scan_session()
            if survivors:
                empty_scans = 0
            elif is_complete:
                empty_scans = EMPTY_SCANS_MAX
            else:
                empty_scans += 1
            if survivors and time.monotonic() >= kill_at:
                trees.kill(survivors, os.getpgrp())
            if survivors and not self._wait_for_event(POLL_INTERVAL_S):
                return None
            self._reap()
        return code

    def _on_signal(self, number: int, _: object) -> None:
        """Record that the terminal sent a signal. The program has received it too."""
        self._was_signalled = True
        if number in (signal.SIGINT, signal.SIGQUIT):
            self._typed_at[number] = time.monotonic()

    def _wait_for_event(self, timeout_s: float | None) -> bool:
        """Wait for a command or a child's exit. Return False at end-of-file or when the deadline has passed."""
        remaining_s = self._ends_at - time.monotonic()
        waits = [wait_s for wait_s in (timeout_s, remaining_s) if wait_s is not None and wait_s != float("inf")]
        control = self._control.fileno()
        timeout_ms = max(0.0, min(waits)) * 1000 + 1 if waits else None
        ready = {descriptor for descriptor, _ in self._poll.poll(timeout_ms)}
        if self._wakeup_fd in ready:
            with contextlib.suppress(BlockingIOError):
                os.read(self._wakeup_fd, RECEIVE_BYTES)
        if control in ready:
            data = self._control.recv(RECEIVE_BYTES)
            if not data:
                return False
            *lines, self._received = (self._received + data).split(b"\n")
            for line in lines:
                self._execute(*line.decode().split())
        return time.monotonic() < self._ends_at

    def _execute(self, command: str, value: str) -> None:
        """Carry out one of the parent's commands, which the module's docstring lists."""
        if command == "left":
            self._ends_at = time.monotonic() + float(value)
        elif command == "signal":
            if time.monotonic() < self._typed_at.get(int(value), float("-inf")) + SAME_INTERRUPT_S:
                return
            self._was_signalled = self._was_signalled or int(value) != signal.SIGCONT
            trees.send_signal(self._scan_session()[0], int(value))

    def _scan_session(self) -> tuple[list[Process], bool]:
        """Return the program's live processes in this session, and whether the scan cannot have missed any."""
        table = scan()
        own_pid = os.getpid()
        session = os.getsid(0)
        children = [process for process in table.values() if process.parent == own_pid]
        if not ADOPTS_ORPHANS:  # Orphans went to PID 1 and can be found only by their process group.
            children += [process for process in table.values() if process.group == self._program.pid]
        descendants = with_descendants(children, table)
        live_processes = [process for process in descendants if process.session == session and not process.zombie]
        return live_processes, not table.vanished_count

    def _reap(self) -> int | None:
        """Reap all exited children. Return the program's exit code if it was among them."""
        code = None
        with contextlib.suppress(ChildProcessError):
            while True:
                pid, wait_status = os.waitpid(-1, os.WNOHANG)
                if not pid:
                    break
                if pid == self._program.pid:
                    code = self._program.returncode = os.waitstatus_to_exitcode(wait_status)
        return code


def _make_preexec(mask: set[int], parent: int):  # type: ignore[no-untyped-def]  # importing typing takes longer than all the rest
    """Return a `preexec_fn` that restores the inherited signal mask and, on Linux, kills the child when we exit."""

    def preexec() -> None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        die_with_parent(parent)

    return preexec


def main(control: str, own_group: str, path: str, *argv: str) -> None:
    become_subreaper()
    signal_on_parent_exit(signal.SIGCONT)  # If paused with the parent, this process must wake up to clean up.
    with socket.socket(fileno=int(control)) as connection:
        connection.set_inheritable(False)
        try:
            supervisor = Supervisor(connection, own_group == "1", path, list(argv))
        except OSError as error:
            answer = f"refused {error.errno}"
        else:
            answer = f"ended {supervisor.run()}"
        with contextlib.suppress(OSError):  # The parent is gone.
            connection.sendall(answer.encode())
    os._exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
