"""Runs the previous release's tests of real clusters against today's package.

A change that breaks a promise usually adapts today's tests too, so only the released tests notice it.
Exactly the tests in `previous_release.toml` must fail.

python -m tests.system.promises.previous_release [-n WORKERS] [test_kv.py ...]
"""

import argparse
import enum
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from xml.etree import ElementTree

import pytest

from tests.support.nested_suite import run_suite
from tests.system.cluster.real_cluster import ROOT
from tests.system.promises.history import NO_HISTORY, unpack_commit

LIST = Path(__file__).with_suffix(".toml")
REASONS = ("wording", "internals", "ended-refusal", "corrected-result", "listed-break")
TESTS = Path("tests/system/cluster")  # in the previous release
PYTHON_IMAGE = "tests/support/real_engine/python_image.py"  # it must suit today's builds of Python
WORKERS = 3
TEST_LIMIT_S = 300  # longer than usual, because other parts of the release tier run beside it
RUN_LIMIT_S = 2 * 3600


class Outcome(enum.Enum):
    PASSED = enum.auto()
    FAILED = enum.auto()
    SKIPPED = enum.auto()


def parse_list(text: str) -> tuple[str, set[str], set[str]]:
    """Return the release's commit, the tests that must fail, and those with a race. Raises ValueError."""
    tables = tomllib.loads(text)
    commit = tables.pop("commit")
    races = set(tables.pop("races", ()))
    listed = set()
    for reason, tests in tables.items():
        if reason not in REASONS:
            raise ValueError(f"{reason} is not an accepted reason: expected one of {', '.join(REASONS)}")
        for test, change in tests.items():
            if not change:
                raise ValueError(f"say what changed for {test}")
            listed.add(test)
    return commit, listed, races


def unpack_with_current_package(commit: str, tree: Path) -> bool:
    """Return False if the checkout lacks the commit."""
    if not unpack_commit(commit, tree, ":(exclude)swarmtui"):
        return False
    shutil.copytree(ROOT / "swarmtui", tree / "swarmtui")
    shutil.copy(ROOT / PYTHON_IMAGE, tree / PYTHON_IMAGE)
    moves = find_moved_modules(commit)
    for path in (tree / "tests").rglob("*.py"):
        path.write_text(with_moved_modules(path.read_text(), moves))
    return True


def find_moved_modules(commit: str) -> dict[str, str]:
    """Return the new name of each module that has moved since the commit. Its place is no promise."""
    options = ["--name-status", "--diff-filter=R", "--find-renames", "-l0"]
    command = ["git", "diff", *options, commit, "--", "swarmtui/*.py"]
    lines = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.splitlines()
    renames = (line.split("\t") for line in lines)
    return {_module_of(old): _module_of(new) for _, old, new in renames if not old.endswith("__init__.py")}


def _module_of(path: str) -> str:
    return path.removesuffix(".py").replace("/", ".")


def with_moved_modules(source: str, moves: Mapping[str, str]) -> str:
    return re.sub(r"(?<=from )swarmtui[\w.]*(?= import )", lambda module: moves.get(module[0], module[0]), source)


def run_tests(tree: Path, files: Sequence[str] = (), workers: int = WORKERS) -> dict[str, Outcome]:
    """Run these files of the tree, or all. Raises CalledProcessError if pytest does not get through them."""
    report = tree / "report.xml"
    shutil.copy(ROOT / "tests/support/early_traces.py", tree)
    paths = [path for file in files for path in (tree / TESTS).rglob(file)] or [TESTS]
    arguments = ["-q", "--tb=short", f"-n{workers}", *paths]
    arguments += ["-m", "not soak and not release", "-p", "early_traces", f"--timeout={TEST_LIMIT_S}"]
    arguments += ["--continue-on-collection-errors", f"--junitxml={report}"]
    done = run_suite(arguments, tree, RUN_LIMIT_S)
    if done.returncode != pytest.ExitCode.TESTS_FAILED:
        done.check_returncode()
    return _read_report(report)


def repeat_races(tree: Path, outcomes: Mapping[str, Outcome], races: Collection[str]) -> dict[str, Outcome]:
    """Run each of the `races` that has failed once more, and return the outcomes with its second one."""
    repeated = dict(outcomes)
    for test in races:
        if outcomes.get(test) is Outcome.FAILED:
            repeated[test] = run_tests(tree, [test.partition("::")[0]])[test]
    return repeated


def _read_report(report: Path) -> dict[str, Outcome]:
    outcomes = {}
    for case in ElementTree.parse(report).iter("testcase"):
        # A file that cannot be imported has its module in `name`.
        module, name = case.attrib["classname"], case.attrib["name"]
        test = f"{_file_of(module)}::{name}" if module else _file_of(name)
        tags = {child.tag for child in case}
        if tags & {"failure", "error"}:
            outcomes[test] = Outcome.FAILED
        else:
            outcomes.setdefault(test, Outcome.SKIPPED if "skipped" in tags else Outcome.PASSED)
    return outcomes


def _file_of(module: str) -> str:
    return f"{module.rpartition('.')[2]}.py"


def find_problems(outcomes: Mapping[str, Outcome], listed: Collection[str], files: Collection[str] = ()) -> list[str]:
    """Compare a run of these files, or of all, with the list. A skipped test proves nothing either way."""
    failed = {test for test, outcome in outcomes.items() if outcome is Outcome.FAILED}
    problems = [f"fails, but is not listed: {json.dumps(test)}" for test in sorted(failed.difference(listed))]
    for test in sorted(listed):
        is_chosen = not files or test.partition("::")[0] in files
        if is_chosen and outcomes.get(test, Outcome.PASSED) is Outcome.PASSED:
            problems.append(f"is listed, but does not fail: {json.dumps(test)}")
    return problems


def main() -> int:
    parser = argparse.ArgumentParser(
        description="Run the previous release's tests of real clusters against today's package."
    )
    parser.add_argument("files", nargs="*", metavar="FILE", type=os.path.basename, help="default: all")
    parser.add_argument("-n", dest="workers", type=int, default=WORKERS)
    options = parser.parse_args()
    commit, listed, races = parse_list(LIST.read_text())
    with tempfile.TemporaryDirectory(prefix="swarmtui-release-") as directory:
        tree = Path(directory)
        if not unpack_with_current_package(commit, tree):
            parser.error(NO_HISTORY)
        for file in options.files:
            if not any((tree / TESTS).rglob(file)):
                parser.error(f"the release has no {file} in {TESTS}")
        outcomes = repeat_races(tree, run_tests(tree, options.files, options.workers), races)
    problems = find_problems(outcomes, listed, options.files)
    print("\n".join(problems) or f"the results agree with {LIST.name}")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
