"""`python -m tests.system.mutations [NAME…] [--list]`: plant known bugs, one at a time, and show which test fails.

Each bug is planted in a temporary copy of the package and its tests. The tests first run without any bug and must pass,
so that a later failure is due to the bug. The bugs are listed in the `MUTATIONS` tuple of each `*_mutations.py` module.
The exit code is 0 only if a test has failed for each bug; `verdict.py` says what counts as that.
"""

import argparse
import importlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from swarmtui.sim.scenarios import ATTESTED_FROM
from tests.system.mutations.mutation import Mutation
from tests.system.mutations.verdict import Outcome, Verdict, judge, overall

HERE = Path(__file__).parent
ROOT = HERE.parents[2]
COPIED = ("swarmtui", "tests", "docs", "pyproject.toml", "cluster.toml", "themes", "README.md", "LICENSE")
TEST_TIMEOUT_S = 1200
BASELINE_TIMEOUT_S = 3600
SIMULATION = {"SWARMTUI_SIM_SEED": str(ATTESTED_FROM), "SWARMTUI_SIM_SEEDS": "2000"}
"""Fixed seeds, for repeatable runs. Lower seeds do not simulate restored directories."""


def load() -> list[Mutation]:
    """Return all mutations, ordered by module name and then by position."""
    found: list[Mutation] = []
    for path in sorted(HERE.glob("*_mutations.py")):
        if not path.name.startswith("test_"):
            found.extend(importlib.import_module(f"tests.system.mutations.{path.stem}").MUTATIONS)
    return found


def plant(mutation: Mutation, root: Path) -> None:
    """Apply the mutation to the copy. Its old text must occur exactly once."""
    path = root / mutation.file
    text = path.read_text()
    if text.count(mutation.old) != 1:
        raise SystemExit(f"{mutation.name}: its text occurs {text.count(mutation.old)} times in {mutation.file}")
    path.write_text(text.replace(mutation.old, mutation.new))
    for bytecode in path.parent.glob(f"__pycache__/{path.stem}.*"):  # it may match in size and timestamp
        bytecode.unlink()


@contextmanager
def copied() -> Iterator[Path]:
    """Copy everything that the tests need into a temporary directory."""
    with tempfile.TemporaryDirectory(prefix="swarmtui-mutation-") as directory:
        copy = Path(directory)
        for name in COPIED:
            source = ROOT / name
            if source.is_dir():
                shutil.copytree(source, copy / name, ignore=shutil.ignore_patterns("__pycache__", ".*_cache"))
            elif source.exists():
                shutil.copy2(source, copy / name)
        yield copy


def verdict_with(mutation: Mutation, copy: Path) -> Verdict:
    """Run the mutation's tests with its bug, until one fails."""
    plant(mutation, copy)
    try:
        # Run them in the listed order, because pytest would run the slow simulator first.
        return overall(run_tests(copy, (test,)) for test in mutation.tests)
    finally:
        shutil.copy2(ROOT / mutation.file, copy / mutation.file)


def verdict_without_a_bug(mutations: list[Mutation], copy: Path) -> Verdict:
    tests = {test for mutation in mutations for test in mutation.tests}
    outermost = [test for test in sorted(tests) if not any(test.startswith((f"{one}/", f"{one}::")) for one in tests)]
    return run_tests(copy, tuple(outermost), BASELINE_TIMEOUT_S)


def run_tests(root: Path, tests: tuple[str, ...], timeout_s: float = TEST_TIMEOUT_S) -> Verdict:
    """Run the tests in `root` up to the first failure."""
    environment = os.environ | SIMULATION | {"PYTHONPATH": str(root)}
    environment["SWARMTUI_TEST_PROFILE"] = "first-failure"  # shrinking an example can exceed the test's timeout
    report = root / "report.xml"
    report.write_text("")
    options = ["-x", "--tb=short", "-m", "", "-p", "no:cacheprovider", f"--junitxml={report}"]
    command = [sys.executable, "-m", "pytest", *options, *tests]
    with subprocess.Popen(command, cwd=root, env=environment, stdout=subprocess.DEVNULL, process_group=0) as process:
        try:
            exit_code = process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            exit_code = None
        finally:
            with suppress(ProcessLookupError, PermissionError):  # macOS raises the latter if only zombies are left
                os.killpg(process.pid, signal.SIGKILL)  # a bug can leave the simulator's workers in an endless loop
    return judge(exit_code, report.read_text())


def chosen(names: list[str]) -> Iterator[Mutation]:
    mutations = load()
    unknown = set(names) - {mutation.name for mutation in mutations}
    if unknown:
        raise SystemExit(f"no mutation named {', '.join(sorted(unknown))}; see --list")
    return (mutation for mutation in mutations if not names or mutation.name in names)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.system.mutations", description=__doc__.splitlines()[0])
    parser.add_argument("names", nargs="*", metavar="NAME", help="only these")
    parser.add_argument("--list", action="store_true", help="name them and the rules they break")
    options = parser.parse_args()
    mutations = list(chosen(options.names))
    if options.list:
        for mutation in mutations:
            print(f"{mutation.name}: {mutation.rule}")
        return 0
    with copied() as copy:
        return run(mutations, copy)


def run(mutations: list[Mutation], copy: Path) -> int:
    baseline = verdict_without_a_bug(mutations, copy)
    if baseline.outcome is not Outcome.PASSED:
        raise SystemExit(f"the tests do not pass without a bug, so nothing can be shown: {baseline.reason}")
    print(f"all tests of {len(mutations)} mutations pass without a bug", flush=True)
    unnoticed = []
    for mutation in mutations:
        began = time.perf_counter()
        verdict = verdict_with(mutation, copy)
        seconds = time.perf_counter() - began
        print(f"{verdict.outcome.value} {mutation.name} ({mutation.rule}) in {seconds:.1f} s")
        print(f"    {verdict.reason}", flush=True)
        if verdict.outcome is not Outcome.FAILED:
            unnoticed.append(mutation.name)
    if unnoticed:
        print(f"no test failed for: {' '.join(unnoticed)}", file=sys.stderr)
    return 1 if unnoticed else 0


if __name__ == "__main__":
    sys.exit(main())
