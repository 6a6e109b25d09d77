"""Random sequences on the virtual cluster, and the shortening of those that fail."""

import secrets
import signal
from contextlib import suppress

import pytest

from tests.system.sequences import __main__ as program
from tests.system.sequences import virtual_runner
from tests.system.sequences.checks import Checker
from tests.system.sequences.driver import Finding
from tests.system.sequences.generator import generate
from tests.system.sequences.projects import Definition, Files, Variant
from tests.system.sequences.sequence import MAIN, Step, move, steps_of
from tests.system.sequences.shrink import shrink
from tests.system.sequences.steps import User
from tests.system.sequences.virtual_runner import run_virtually

SEEDS = (4, 7, 10)
SOAK_SEED_COUNT = 100

pytestmark = pytest.mark.timeout(600)


def check(seed: int) -> None:
    outcome = run_virtually(generate(seed, Variant.VIRTUAL), seed)
    if outcome.finding:
        pytest.fail(outcome.report_with_command(), pytrace=False)  # that command shortens it, which takes minutes


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_a_project_follows_the_manual(seed: int) -> None:
    check(seed)


@pytest.mark.soak
@pytest.mark.parametrize("attempt", range(SOAK_SEED_COUNT))
def test_a_project_follows_the_manual_with_a_new_seed(attempt: int) -> None:
    check(secrets.randbits(32))


def test_shrinking_keeps_only_what_the_failure_needs() -> None:
    def web_is_stopped(steps: list[Step]) -> bool:
        web = steps[-1].projects[MAIN].services.get("web")
        return web is not None and web.stopped

    services = {"db": Definition("db0"), "web": Definition("web0")}
    files = Files(MAIN, containers=False, compose=False, services=services)
    first_up = move(User.up, force_recreate=True)
    moves = [first_up, move(User.scale, 2), move(User.stop, "web"), move(User.restart, "db"), move(User.stop, "web")]
    first, *others = shrink(steps_of([files], moves), web_is_stopped)
    assert list(first.projects[MAIN].files.services) == ["web"]
    assert [step.move for step in others] == [move(User.up), move(User.stop, "web")]


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_finding_is_printed_before_the_shortening_and_a_signal_ends_that(number, monkeypatch, capsys) -> None:
    printed_before_run = []

    async def fail(self: Checker, step: Step) -> None:
        printed_before_run.append(capsys.readouterr().out)
        if len(printed_before_run) == 2:
            with suppress(KeyboardInterrupt):  # as a simulated command does
                signal.raise_signal(number)
        raise Finding("planted")

    monkeypatch.setattr(Checker, "take", fail)
    monkeypatch.setattr(virtual_runner, "shrink", lambda steps, still_fails: [still_fails(steps), still_fails(steps)])
    monkeypatch.setattr("sys.argv", ["sequences", "--variant", "virtual", "--seeds", "1"])
    previous_handlers = {one: signal.getsignal(one) for one in (signal.SIGINT, signal.SIGTERM)}
    try:
        assert program.main() == 1
    finally:
        for one, handler in previous_handlers.items():
            signal.signal(one, handler)
    assert len(printed_before_run) == 2
    assert "Repeat it in bash" in printed_before_run[1]
    assert "1 findings" in capsys.readouterr().out
