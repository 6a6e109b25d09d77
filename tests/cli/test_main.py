"""A command line's exit code, standard output and standard error. No error ever prints a traceback."""

import io
import os
import re
import subprocess
import sys
import threading
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import attrs
import pytest
import trio
from msgspec.structs import replace

from swarmtui.cli import run_command
from swarmtui.client.errors import NoQuorum, Refused, Unknown
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import (
    Column,
    Document,
    Failure,
    Inspection,
    Line,
    Listing,
    Note,
    Row,
    WaitProgress,
)
from swarmtui.commands.registry import REGISTRY
from swarmtui.health.slot_progress import SlotMark, SlotProgress
from swarmtui.interpreter.formats import parse_format
from swarmtui.interpreter.grammar import UsageProblem, parse, split_line
from swarmtui.interpreter.terminal import Terminal
from swarmtui.objects.records import Service
from tests.commands.fake_machine import FakeMachine
from tests.commands.fakes import FakeCluster
from tests.support.shell import PYTHON
from tests.support.tiers import slow
from tests.support.waiting import PATIENCE_S


@attrs.frozen
class Outcome:
    code: int
    out: str
    error: str


Swarmtui = Callable[..., Outcome]


@pytest.fixture
def machine(tmp_path: Path) -> FakeMachine:
    machine = FakeMachine(tmp_path)
    machine.cluster = FakeCluster(tmp_path / ".swarmtui")
    machine.cluster.play = FakeCluster.run_services
    return machine


@pytest.fixture
def swarmtui(machine: FakeMachine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Swarmtui:
    monkeypatch.chdir(tmp_path)

    def run(line: str) -> Outcome:
        out, error = io.StringIO(), io.StringIO()
        try:
            parsed = parse(split_line(line))
        except UsageProblem as problem:
            return Outcome(2, "", f"swarmtui: {problem}\n")
        terminal = Terminal(out, error, form=parsed.format, quiet=parsed.is_quiet)
        code = run_command.run(parsed, terminal, machine)
        return Outcome(code, out.getvalue(), error.getvalue())

    return run


def test_success_exits_with_0_and_prints_only_the_result(swarmtui):
    outcome = swarmtui("kv put color green")
    assert (outcome.code, outcome.error) == (0, "")
    assert outcome.out.strip().isdecimal()
    assert swarmtui("kv get color").out == "green"


def test_service_commands_print_the_expected_text_in_each_format(swarmtui, machine):
    assert swarmtui("service create -d --name web --replicas 2 -p 8080:auto app:1 -- sleep 100").code == 0
    id = machine.cluster.store.by_name(Service, "web").id
    first, second = swarmtui("service ls").out.splitlines()
    assert first == "ID             NAME      MODE         REPLICAS   IMAGE     PORTS"
    assert second == f"{id[:12]}   web       replicated   2/2        app:1     127.0.0.1:8080->auto/tcp"
    assert swarmtui("service ls --format json").out == (
        f'{{"ID":"{id[:12]}","Name":"web","Mode":"replicated","Replicas":"2/2","Image":"app:1",'
        '"Ports":"127.0.0.1:8080->auto/tcp","ListeningPorts":[]}\n'
    )
    assert swarmtui("service ls -q").out == f"{id[:12]}\n"
    assert swarmtui(r"service ls --format '{{.Name}}\t{{.Replicas}}'").out == "web\t2/2\n"
    heading, *rows = swarmtui("service ps web").out.splitlines()
    assert heading.split("  ")[0] == "ID"
    assert "DESIRED STATE" in heading
    assert len(rows) == 2
    inspected = swarmtui("service inspect web").out
    assert inspected.startswith('[\n    {\n        "ID": "')
    assert swarmtui("service inspect --format '{{.Spec.Name}}' web").out == "web\n"


@pytest.mark.parametrize(
    ("error", "code"),
    [
        (Refused("exists", "taken; choose another"), 1),
        (Unknown("unknown; read it again"), 3),
        (NoQuorum(1, 2, 3), 4),
    ],
)
def test_an_expected_error_prints_one_line_and_exits_with_its_code(swarmtui, machine, error, code):
    machine.cluster.fails = error
    outcome = swarmtui("kv put a b")
    assert outcome == Outcome(code, "", f"swarmtui: {error}\n")


def test_only_risky_commands_go_through_the_confirmation(swarmtui, monkeypatch):
    async def refuse(*_: Any) -> None:
        raise CommandFailed("nothing was changed")

    monkeypatch.setattr("swarmtui.interpreter.execution.confirm_and_run", refuse)
    assert swarmtui("kill n1") == Outcome(1, "", "swarmtui: nothing was changed\n")
    assert swarmtui("status").code == 0


def test_a_missing_cluster_exits_with_4(swarmtui, machine):
    machine.cluster = None
    outcome = swarmtui("status")
    assert outcome.code == 4
    assert outcome.error == "swarmtui: no cluster here; start one with: swarmtui up\n"


def test_a_usage_error_found_at_run_time_exits_with_2(swarmtui):
    assert swarmtui("service ls --filter x=y").code == 2
    assert swarmtui("service ls --format {{.Nope}}").code == 0  # without rows, the field is never evaluated
    swarmtui("service create -d --name web -- sleep 1")
    outcome = swarmtui("service ls --format {{.Nope}}")
    assert outcome.code == 2
    assert "unknown field .Nope; available: ID, Name" in outcome.error


def test_a_partial_failure_is_reported_once_and_exits_with_1(swarmtui):
    swarmtui("kv put b 1")
    outcome = swarmtui("kv delete a b")
    assert outcome.code == 1
    assert outcome.out == "b\n"
    assert outcome.error.count("swarmtui: ") == 1
    assert outcome.error.count("\n") == 1


def test_an_unexpected_error_prints_one_line_and_saves_its_traceback(swarmtui, machine, tmp_path, monkeypatch):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    machine.cluster.fails = ZeroDivisionError("oh\nno")
    outcome = swarmtui("kv put a b")
    assert outcome.code == 1
    assert outcome.error.startswith("swarmtui: internal error: ZeroDivisionError: oh; details are in ")
    assert outcome.error.count("\n") == 1
    details = next(tmp_path.glob("swarmtui-error-*.txt")).read_text()
    assert "Traceback" in details


def test_the_report_of_an_unexpected_error_has_no_value_of_a_variable(swarmtui, machine, tmp_path, monkeypatch):
    line = "service create -d --name x -e COLOR=hunter2 -- sleep 1"
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    monkeypatch.setattr("sys.argv", ["swarmtui", *line.split()])
    machine.cluster.fails = ZeroDivisionError()
    swarmtui(line)
    details = next(tmp_path.glob("swarmtui-error-*.txt")).read_text()
    assert "-e COLOR=" in details
    assert "hunter2" not in details


@pytest.mark.parametrize(
    "line",
    [
        "run -e A=1 B=hunter2 web",
        "exec -e A=1 B=hunter2 web sh",
        "run -e 'A=hunter2\udcff' web",
        "service create -e =hunter2 -- sleep 1",
        "--docker m1 service create --config app -e COLOR=hunter2 nginx",
    ],
)
def test_the_error_for_a_mistyped_line_has_no_value_of_a_variable(swarmtui, line):
    outcome = swarmtui(line)
    assert outcome.code != 0
    assert "=" in outcome.error
    assert "hunter2" not in outcome.error


@pytest.mark.parametrize("value", ["x{{hunter2}}", "x{{hunter2|y}}", "{{.Service.Labels.hunter2}}"])
@pytest.mark.parametrize("line", ["service create -e COLOR={} -- sleep 1", "service update --env-add COLOR={} web"])
def test_the_error_for_an_invalid_template_has_no_part_of_the_value(swarmtui, line, value):
    outcome = swarmtui(line.format(value))
    assert outcome.code == 2
    assert "in the variable COLOR" in outcome.error
    assert "hunter2" not in outcome.error


def test_an_interrupted_wait_says_that_the_operation_continues(swarmtui, machine):
    def interrupt(*_: Any, **__: Any) -> Any:
        raise KeyboardInterrupt

    swarmtui("service create -d --name web -- sleep 1")
    machine.cluster.play = interrupt
    outcome = swarmtui("service scale web=3")
    assert outcome.code == 130
    assert "continues in the background" in outcome.error
    assert "Traceback" not in outcome.error


def test_bare_swarmtui_without_a_terminal_shows_help(swarmtui):
    outcome = swarmtui("")
    assert outcome.code == 0
    assert outcome.out.startswith("Usage:  swarmtui COMMAND")


def test_the_cluster_variable_names_a_cluster(swarmtui, monkeypatch):
    monkeypatch.setenv("SWARMTUI_CLUSTER", "other")
    assert swarmtui("status").code == 4
    assert swarmtui("status --cluster dev").code == 0
    monkeypatch.setenv("SWARMTUI_CLUSTER", "dev")
    assert swarmtui("status").code == 0


def test_a_stale_view_exits_with_0_and_warns_on_standard_error(swarmtui, machine):
    swarmtui("service create -d --name web -- sleep 1")
    machine.cluster.stale, machine.cluster.leader = True, None
    outcome = swarmtui("service ls --format json")
    assert outcome.code == 0
    assert outcome.out.rstrip().endswith('"Stale":true}')
    assert outcome.error.startswith("stale: no leader yet, ")
    assert swarmtui("service ls --consistent").code == 4


# ------------------------------------------------------------------------------------------------------------ terminals


def terminal(**how: Any) -> Terminal:
    return Terminal(io.StringIO(), io.StringIO(), **how)


def test_progress_is_redrawn_on_a_terminal_and_printed_once_to_a_pipe():
    slots = (SlotProgress("1", SlotMark.RUNNING, "running"), SlotProgress("2", SlotMark.FAILED, "no suitable node"))
    progress = WaitProgress("web", slots, 1, 2)
    drawn = terminal(redraws=True, colours=True)
    drawn.show(progress)
    drawn.show(replace(progress, running=2, done=True))
    text = drawn.error.getvalue()
    assert "overall progress: 1 out of 2 tasks\n" in text
    assert "\x1b[31m2:        no suitable node\x1b[0m\n" in text
    assert "\x1b[3Foverall progress: 2 out of 2 tasks\x1b[K\n" in text
    assert text.endswith("\x1b[K\n\x1b[J")
    assert drawn.out.getvalue() == ""
    piped = terminal()
    for _ in range(3):
        piped.show(progress)
    assert piped.error.getvalue() == "web: 1 of 2 ready\n"
    piped.show(replace(progress, slots=(*slots, SlotProgress("3", SlotMark.MOVING, "failed: no", trouble=True))))
    assert piped.error.getvalue().endswith("web: 1 of 2 ready (3: failed: no)\n")
    nodes = terminal(redraws=True)
    nodes.show(WaitProgress("demo", (), 5, 7, unit="nodes"))
    assert nodes.error.getvalue() == "overall progress: 5 out of 7 nodes\n"
    many = replace(progress, slots=slots * 20)
    few = terminal(redraws=True)
    few.show(many)
    assert few.error.getvalue().count("\n") == 1


def test_progress_is_erased_before_other_output():
    drawn = terminal(redraws=True, width=20)
    drawn.show(WaitProgress("web", (), 1, 200, text="a long text that would wrap around"))
    drawn.show(Note("stale"))
    assert drawn.error.getvalue() == "overall progress:…\n\x1b[1F\x1b[Jstale\n"


def test_control_characters_in_a_tasks_last_output_are_removed():
    """A failed task's last output appears in notes, errors and progress."""
    words = "web: non-zero exit (3): \x1b[31mred\ra"
    slots = (SlotProgress("1", SlotMark.FAILED, words, trouble=True),)
    for redraws in (False, True):
        shown = terminal(redraws=redraws)
        shown.show(WaitProgress("web", slots, 0, 1))
        shown.show(WaitProgress("web", (), 0, 1, text=words))
        shown.show(Note(words))
        shown.show(Failure(words))
        shown.fail(words)
        said = re.sub(r"\x1b\[([12]F|J|K)", "", shown.error.getvalue())
        assert said.count("non-zero exit (3): red a") == 5, said
        assert all(letter.isprintable() or letter == "\n" for letter in said)


@pytest.mark.parametrize("line", ["events", "kv watch a"])
def test_a_streaming_command_ends_when_its_pipe_is_closed(
    machine: FakeMachine, monkeypatch: pytest.MonkeyPatch, line: str
):
    """The command must notice this even when it has nothing to write."""

    async def silence(*_: object, **__: object) -> AsyncIterator[None]:
        await trio.sleep(PATIENCE_S)
        return
        yield

    assert machine.cluster is not None
    monkeypatch.setattr(machine.cluster, "events", silence)
    monkeypatch.setattr(machine.cluster.kv, "watch", silence)
    read, write = os.pipe()
    with open(write, "w") as out:
        ends = threading.Timer(0.2, os.close, (read,))
        ends.start()
        with pytest.raises(BrokenPipeError):
            run_command.run(parse(split_line(line)), Terminal(out, io.StringIO()), machine)


def test_every_listed_streaming_command_exists():
    assert set(REGISTRY) >= run_command.STREAMING_COMMANDS


def test_lines_and_documents_are_printed_in_every_format():
    line, document = Line("x"), Document({"a": 1}, "text")
    for form, expected in ((None, "x\ntext\n"), ("json", '{"Name":"x"}\n{"a":1}\n'), ("plain", "x\ntext\n")):
        shown = terminal(form=parse_format(form))
        shown.show(line)
        shown.show(document)
        shown.show(Failure("broken"))
        assert shown.out.getvalue() == expected
        assert shown.error.getvalue() == "swarmtui: broken\n"


@pytest.mark.parametrize("on_terminal", [False, True])
def test_several_errors_have_a_line_each(on_terminal: bool):
    shown = terminal(error_is_terminal=on_terminal)
    shown.fail("line 2: a\x1b[2J\nline 4: b\n")
    assert shown.error.getvalue() == "swarmtui: line 2: a\n  line 4: b\n"


def test_a_document_for_standard_error_is_not_printed_to_standard_output():
    shown = terminal()
    shown.show(Document({}, "oops", to_error=True))
    assert (shown.out.getvalue(), shown.error.getvalue()) == ("", "oops\n")


@pytest.mark.parametrize("to_error", [False, True])
def test_bytes_reach_a_pipe_as_they_are_and_a_terminal_as_text(to_error: bool):
    item = Document({}, "a\ufffd", data=b"a\xff\n", to_error=to_error)
    out, error = (io.TextIOWrapper(io.BytesIO(), encoding="utf-8") for _ in range(2))
    Terminal(out, error).show(item)
    assert (error if to_error else out).buffer.getvalue() == b"a\xff\n"
    screen = terminal(width=80, error_is_terminal=True)
    screen.show(item)
    assert screen.out.getvalue() + screen.error.getvalue() == "a\ufffd\n"


def test_a_value_gets_a_trailing_newline_only_on_a_terminal():
    for width, text in ((None, "v"), (80, "v\n")):
        shown = terminal(width=width)
        shown.show(Document({}, data=b"v"))
        assert shown.out.getvalue() == text


@pytest.mark.parametrize("form", [None, "json", "{{.text}}"])
def test_only_colour_escapes_in_task_output_reach_a_terminal(form: str | None):
    """The text sets the window title, clears the screen, returns the cursor and leaves a colour switched on."""
    words = "\x1b]0;mine\x07\x1b[2Jprefix\r\x1b[31mred"
    column = Column("TEXT", "text")
    items = (
        Document({"text": words}, words),
        Document({"text": words}, data=words.encode()),
        Document({"text": words}, words, to_error=True),
        Inspection([{"text": words}], words),
        Listing((column,), [Row({"text": words})]),
        Line(words, "text"),
    )
    for item in items:
        screen = terminal(width=80, error_is_terminal=True, form=parse_format(form))
        screen.show(item)
        shown = screen.out.getvalue() + screen.error.getvalue()
        assert "red" in shown
        assert not set(shown) & set("\x07\r")
        assert shown.count("\x1b[") in (0, 2)
        assert "\x1b[2J" not in shown
    for item in items[:4]:
        pipe = terminal(form=parse_format(form))
        pipe.show(item)
        assert "\x1b[2Jprefix\r" in (pipe.out.getvalue() + pipe.error.getvalue()).encode().decode("unicode_escape")


def test_a_carriage_return_cannot_overwrite_the_line_prefix():
    words = "web.1@n1    | 10%\r100%"
    for form, shown in (("plain", "web.1@n1    | 100%\n"), ("{{.task}}: {{.text}}", "web.1: 100%\n")):
        for to_error in (False, True):
            screen = terminal(width=80, error_is_terminal=True, form=parse_format(form))
            value = {"task": "web.1", "text": "10%\r100%"}
            screen.show(Document(value, words, prefix_length=len("web.1@n1    | "), to_error=to_error))
            assert screen.out.getvalue() + screen.error.getvalue() == shown


def test_the_line_prefix_is_coloured_only_if_colours_are_on():
    line = Document({}, "web.1 | \x1b[1mhello", prefix_length=len("web.1 | "), shade=1)
    for shades, shown in (
        (True, "\x1b[33mweb.1 | \x1b[0m\x1b[1mhello\x1b[0m\n"),
        (False, "web.1 | \x1b[1mhello\x1b[0m\n"),
    ):
        screen = terminal(width=80, shades=shades)
        screen.show(line)
        assert screen.out.getvalue() == shown


def test_a_live_table_clears_the_screen_only_on_a_terminal():
    table = Listing((Column("NAME", "Name"),), [Row({"Name": "web"})], live=True)
    for width, shown in ((80, "\x1b[H\x1b[JNAME\nweb\n"), (None, "NAME\nweb\n")):
        screen = terminal(width=width)
        screen.show(table)
        assert screen.out.getvalue() == shown


def test_inspect_prints_a_json_array():
    shown = terminal()
    shown.show(Inspection([]))
    assert shown.out.getvalue() == "[]\n"


# ---------------------------------------------------------------------------------------------------- as a real process


def run_process(*words: str, **environment: str) -> subprocess.CompletedProcess[bytes]:
    env = {**os.environ, **environment}
    return subprocess.run([sys.executable, "-m", "swarmtui", *words], capture_output=True, env=env, check=False)


SLOW = ("trio", "attr", "attrs", "cattrs", "cryptography", "msgspec", "psutil", "textual", "rich", "asyncio")


@pytest.mark.parametrize(
    "words",
    ["--help", "--version", "service", "service update --help", "statsu", "ps --nope", "kv get", "ps --format x"],
)
def test_help_and_usage_errors_import_no_slow_package(words: str):
    code = (
        f"import sys; from swarmtui.cli.start import main; sys.argv[1:] = {words.split()}; main();"
        f"print([name for name in {SLOW} if name in sys.modules], file=sys.stderr)"
    )
    process = subprocess.run([sys.executable, "-c", code], capture_output=True, check=True)
    assert process.stderr.splitlines()[-1] == b"[]"


@pytest.mark.slow
def test_a_command_imports_no_console():
    code = "import sys; from swarmtui.cli.main import main; main(['status']); print(*sys.modules, file=sys.stderr)"
    process = subprocess.run([sys.executable, "-c", code], capture_output=True, check=True, cwd="/")
    assert not {b"textual", b"rich", b"asyncio", b"click.testing"} & set(process.stderr.splitlines()[-1].split())


def test_a_real_process_reports_a_typo_and_prints_its_version():
    process = run_process("statu")
    assert process.returncode == 2
    assert process.stdout == b""
    assert process.stderr == b"swarmtui: unknown command 'statu'; did you mean 'status'? See 'swarmtui --help'\n"
    assert run_process("--version").stdout.startswith(b"swarmtui ")


def test_a_closed_output_pipe_is_no_error():
    script = f"{PYTHON} -m swarmtui --help | head -1; echo ${{PIPESTATUS[0]}}"
    process = subprocess.run(["bash", "-c", script], capture_output=True, check=True)
    assert process.stdout.splitlines()[-1] == b"0"
    assert process.stderr == b""


@pytest.mark.slow
@pytest.mark.parametrize("closed", [*slow("<&-", ">&-", "2>&-"), "<&- >&- 2>&-"])
@pytest.mark.parametrize("words", ["--help", "ls", "ls --format json"])
def test_closed_standard_streams_are_no_error(words: str, closed: str, tmp_path):
    script = f"{PYTHON} -m swarmtui {words} {closed}"
    env = {**os.environ, "XDG_STATE_HOME": str(tmp_path)}
    process = subprocess.run(["bash", "-c", script], capture_output=True, check=False, env=env)
    assert (process.returncode, process.stderr) == (0, b"")


@pytest.mark.slow
@pytest.mark.skipif(not os.path.exists("/dev/full"), reason="no /dev/full here")
@pytest.mark.parametrize("words", ["--help", "ls"])
def test_a_failure_to_write_the_output_is_reported_in_one_line(words: str):
    script = f"{PYTHON} -m swarmtui {words} >/dev/full"
    process = subprocess.run(["bash", "-c", script], capture_output=True, check=False)
    assert process.returncode == 1
    assert process.stderr == b"swarmtui: cannot write output: No space left on device\n"


def test_only_values_may_be_invalid_utf_8(swarmtui, machine):
    assert swarmtui("kv put k 'a\udcffb'").code == 0
    assert machine.cluster.store.keys()[0].value == b"a\xffb"
    for line in ("kv put 'k\udcff' v", "kill 'n\udcff'", "service create -d --name x -- 'p\udcff'"):
        outcome = swarmtui(line)
        assert outcome.code == 2, line
        assert "is not valid UTF-8" in outcome.error
