"""Stopping a service, attaching to it, and running commands in its environment."""

import os
import socket

import psutil
import pytest

from tests.console.support.real_terminal import RealTerminal, on_terminal
from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

PROJECT = """
[cluster]
name = "day"
managers = 1

[services.web]
command = ["python", "-m", "tests.support.web_server", "$PORT"]
ports = ["{port}:auto"]
"""


def test_a_stopped_service_frees_its_port_and_starts_again_after_down(cluster: RealCluster) -> None:
    """A developer stops a service to run it in a debugger on the same port."""
    port = free_port()
    cluster.up(PROJECT.format(port=port))
    cluster.run("stop", "web")
    assert not cluster.running("web")
    with socket.create_server(("127.0.0.1", port)):
        pass
    cluster.run("heal")
    assert not cluster.running("web")
    cluster.run("down")
    assert "stopped" not in cluster.run("up", "-d").stderr
    cluster.wait_running("web", 1)


def start_at_breakpoint(cluster: RealCluster) -> None:
    (cluster.directory / "app.py").write_text("answer = 41\nbreakpoint()\nraise SystemExit(answer)\n")
    service = 'command = ["python", "app.py"]\ntty = true\nrestart = "no"\n'
    cluster.up(f"[cluster]\nname = 'day'\nmanagers = 1\n[services.app]\n{service}")


def change_the_answer(terminal: RealTerminal) -> None:
    """Use pdb's prompt, which edits the line itself: Tab completes a name, and Backspace erases."""
    terminal.type("p answ\t", "(Pdb) p answer")
    terminal.type(" + 12\x7f\r", "\n42")
    terminal.type("answer = 7\r", "answer = 7")
    terminal.type("continue\r")


def test_attach_can_drive_a_debugger_at_a_breakpoint(cluster: RealCluster) -> None:
    start_at_breakpoint(cluster)
    assert cluster.run("exec", "app", "printenv", "SWARMTUI_SERVICE").stdout == "app\n"
    with on_terminal(cluster, "attach app", 80, 24) as terminal:
        terminal.type("", "(Pdb)")
        change_the_answer(terminal)
        terminal.wait_for_exit()
        assert os.waitid(os.P_PID, terminal.pid, os.WEXITED | os.WNOWAIT).si_status == 7


def test_the_console_can_drive_a_debugger_at_a_breakpoint(cluster: RealCluster) -> None:
    start_at_breakpoint(cluster)
    with on_terminal(cluster, "console", 100, 30) as terminal:
        terminal.type("", "1 running")
        terminal.type("A", "Ctrl-P Ctrl-Q", "(Pdb)")
        change_the_answer(terminal)
        wait_for(lambda: terminal.read() and "exit (7)" in cluster.run("service", "ps", "app").stdout, "the exit")


def test_attach_shows_the_last_lines_and_detaches_from_a_program_without_a_terminal(cluster: RealCluster) -> None:
    (cluster.directory / "Procfile").write_text("ask: echo ready; printf 'name? '; read x; echo hello $x; cat\n")
    cluster.run("up", "-d")
    wait_for(lambda: "name?" in cluster.run("logs", "ask").stdout, "the prompt")
    with on_terminal(cluster, "attach ask", 80, 24) as terminal:
        terminal.type("", "ready", "Ctrl-P Ctrl-Q detaches", "name?")
        terminal.type("you\r", "hello you")
        terminal.type("\x10\x11")
        wait_for(lambda: psutil.Process(terminal.pid).status() == psutil.STATUS_ZOMBIE, "the detach")
    assert cluster.run("exec", "ask", "echo", "alive").stdout == "alive\n"


@pytest.mark.any_user
def test_run_reaches_the_cluster_and_returns_the_programs_exit_code(cluster: RealCluster) -> None:
    cluster.up(PROJECT.format(port=free_port()))
    ran = cluster.run("run", "web", "--", "swarmtui", "kv", "put", "by", "hand")
    assert int(ran.stdout)
    assert cluster.run("kv", "get", "by").stdout == "hand"
    cluster.run("down")
    assert cluster.run("run", "web", "--", "sh", "-c", "exit 3", expect=3).stderr == ""


def test_a_command_gets_the_servers_port_only_while_that_does_not_run(cluster: RealCluster) -> None:
    def port_of(*options: str) -> str:
        return cluster.run("run", *options, "web", "sh", "-c", "echo $PORT").stdout.strip()

    port = str(free_port())
    (cluster.directory / ".env").write_text(f"PORT={port}\n")
    (cluster.directory / "Procfile").write_text("web: python -m http.server --bind 127.0.0.1 $PORT\n")
    cluster.run("up", "-d")
    assert port_of() not in ("", port)
    assert port_of("-e", f"PORT={port}") == port
    cluster.run("stop", "web")
    assert port_of() == port
