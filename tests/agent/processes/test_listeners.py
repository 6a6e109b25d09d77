"""Whether a real process may listen without a TCP port."""

import socket
import subprocess

from swarmtui.agent.processes.listeners import may_listen_unseen


def may_listen_with(held: socket.socket) -> bool:
    """Return the answer for a task whose only socket is this one."""
    command = ["cat"]  # it ends when its input is closed
    with subprocess.Popen(command, stdin=subprocess.PIPE, pass_fds=[held.fileno()], start_new_session=True) as task:
        return may_listen_unseen(task.pid)


def test_a_task_may_listen_once_its_unix_socket_has_a_name():
    with socket.socket(socket.AF_UNIX) as held:
        assert not may_listen_with(held)
        held.bind("web.sock")
        held.listen()
        assert may_listen_with(held)
