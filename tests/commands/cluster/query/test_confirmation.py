"""When a command asks for confirmation, and what happens if the user declines."""

import os
import pty
import select
import shlex
import sys
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from swarmtui.commands.cluster.query import confirmation as asking
from swarmtui.commands.cluster.query.confirmation import confirm_and_run
from swarmtui.commands.framework.command import YES
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import CollectedOutput
from swarmtui.commands.framework.place import Place
from swarmtui.commands.registry import REGISTRY
from swarmtui.interpreter.grammar import parse, split_line
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.operations import Create
from swarmtui.objects.records import Node, Service
from swarmtui.objects.specs import ContainerSpec, ReplicatedMode, ServiceSpec, TaskSpec
from swarmtui.objects.states import Availability
from swarmtui.wire.node_calls import LinkFault
from tests.commands.fakes import FakeCluster
from tests.support.shell import PYTHON


@pytest.fixture
def three(tmp_path: Path) -> FakeCluster:
    """Three managers, of which n3 is down, and one replica of `web`."""
    cluster = FakeCluster(tmp_path, 3, 0)
    spec = ServiceSpec("web", task_template=TaskSpec(ContainerSpec(args=("x",))), mode=ReplicatedMode(1))
    cluster.write(Create(Service(id=new_id(), spec=spec)))
    cluster.run_services()
    cluster.states = {"n3": "down"}
    return cluster


class User:
    """A user who always gives the same answer and counts the prompts."""

    def __init__(self, answer: bool) -> None:
        self.answer, self.asked = answer, 0

    def __call__(self, question: str) -> bool:
        self.asked += 1
        return self.answer


async def run_confirmed(line: str, cluster: FakeCluster, user: User, **changes: Any) -> CollectedOutput:
    parsed = parse(split_line(line))
    assert parsed.command is not None
    out = CollectedOutput()
    context = Context(
        out=out, place=Place(None, cluster.directory, {}), machine=None, connected_cluster=cluster, confirm=user
    )  # type: ignore[arg-type] # no command here needs the machine
    await confirm_and_run(context, replace(parsed.command, **changes), parsed.arguments)
    return out


@pytest.mark.parametrize(
    ("line", "asked"),
    [
        ("kill n2", True),
        ("kill n2 --yes", False),
        ("kill -y n2", False),
        ("kill n3", False),  # already down
        ("stop leader", True),
        ("pause n1 nobody", True),
        ("cut n1 n2", True),
        ("link n1 n2 loss=100%", True),
        ("link n1 n2 loss=99%", False),
        ("partition n1 n3", True),
        ("partition n1 n1", False),  # invalid, so it is refused
        ("restart web", False),  # a rolling restart
        ("restart web.1", True),
        ("service rm web", True),
        ("service rm nobody", False),
        ("service scale -d web=0", True),
        ("service scale -d web=2", False),
        ("service update -d --replicas 0 web", True),
        ("service update -d --label-add a=b web", False),
        ("node demote n2", True),
        ("node update --role worker n2", True),
        ("node update --label-add a=b n2", False),
        ("swarm leave n2", True),
        ("node ls", False),
        ("kv put a b", False),
    ],
)
async def test_only_commands_that_lose_the_quorum_or_a_last_replica_ask_for_confirmation(
    three: FakeCluster, monkeypatch: pytest.MonkeyPatch, line: str, asked: bool
) -> None:
    monkeypatch.setattr(asking, "is_interactive", lambda: True)
    orders: list[str] = []

    async def note(*_: object) -> None:
        orders.append(line)

    declining = User(False)
    if asked:
        with pytest.raises(CommandFailed, match="nothing was changed"):
            await run_confirmed(line, three, declining, run=note)
    else:
        await run_confirmed(line, three, declining, run=note)
    assert (declining.asked, orders) == ((1, []) if asked else (0, [line]))


async def test_a_confirmed_command_runs(three: FakeCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(asking, "is_interactive", lambda: True)
    out = await run_confirmed("kill n2", three, User(True))
    assert three.host.orders == ["kill n2"]
    assert "reachable voters 2 of 3 -> 1 of 3; 2 needed: writes stop until a node comes back" in out.items[0].text


async def test_the_user_is_asked_again_if_the_effect_changes_during_the_prompt(
    three: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(asking, "is_interactive", lambda: True)
    three.states = {}

    class Slow(User):
        def __call__(self, question: str) -> bool:
            three.states = {"n3": "down"}
            return super().__call__(question)

    user = Slow(True)
    await run_confirmed("kill n1 n2", three, user)
    assert user.asked == 2


@pytest.mark.parametrize(
    ("line", "asked"), [("cut n1 n3", True), ("cut n1 n2", False), ("kill n3", True), ("kill n2", False)]
)
async def test_existing_cuts_count_towards_losing_the_quorum(
    three: FakeCluster, monkeypatch: pytest.MonkeyPatch, line: str, asked: bool
) -> None:
    """Both of n2's links are already cut."""
    monkeypatch.setattr(asking, "is_interactive", lambda: True)
    three.states, (n1, n2, n3) = {}, three.manifest.nodes
    three.host.links = {n1.id: (LinkFault(n2.id, cut_out=True),), n2.id: (LinkFault(n3.id, cut_in=True),)}
    user = User(True)
    await run_confirmed(line, three, user)
    assert user.asked == asked


async def test_draining_the_last_active_node_asks_for_confirmation(
    three: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(asking, "is_interactive", lambda: True)
    await run_confirmed("drain n2 n3", three, User(False))
    assert {node.name for node in three.store.all(Node) if node.spec.availability is Availability.DRAIN} == {"n2", "n3"}
    for line in ("drain n1", "node update --availability drain n1"):
        with pytest.raises(CommandFailed, match="nothing was changed"):
            await run_confirmed(line, three, User(False))


async def test_a_script_is_never_asked(three: FakeCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(asking, "is_interactive", lambda: False)
    await run_confirmed("kill n2", three, User(False))
    assert three.host.orders == ["kill n2"]


def test_every_command_that_may_prompt_accepts_yes() -> None:
    for command in REGISTRY.values():
        assert (command.effect is not None) <= (YES in command.parameters), command.words


@pytest.mark.slow
@pytest.mark.parametrize(
    ("typed", "answer"),
    [
        ("{command}", b"typed: True"),
        ("bash {script}", b"typed: False"),
        ("({command}; true)", b"typed: False"),
        ("{command} </dev/null", b"typed: False"),
    ],
)
def test_only_a_command_typed_into_a_shell_is_interactive(tmp_path: Path, typed: str, answer: bytes) -> None:
    code = 'from swarmtui.commands.cluster.query.confirmation import is_interactive; print("typed:", is_interactive())'
    command = f"{PYTHON} -c '{code}'"
    script = tmp_path / "script"
    script.write_text(f"{command}\ntrue\n")
    shell, terminal = pty.fork()
    if shell == 0:
        os.execvp("bash", ["bash", "--norc", "-i"])
    try:
        os.write(terminal, typed.format(command=command, script=shlex.quote(str(script))).encode() + b"\n")
        screen = b""
        while b"typed: True\r" not in screen and b"typed: False\r" not in screen:
            assert select.select([terminal], [], [], 60)[0], screen
            screen += os.read(terminal, 4096)
        assert answer in screen
    finally:
        os.write(terminal, b"\nexit\n")
        os.waitpid(shell, 0)
        os.close(terminal)


PROGRAM = """
import sys
from pathlib import Path
from swarmtui.interpreter.grammar import parse
from swarmtui.cli import run_command
from tests.commands.fake_machine import FakeMachine
from tests.commands.fakes import FakeCluster

there = FakeMachine(Path.cwd())
there.cluster = FakeCluster(Path.cwd() / ".swarmtui", 1)
run_command.ThisMachine = lambda: there
code = run_command.run_in_shell(parse(sys.argv[1:]))
print("orders:", there.cluster.host.orders)
sys.exit(code)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("answer", "code", "orders"), [(b"n\n", 1, b"[]"), (b"\x04", 1, b"[]"), (b"y\n", 0, b"['kill n1']")]
)
def test_the_command_line_asks_at_a_terminal(tmp_path: Path, answer: bytes, code: int, orders: bytes) -> None:
    child, terminal = pty.fork()
    if child == 0:
        os.environ["PYTHONPATH"] = str(Path(__file__).parents[4])
        os.chdir(tmp_path)
        os.execv(sys.executable, [sys.executable, "-c", PROGRAM, "kill", "n1"])
    screen = b""
    try:
        while b"orders: " + orders not in screen:
            assert select.select([terminal], [], [], 60)[0], screen
            screen += os.read(terminal, 4096)
            if screen.endswith(b"Continue? [y/N] "):
                os.write(terminal, answer)
        assert (
            b"n1 is the leader; reachable voters 1 of 1 -> 0 of 1; 1 needed: writes stop until a node comes back"
            in screen
        )
    finally:
        _, status = os.waitpid(child, 0)
        os.close(terminal)
    assert os.waitstatus_to_exitcode(status) == code
