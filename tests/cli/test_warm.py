"""A command behaves the same in a warm process as in an ordinary one, and falls back to an ordinary one if needed."""

import contextlib
import json
import os
import resource
import signal
import socket
import subprocess
import sys
import tempfile
import termios
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import psutil
import pytest

from swarmtui.cli.start import LONG_RUNNING
from swarmtui.commands.framework.command import Needs
from swarmtui.commands.registry import REGISTRY
from swarmtui.util import local_sockets
from swarmtui.util.local_sockets import installed_code_hash
from tests.cli.warm_process import NOT_RUN
from tests.support.waiting import wait_for

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="commands are ordinary processes elsewhere")

ROOT = Path(__file__).parents[2]
# -S skips the .pth file that names the checkout, so IMPORT_PATH has it.
PROGRAM = (sys.executable, "-S", "-m", "tests.cli.warm_process")
IMPORT_PATH = os.pathsep.join([str(ROOT), *sys.path])
LIMIT_S = 20


wait = partial(wait_for, what="the processes", timeout_s=LIMIT_S, interval_max_s=0.01)


def state_of(pid: int) -> str:
    """Return a process's state as in proc(5): S sleeping, T stopped, Z zombie, or "" if it is gone."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except OSError:
        return ""


@pytest.fixture(scope="module")
def environment(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    runtime = tmp_path_factory.mktemp("runtime")
    places = {"XDG_RUNTIME_DIR": str(runtime), "XDG_STATE_HOME": str(runtime), "PYTHONPATH": IMPORT_PATH}
    return {**os.environ, **places, "SWARMTUI_WARM": "1"}


@pytest.fixture(scope="module")
def warm(environment: dict[str, str]) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen([*PROGRAM, "serve"], stdin=subprocess.PIPE, env=environment, cwd="/") as process:
        wait(lambda: sockets(environment) or process.poll() is not None)
        yield process
        process.kill()


def sockets(environment: dict[str, str]) -> list[Path]:
    return list(Path(environment["XDG_RUNTIME_DIR"], "swarmtui").glob("*"))


@pytest.fixture
def run(warm: subprocess.Popen[bytes], environment: dict[str, str], tmp_path: Path) -> Callable[..., tuple[int, bytes]]:
    def run(role: str, *words: str, before: str = "", after: str = "", **changes: str) -> tuple[int, bytes]:
        """Run a shell line around the helper program, and return its exit code and all its output."""
        line = f'{before} "$@" {after}'
        done = subprocess.run(
            ["bash", "-c", line, "bash", *PROGRAM, role, *words],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            stdin=subprocess.DEVNULL,
            env={**environment, **changes},
            cwd=tmp_path,
            check=False,
        )
        return done.returncode, done.stdout

    return run


@pytest.mark.slow
@pytest.mark.any_user
@pytest.mark.parametrize(
    ("before", "changes"),
    [
        ("", {}),
        ("umask 027;", {"TZ": "Asia/Tokyo", "A": "b=c\nd", "LC_ALL": "C"}),
        ("ulimit -S -n 77; ulimit -c 0;", {"PYTHONIOENCODING": "latin-1:replace"}),
        ("nice -n 3", {}),
    ],
)
def test_a_fork_has_the_attributes_of_an_ordinary_process(run, before: str, changes: dict[str, str]) -> None:
    (code, forked), (_, alone) = (run(*words, before=before, **changes) for words in (("ask", "ps"), ("alone",)))
    assert code == 7
    assert json.loads(forked) == json.loads(alone)


@pytest.mark.slow
@pytest.mark.parametrize("words", ["node ls", "--cluster nope node ls", "service ls --help", "--version"])
def test_output_and_exit_code_match_those_of_an_ordinary_process(run, tmp_path: Path, words: str) -> None:
    (tmp_path / "cluster.toml").write_text("")  # makes the error message name this directory
    ordinary = subprocess.run(
        [sys.executable, "-m", "swarmtui", *words.split()],
        capture_output=True,
        env={**os.environ, "SWARMTUI_WARM": "0", "PYTHONPATH": str(ROOT), "XDG_STATE_HOME": str(tmp_path)},
        cwd=tmp_path,
        check=False,
    )
    assert run("ask", *words.split()) == (ordinary.returncode, ordinary.stdout + ordinary.stderr)


@pytest.mark.parametrize("words", ["up", "logs -f web", "status --wait", "kill n1", "ps --nope", "console", ""])
def test_long_running_interactive_and_invalid_commands_are_declined(run, words: str) -> None:
    assert run("ask", *words.split()) == (NOT_RUN, b"")


def test_a_declined_command_is_not_offered_to_another_warm_process(
    run, environment: dict[str, str], tmp_path: Path
) -> None:
    (own,) = sockets(environment)
    (tmp_path / ".swarmtui").mkdir()
    (tmp_path / ".swarmtui" / "host.json").write_text(json.dumps({"command_socket": str(own)}))
    path = own.with_name(f"d{own.name}")
    with socket.socket(fileno=local_sockets.listen_at(str(path))) as other:
        result = run("ask", "kill", "n1", RESPONSE_TIMEOUT_S=str(LIMIT_S))
        path.unlink()
        assert result == (NOT_RUN, b"")
        other.setblocking(False)
        with pytest.raises(BlockingIOError):
            other.accept()


def test_a_closed_output_pipe_is_no_error(run) -> None:
    assert run("ask", "--help", after="| head -1; exit ${PIPESTATUS[0]}") == (0, b"Usage:  swarmtui COMMAND\n")


def test_binary_input_and_output_pass_unchanged(run, tmp_path: Path) -> None:
    data = bytes(range(256)) * 1000
    (tmp_path / "data").write_bytes(data)
    assert run("ask", "kv", "put", "key", "-", after="< data") == (7, data)


def test_a_handover_causes_no_resource_warning(run) -> None:
    assert b"ResourceWarning" not in run("ask", "ps", PYTHONWARNINGS="default")[1]


@pytest.mark.slow
def test_a_finished_fork_has_left_the_callers_directory(run) -> None:
    """The caller must be able to unmount its working directory at once."""
    look = "; read forked < key; here=$PWD; cd /; [[ ! /proc/$forked/cwd -ef $here ]]"
    for _ in range(20):
        assert run("ask", "kv", "put", "key", "-", before="rm -f key;", after=look) == (0, b"")


def test_a_large_environment_arrives_complete(run) -> None:
    code, printed = run("ask", "ps", BIG="x" * 100_000, BIGGER="y" * 120_000, THIRD="z" * 120_000)
    assert (code, len(json.loads(printed)["environment"]["THIRD"])) == (7, 120_000)


def test_help_is_as_wide_as_the_terminal(warm: subprocess.Popen[bytes], environment: dict[str, str]) -> None:
    shown = []
    for words in ([*PROGRAM, "ask"], [sys.executable, "-m", "swarmtui"]):
        terminal, theirs = os.openpty()
        termios.tcsetwinsize(theirs, (24, 57))
        streams = {"stdin": theirs, "stdout": theirs, "stderr": theirs}
        process = subprocess.Popen([*words, "ps", "--help"], cwd="/", env=environment, **streams)
        os.close(theirs)
        printed = b""
        try:
            while data := os.read(terminal, 4096):
                printed += data
        except OSError:
            pass  # the terminal is closed
        os.close(terminal)
        assert process.wait(LIMIT_S) == 0
        shown.append(printed)
    assert shown[0] == shown[1]


# ------------------------------------------------------------------------------------------------------------- signals


@pytest.fixture
def running(
    warm: subprocess.Popen[bytes], environment: dict[str, str], tmp_path: Path
) -> Iterator[tuple[subprocess.Popen[bytes], int]]:
    """A waiting caller, and the pid of the fork that is blocked reading its input."""
    key = tmp_path / "pid"
    with subprocess.Popen(
        [*PROGRAM, "ask", "kv", "put", str(key), "-"],
        stdin=subprocess.PIPE,
        env=environment,
        process_group=0,  # like a shell job; SIGTSTP has no effect in an orphaned group, which ours may be
    ) as caller:
        wait(lambda: key.exists() and key.read_text())
        yield caller, int(key.read_text())
        caller.kill()


@pytest.mark.parametrize(
    ("number", "status"), [(signal.SIGINT, 130), (signal.SIGTERM, -signal.SIGTERM), (signal.SIGKILL, -signal.SIGKILL)]
)
def test_a_signal_to_the_caller_also_ends_the_fork(running, number: signal.Signals, status: int) -> None:
    caller, forked = running
    caller.send_signal(number)
    assert caller.wait(LIMIT_S) == status
    wait(lambda: state_of(forked) == "")


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_the_caller_dies_of_the_signal_that_killed_the_fork(running, number: signal.Signals) -> None:
    caller, forked = running
    os.kill(forked, number)
    assert caller.wait(LIMIT_S) == -number


def test_suspending_and_resuming_the_caller_also_affects_the_fork(running) -> None:
    caller, forked = running
    caller.send_signal(signal.SIGTSTP)
    wait(lambda: (state_of(caller.pid), state_of(forked)) == ("T", "T"))
    caller.send_signal(signal.SIGCONT)
    wait(lambda: state_of(forked) == "S")
    caller.communicate(b"", LIMIT_S)
    assert caller.returncode == 7


# --------------------------------------------------------------------------------------------------------- falling back


def test_swarmtui_warm_0_disables_the_handover(run) -> None:
    assert run("ask", "ps", SWARMTUI_WARM="0") == (NOT_RUN, b"")


def test_a_fork_that_cannot_receive_the_files_runs_nothing(run) -> None:
    for room in (7, 8, 9):
        code, printed = run("ask", "ps", before=f"ulimit -S -n {room};")
        assert (code, printed) == (NOT_RUN, b"")


@pytest.mark.parametrize("options", ["-X importtime", "-i", "-m cProfile"])
def test_there_is_no_handover_under_a_profiler_or_interpreter_options(
    warm: subprocess.Popen[bytes], environment: dict[str, str], options: str
) -> None:
    done = subprocess.run(
        [sys.executable, *options.split(), *PROGRAM[1:], "ask", "ps"],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        env=environment,
        check=False,
    )
    assert b"environment" not in done.stdout


def test_sockets_in_a_directory_readable_by_others_are_not_used(run, environment: dict[str, str]) -> None:
    directory = Path(environment["XDG_RUNTIME_DIR"], "swarmtui")
    directory.chmod(0o755)
    assert run("ask", "ps") == (NOT_RUN, b"")
    directory.chmod(0o700)


def test_a_different_pythonpath_prevents_the_handover(run) -> None:
    assert run("ask", "ps", PYTHONPATH=f"{IMPORT_PATH}:/elsewhere") == (NOT_RUN, b"")


def test_a_different_ld_preload_prevents_the_handover(run) -> None:
    assert run("ask", "ps", LD_PRELOAD="libc.so.6") == (NOT_RUN, b"")


def test_the_socket_directory_is_absolute_and_owned_by_this_user(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The XDG specification requires this, and `sudo -E` keeps another user's variable."""
    monkeypatch.setenv("TMPDIR", "/tmp")
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    assert local_sockets.socket_directory() == f"{tmp_path}/swarmtui"
    monkeypatch.setattr(os, "geteuid", lambda: 4321)
    assert local_sockets.socket_directory() == "/tmp/swarmtui-4321"
    monkeypatch.undo()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_RUNTIME_DIR", ".")
    monkeypatch.setenv("TMPDIR", ".")
    assert local_sockets.socket_directory().startswith("/")


def test_a_changed_file_makes_another_fingerprint(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    inner = tmp_path / "inner"
    inner.mkdir()
    file = inner / "a.py"
    file.write_text("1")
    assert Path(local_sockets.PACKAGE).samefile(ROOT / "swarmtui")
    monkeypatch.setattr(local_sockets, "PACKAGE", str(tmp_path))
    seen = [installed_code_hash()]
    assert installed_code_hash() == seen[0]
    for change in (
        lambda: file.write_text("22"),
        lambda: os.utime(file, (1, 1)),
        lambda: (inner / "b.py").write_text(""),
        file.unlink,
    ):
        change()
        seen.append(installed_code_hash())
    assert len(set(seen)) == len(seen)
    (inner / ".#b.py").symlink_to("the lock of an editor")
    (inner / "__pycache__").mkdir()
    (inner / "__pycache__" / "b.pyc").write_text("")
    assert installed_code_hash() == seen[-1]


def test_a_suspended_warm_process_times_out_and_does_not_run_the_command_later(
    run, warm: subprocess.Popen[bytes], tmp_path: Path
) -> None:
    warm.send_signal(signal.SIGSTOP)
    first = run("ask", "kv", "put", "first", "-", RESPONSE_TIMEOUT_S="0.01")
    warm.send_signal(signal.SIGCONT)
    assert first == (NOT_RUN, b"")
    assert run("ask", "kv", "put", "second", "-")[0] == 7
    assert not (tmp_path / "first").exists()


def test_the_warm_process_survives_the_loss_of_its_spare_fork(run, warm: subprocess.Popen[bytes]) -> None:
    wait(psutil.Process(warm.pid).children)
    for forked in psutil.Process(warm.pid).children():
        with contextlib.suppress(psutil.NoSuchProcess):
            forked.kill()
        wait(lambda forked=forked: not forked.is_running())
    assert run("ask", "ps")[0] == 7


@pytest.mark.slow
@pytest.mark.any_user
def test_lower_resource_limits_prevent_the_handover_only_if_a_command_could_hit_them(
    run, warm: subprocess.Popen[bytes]
) -> None:
    """A cluster started over ssh or by a service often has a lower file limit than a desktop shell."""
    may_raise = subprocess.run(["bash", "-c", "ulimit -f 10; ulimit -f 20"], capture_output=True, check=False)
    for limit, code in (
        (resource.RLIMIT_NOFILE, 7),
        (resource.RLIMIT_FSIZE, NOT_RUN if may_raise.returncode else 7),
    ):
        resource.prlimit(warm.pid, limit, (200, 200))
        run("ask", "ps")  # uses up the spare fork, which has the old limits
        assert run("ask", "ps")[0] == code


@pytest.mark.slow
def test_the_warm_process_exits_with_its_cluster(
    run, warm: subprocess.Popen[bytes], environment: dict[str, str]
) -> None:
    assert warm.stdin is not None
    warm.stdin.close()
    assert warm.wait(LIMIT_S) == 0
    assert run("ask", "ps") == (NOT_RUN, b"")


@pytest.mark.slow
def test_a_warm_process_with_an_idle_timeout_exits_when_idle(environment: dict[str, str]) -> None:
    with (
        tempfile.TemporaryDirectory() as runtime,
        subprocess.Popen(
            [*PROGRAM, "serve", "0"], stdin=subprocess.PIPE, env={**environment, "XDG_RUNTIME_DIR": runtime}
        ) as idle,
    ):
        assert idle.wait(LIMIT_S) == 0


@pytest.mark.slow
@pytest.mark.any_user
def test_brief_commands_need_a_cluster_and_are_neither_risky_nor_long_running() -> None:
    brief = [command for command in REGISTRY.values() if command.brief]
    assert {command.words for command in brief} >= {"ps", "service ls", "kv get", "kv put", "logs"}
    assert all(command.effect is None and command.needs is Needs.CLUSTER for command in brief)
    assert not any(REGISTRY[name,].brief for name in LONG_RUNNING)
