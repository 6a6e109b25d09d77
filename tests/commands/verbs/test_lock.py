"""`lock NAME -- COMMAND…`: its options, the command's environment, and the exit code."""

from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest

from swarmtui.commands.framework.errors import FailedWith, WrongUsage
from swarmtui.commands.registry import REGISTRY
from swarmtui.interpreter.grammar import UsageProblem


@pytest.fixture
def locks(cluster, machine, monkeypatch):
    """Record lock operations and programs in `order`. Set `code` to choose the program's exit code."""
    seen = SimpleNamespace(order=[], code=0)

    @asynccontextmanager
    async def lock(name, *, timeout_s=None, ttl_s=None, holder=""):
        seen.ttl_s = ttl_s
        seen.order.append(("take", name, timeout_s))
        yield SimpleNamespace(version=412, left_s=lambda: 6.0)
        seen.order.append(("release", name))

    async def run_program(argv, environment, grace_s, left_s):
        assert left_s() < 6.0, "it ends before the lease does"
        seen.order.append(("run", argv, environment["SWARMTUI_LOCK"], environment["SWARMTUI_LOCK_VERSION"]))
        return seen.code

    monkeypatch.setattr(cluster.kv, "lock", lock, raising=False)
    monkeypatch.setattr(machine, "run_program", run_program, raising=False)
    return seen


async def test_the_command_runs_while_the_lock_is_held(run_command, locks):
    await run_command("lock deploy -- ./deploy.sh --fast web")
    assert locks.order == [
        ("take", "deploy", None),
        ("run", ("./deploy.sh", "--fast", "web"), "deploy", "412"),
        ("release", "deploy"),
    ]


@pytest.mark.parametrize(
    ("options", "timeout_s"),
    [("--wait", None), ("--no-wait", 0.0), ("--timeout 1m", 60.0), ("--wait --timeout 5s", 5.0)],
)
async def test_the_wait_options_set_the_lock_timeout(run_command, locks, options: str, timeout_s: float | None):
    await run_command(f"lock {options} deploy -- true")
    assert locks.order[0] == ("take", "deploy", timeout_s)


async def test_the_ttl_is_passed_on_and_has_a_minimum(run_command, locks):
    await run_command("lock --ttl 30s deploy -- true")
    assert locks.ttl_s == 30.0
    await run_command("lock deploy -- true")
    assert locks.ttl_s is None
    with pytest.raises(WrongUsage, match="--ttl must be at least 5s"):
        await run_command("lock --ttl 4s deploy -- true")


async def test_lock_returns_the_commands_exit_code(run_command, locks):
    locks.code = 7
    with pytest.raises(FailedWith) as caught:
        await run_command("lock deploy -- false")
    assert (caught.value.exit_code, str(caught.value)) == (7, "")
    assert locks.order[-1] == ("release", "deploy")


async def test_no_wait_cannot_be_combined_with_timeout(run_command, locks):
    with pytest.raises(WrongUsage):
        await run_command("lock --no-wait --timeout 5s deploy -- true")


@pytest.mark.parametrize("line", ["lock deploy", "lock deploy --"])
async def test_a_lock_without_a_command_takes_no_lock(run_command, locks, line: str):
    with pytest.raises(WrongUsage, match="missing command; put it after --, for example: lock deploy -- "):
        await run_command(line)
    assert locks.order == []


async def test_an_invalid_lock_name_is_refused(run_command, locks):
    with pytest.raises(UsageProblem, match="invalid lock name"):
        await run_command("lock a/b -- true")


def test_lock_is_not_offered_in_the_console():
    assert not REGISTRY[("lock",)].in_console
