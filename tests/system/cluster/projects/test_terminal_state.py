"""Every command that changes the terminal leaves it as it found it, however it ends."""

import os
import signal
import subprocess
from collections.abc import Iterator

import pytest

from tests.console.support.real_terminal import on_terminal
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import box, compose
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = pytest.mark.cluster

# It takes over the screen at each line of input, and never cleans up.
PROGRAM = r"""echo waiting
while read -r line; do
  [ "$line" = quit ] && exit 1
  stty -echo; printf '\033[?1049h\033[?25l\033[?1000;1006h%s-screen' full
done"""
SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT)
DETACH = "\x10\x11"
QUIT = "quit\n"
CTRL_C = "\x03"

# Each command, with the text that it shows once it is ready, and the keys that end it.
COMMANDS = {
    "attach web": ("attached", (DETACH,)),
    "exec web sh program.sh": ("waiting", (QUIT, CTRL_C)),
    "run web": ("waiting", (QUIT, CTRL_C)),
    "lock name -- sh program.sh": ("waiting", (QUIT, CTRL_C)),
    "console": ("quit", ("q",)),
    "up": ("quit", ()),
    "replay recording": ("quit", ("q",)),
    "lab": ("quit", ()),
    "lesson run 2": ("quit", ()),
    "demo": ("quit", ()),
}
WITH_PROGRAM = tuple(COMMANDS)[:4]


def cases() -> Iterator[object]:
    for command, (_, keys) in COMMANDS.items():
        for ending in (*keys, *SIGNALS):
            is_sample = ending in (DETACH, QUIT, signal.SIGQUIT) and command not in ("up", "lesson run 2", "demo")
            yield pytest.param(command, ending, marks=pytest.mark.slow if is_sample else pytest.mark.release)


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealCluster]:
    real = RealCluster(tmp_path_factory.mktemp("terminal"))
    (real.directory / "program.sh").write_text(PROGRAM)
    compose(real, {"web": {"command": "sh program.sh", "tty": True}})
    try:
        real.run("up", "-d")
        real.run("record", "--for", "100ms", "recording")
        yield real
    finally:
        ended(real)


def check(cluster: RealCluster, command: str, ending: str | int) -> None:
    with on_terminal(cluster, command, 120, 36) as terminal:
        before = terminal.modes()
        terminal.type("", COMMANDS[command][0])
        if command == "attach web":  # it shows earlier output before it takes input
            wait_for(lambda: terminal.modes()[0] != before[0], "raw mode")
        if command in WITH_PROGRAM:
            terminal.type("\n", "full-screen")
            wait_for(lambda: terminal.read() and terminal.modes()[1] != before[1], "the alternate screen")
        assert terminal.modes() != before
        if isinstance(ending, str):
            terminal.type(ending)
        else:
            os.kill(terminal.pid, ending)
        terminal.wait_for_exit()
        assert terminal.modes() == before


@pytest.mark.parametrize(("command", "ending"), list(cases()))
def test_the_terminal_is_restored(shop: RealCluster, command: str, ending: str | int) -> None:
    check(shop, command, ending)


@pytest.mark.release
def test_the_terminal_is_restored_after_a_container(project: RealCluster) -> None:
    (project.directory / "program.sh").write_text(PROGRAM)
    compose(
        project,
        {"web": box("exec sh program.sh", tty=True, stdin_open=True, init=True, volumes=["./program.sh:/program.sh"])},
    )
    project.run("up", "-d")
    for command, keys in (("attach web", DETACH), ("run web", QUIT), ("exec web sh program.sh", CTRL_C)):
        check(project, command, keys)
        check(project, command, signal.SIGTERM)


@pytest.mark.slow
@pytest.mark.parametrize("command", ["lock name --", "run web", "exec web"])
def test_a_program_runs_in_a_script_that_ignores_signals(shop: RealCluster, command: str) -> None:
    script = ["sh", "-c", 'trap "" HUP INT QUIT TERM USR1 USR2; exec "$@"', "sh"]
    words = [*script, *shop.command, *command.split(), "sh", "-c", "kill $$; echo survived"]
    assert subprocess.check_output(words, cwd=shop.directory, env=shop.environment, text=True) == "survived\n"


@pytest.mark.slow
def test_the_console_fits_the_window_and_shows_brackets_as_text(shop: RealCluster) -> None:
    with on_terminal(shop, "console", 100, 24, COLUMNS="200", LINES="60") as terminal:
        terminal.type("", "HEALTHY", "q quit")
        terminal.type(":node ls --format '[State={{.Status}}/{{.Availability}}] [/b]'\r", "[State=Ready/Active] [/b]")
        terminal.type("", "[State={{.Status}}/")
