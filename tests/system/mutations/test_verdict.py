"""Only a failed test counts as noticing a planted bug."""

from pathlib import Path
from xml.sax.saxutils import escape, quoteattr

import pytest

from tests.system.mutations import __main__ as runner
from tests.system.mutations.mutation import Mutation
from tests.system.mutations.verdict import Outcome, Verdict, judge, overall


def report(tag: str = "", message: str = "", traceback: str = "") -> str:
    problem = f"<{tag} message={quoteattr(message)}>{escape(traceback)}</{tag}>" if tag else ""
    return f'<testsuite><testcase classname="tests.test_log" name="test_sync">{problem}</testcase></testsuite>'


FAILURE = report("failure", "assert 1 == 2")


@pytest.mark.parametrize(
    ("exit_code", "xml", "outcome"),
    [
        (0, report(), Outcome.PASSED),
        (1, FAILURE, Outcome.FAILED),
        (1, report("failure", "Failed: DID NOT RAISE"), Outcome.FAILED),
        (1, report("failure", "KeyError: 'n1'", "    except TimeoutExpired:\nE   KeyError: 'n1'"), Outcome.FAILED),
        (None, "", Outcome.TIMED_OUT),
        (None, FAILURE, Outcome.TIMED_OUT),
        (1, report("failure", "Failed: Timeout >120.0s"), Outcome.TIMED_OUT),
        (1, report("failure", "Failed: Timeout (>120.0s) from pytest-timeout."), Outcome.TIMED_OUT),
        (1, report("failure", "BaseExceptionGroup: 1", "    | Failed: Timeout (>120.0s)"), Outcome.TIMED_OUT),
        (1, report("failure", "subprocess.TimeoutExpired: Command 'x' timed out"), Outcome.TIMED_OUT),
        (1, report("failure", "TooSlowError() [single exception in ExceptionGroup]"), Outcome.TIMED_OUT),
        (1, report("failure", "AssertionError: timed out after 5 s: a leader"), Outcome.TIMED_OUT),
        (1, report("failure", "NameError: name 'log' is not defined"), Outcome.BROKEN),
        (1, report("failure", "RuntimeError: a simulator process exited with [-9]"), Outcome.BROKEN),
        (1, report("error", 'failed on setup with "OSError"'), Outcome.BROKEN),
        (1, report("error", "collection failure"), Outcome.BROKEN),
        (2, report("error", "collection failure"), Outcome.BROKEN),
        (3, FAILURE, Outcome.BROKEN),
        (1, report(), Outcome.BROKEN),
        (0, report("skipped"), Outcome.BROKEN),
        (5, "<testsuite/>", Outcome.BROKEN),
        (1, "", Outcome.BROKEN),
        (-9, FAILURE[:40], Outcome.BROKEN),
    ],
)
def test_a_run_is_judged_by_its_exit_code_and_report(exit_code, xml, outcome):
    assert judge(exit_code, xml).outcome is outcome


def test_the_reason_names_the_test_and_its_error():
    assert judge(1, FAILURE).reason == "tests.test_log::test_sync: assert 1 == 2"


@pytest.mark.parametrize(
    ("outcomes", "expected", "left"),
    [
        ("PASSED PASSED", "PASSED", 0),
        ("PASSED TIMED_OUT PASSED", "TIMED_OUT", 0),
        ("BROKEN TIMED_OUT", "BROKEN", 0),
        ("TIMED_OUT FAILED PASSED", "FAILED", 1),
    ],
)
def test_a_bugs_tests_run_until_one_fails(outcomes, expected, left):
    verdicts = (Verdict(Outcome[name], "") for name in outcomes.split())
    assert overall(verdicts).outcome is Outcome[expected]
    assert len(list(verdicts)) == left


@pytest.mark.slow
@pytest.mark.parametrize(
    ("new", "printed", "exit_code"),
    [
        ("return 2", "NOTICED", 0),
        ("return 1 + 0", "UNNOTICED", 1),
        ("import signal; signal.raise_signal(signal.SIGALRM)", "TIMED OUT", 1),  # what pytest-timeout waits for
        ("return (", "COULD NOT RUN", 1),
        ("import os; os._exit(1)", "COULD NOT RUN", 1),
    ],
)
def test_the_command_succeeds_only_if_a_test_fails(tmp_path: Path, monkeypatch, capsys, new, printed, exit_code):
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/test_one.py").write_text("def one():\n    return 1\n\ndef test_one():\n    assert one() == 1\n")
    monkeypatch.setattr(runner, "ROOT", tmp_path)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTEST_ADDOPTS", "-p pytest_timeout --timeout 100")
    bug = Mutation(name="bug", rule="one is 1", file="tests/test_one.py", old="return 1", new=new, tests=("tests",))
    with runner.copied() as copy:
        assert runner.run([bug], copy) == exit_code
    assert f"\n{printed} bug (one is 1)" in capsys.readouterr().out
