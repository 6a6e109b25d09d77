"""Decides whether a run of pytest has noticed a planted bug.

Only a failed test counts: a timeout also happens on a busy machine, and a test that cannot run has checked nothing.
"""

import enum
import re
from collections.abc import Iterable
from xml.etree import ElementTree

import attrs
import pytest

REASON_LENGTH_MAX = 200
_TIMEOUT = re.compile(
    r"Failed: Timeout \(?>"  # pytest-timeout
    r"|\b(?:TimeoutExpired|TooSlowError)\b"  # subprocess and trio
    r"|AssertionError\W+timed out after"  # wait_for
)
# A planted text that no longer fits the source fails any test that reaches it. The last is a crashed worker.
_CANNOT_RUN = re.compile(r"\b(?:Name|Import|ModuleNotFound|Syntax|Indentation)Error\b|a simulator process exited")


class Outcome(enum.Enum):
    FAILED = "NOTICED"
    PASSED = "UNNOTICED"
    TIMED_OUT = "TIMED OUT"
    BROKEN = "COULD NOT RUN"


@attrs.frozen
class Verdict:
    outcome: Outcome
    reason: str


def judge(exit_code: int | None, report: str) -> Verdict:
    """Judge one run of `pytest -x` by its exit code, which is None if its time ran out, and its JUnit XML report."""
    if exit_code is None:
        return Verdict(Outcome.TIMED_OUT, "pytest did not end")
    try:
        cases = list(ElementTree.fromstring(report).iter("testcase"))
    except ElementTree.ParseError:
        return Verdict(Outcome.BROKEN, f"pytest exited with code {exit_code} and wrote no report")
    if exit_code == pytest.ExitCode.OK:
        if all(case.find("skipped") is not None for case in cases):
            return Verdict(Outcome.BROKEN, "every test was skipped")
        return Verdict(Outcome.PASSED, "no test failed")
    problems = [(case, problem) for case in cases for problem in case if problem.tag in ("failure", "error")]
    if not problems:
        return Verdict(Outcome.BROKEN, f"pytest exited with code {exit_code}, but no test failed")
    case, problem = problems[0]
    message = problem.get("message", "")
    reason = f"{case.get('classname')}::{case.get('name')}: {' '.join(message.split())[:REASON_LENGTH_MAX]}"
    # Hypothesis and trio wrap an exception in another, so the original may stand only in the traceback.
    raised = [message, *re.findall(r"^\s*[E|] +(.*)", problem.text or "", re.MULTILINE)]
    if any(map(_TIMEOUT.search, raised)):
        return Verdict(Outcome.TIMED_OUT, reason)
    if exit_code != pytest.ExitCode.TESTS_FAILED or problem.tag == "error" or any(map(_CANNOT_RUN.search, raised)):
        return Verdict(Outcome.BROKEN, reason)
    return Verdict(Outcome.FAILED, reason)


def overall(verdicts: Iterable[Verdict]) -> Verdict:
    """Return the first failure, without asking for later verdicts. Otherwise return the first problem, if any."""
    result = Verdict(Outcome.PASSED, "no test failed")
    for verdict in verdicts:
        if verdict.outcome is Outcome.FAILED:
            return verdict
        if result.outcome is Outcome.PASSED:
            result = verdict
    return result
