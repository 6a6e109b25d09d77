"""`python -m tests.mutations [NAME…] [--list]`: plant known bugs, one at a time, and show which test fails.

Each bug is planted in a temporary copy of the package and its tests. The tests first run without any bug and must pass,
so that a later failure is due to the bug. The bugs are listed in the `MUTATIONS` tuple of each `*_mutations.py` module.
The exit code is 1 if a bug goes unnoticed.
"""

from __future__ import annotations

import argparse
import importlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.util import cache_from_source
from pathlib import Path

from swarmtui.sim.scenarios import ATTESTED_FROM
from tests.mutations.mutation import Mutation

HERE = Path(__file__).parent
ROOT = HERE.parent.parent
COPIED = ("swarmtui", "tests", "docs", "pyproject.toml", "cluster.toml", "themes", "README.md", "LICENSE")
TEST_TIMEOUT_S = 180
BASELINE_TIMEOUT_S = 1800
SIMULATION = {"SWARMTUI_SIM_SEED": str(ATTESTED_FROM), "SWARMTUI_SIM_SEEDS": "2000", "SWARMTUI_SIM_SECONDS": "150"}
"""Fixed seeds for repeatable runs. Lower seeds do not simulate restored directories."""


def load() -> list[Mutation]:
    """Return all mutations, ordered by module name and then by position."""
    found: list[Mutation] = []
    for path in sorted(HERE.glob("*_mutations.py")):
        if not path.name.startswith("test_"):
            found.extend(importlib.import_module(f"tests.mutations.{path.stem}").MUTATIONS)
    return found


def plant(mutation: Mutation, root: Path) -> None:
    """Apply the mutation to the copy. Its old text must occur exactly once."""
    path = root / mutation.file
    text = path.read_text()
    if text.count(mutation.old) != 1:
        raise SystemExit(f"{mutation.name}: its text occurs {text.count(mutation.old)} times in {mutation.file}")
    path.write_text(text.replace(mutation.old, mutation.new))
    Path(cache_from_source(str(path))).unlink(missing_ok=True)  # the stale bytecode may match in size and timestamp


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


def red_test(mutation: Mutation, copy: Path) -> str | None:
    """Return the first test that fails with this bug, and its reason, or None if all pass."""
    plant(mutation, copy)
    try:
        # Run them in the listed order, because pytest would run the slow simulator first.
        return next(filter(None, (first_failure(copy, (test,)) for test in mutation.tests)), None)
    finally:
        shutil.copy2(ROOT / mutation.file, copy / mutation.file)


def red_without_a_bug(mutations: list[Mutation], copy: Path) -> str | None:
    """Return the first of the mutations' tests that fails without any bug, or None."""
    tests = {test for mutation in mutations for test in mutation.tests}
    outermost = [test for test in sorted(tests) if not any(test.startswith((f"{one}/", f"{one}::")) for one in tests)]
    return first_failure(copy, tuple(outermost), BASELINE_TIMEOUT_S)


def first_failure(root: Path, tests: tuple[str, ...], timeout_s: float = TEST_TIMEOUT_S) -> str | None:
    """Run the tests in `root` and return the first failure, if any."""
    environment = os.environ | SIMULATION | {"PYTHONPATH": str(root), "COLUMNS": "400"}
    command = [sys.executable, "-m", "pytest", "-x", "-q", "--tb=short", "-m", "", "-p", "no:cacheprovider", *tests]
    try:
        done = subprocess.run(
            command, cwd=root, env=environment, capture_output=True, text=True, timeout=timeout_s, check=False
        )
    except subprocess.TimeoutExpired:
        return f"(the tests ran for more than {timeout_s} s)"
    if done.returncode == 0:
        return None
    failed = re.search(r"^(?:FAILED|ERROR) (\S+)(.*)$", done.stdout, re.MULTILINE)
    if failed is None or done.returncode not in (1, 2):
        raise SystemExit(f"pytest could not run {' '.join(tests)}:\n{done.stdout[-2000:]}{done.stderr[-2000:]}")
    return failed.group(1) + failed.group(2)[:200]


def chosen(names: list[str]) -> Iterator[Mutation]:
    mutations = load()
    unknown = set(names) - {mutation.name for mutation in mutations}
    if unknown:
        raise SystemExit(f"no mutation named {', '.join(sorted(unknown))}; see --list")
    return (mutation for mutation in mutations if not names or mutation.name in names)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.mutations", description=__doc__.splitlines()[0])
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
    red = red_without_a_bug(mutations, copy)
    if red:
        raise SystemExit(f"red without any bug, so nothing can be shown: {red}")
    print(f"all tests of {len(mutations)} mutations are green without a bug", flush=True)
    unnoticed = []
    for mutation in mutations:
        began = time.perf_counter()
        red = red_test(mutation, copy)
        seconds = time.perf_counter() - began
        print(f"{'NOTICED' if red else 'UNNOTICED'} {mutation.name} ({mutation.rule}) in {seconds:.1f} s", flush=True)
        print(f"    {red or 'no test turned red: ' + ' '.join(mutation.tests)}", flush=True)
        if red is None:
            unnoticed.append(mutation.name)
    if unnoticed:
        print(f"unnoticed: {' '.join(unnoticed)}", file=sys.stderr)
    return 1 if unnoticed else 0


if __name__ == "__main__":
    sys.exit(main())
