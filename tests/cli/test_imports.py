"""Limits on what a command imports, since imports take most of its time. No test here measures time."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
STATUS = "from swarmtui.cli.main import main; main(['status']); import swarmtui.client.cluster"
"""Imports the client explicitly, because without a cluster the command exits before it connects."""

PACKAGES = {"attr", "attrs", "cattrs", "click", "msgspec", "platformdirs", "psutil", "trio"}
THEIR_DEPENDENCIES = {"idna", "outcome", "sniffio", "sortedcontainers", "typing_extensions"}
TOO_HEAVY = {"asyncio", "concurrent", "http", "multiprocessing", "pydoc", "tomllib", "unittest", "xml"}
NOT_FOR_STATUS = {f"swarmtui.{name}" for name in ("console", "demo", "manager", "node", "sim", "store")}
SLOW_STDLIB = {"collections", "enum", "json", "pathlib", "re", "signal", "socket", "subprocess", "typing"}


def imported(program: str, directory: Path) -> set[str]:
    """Return the modules that a program imports, apart from those that Python loads at startup."""
    begin = "import sys; before = set(sys.modules)"
    end = "print(*sorted(set(sys.modules) - before))"
    done = subprocess.run(
        [sys.executable, "-c", f"{begin}; {program}; {end}"],
        cwd=directory,
        env={**os.environ, "XDG_STATE_HOME": str(directory), "PYTHONPATH": str(ROOT), "SWARMTUI_CLUSTER": ""},
        capture_output=True,
        text=True,
        check=True,
    )
    return set(done.stdout.split())


@pytest.mark.slow
@pytest.mark.any_user
def test_status_imports_no_more_than_it_needs(tmp_path: Path) -> None:
    modules = imported(STATUS, tmp_path)
    assert "swarmtui.client.status" in modules
    tops = {name.partition(".")[0] for name in modules}
    foreign = {name for name in tops if name not in sys.stdlib_module_names and not name.startswith("_")}
    assert foreign <= PACKAGES | THEIR_DEPENDENCIES | {"swarmtui"}
    assert not tops & TOO_HEAVY
    assert not modules & NOT_FOR_STATUS


@pytest.mark.skipif(sys.platform != "linux", reason="commands are ordinary processes elsewhere")
def test_the_handover_to_a_warm_process_imports_no_slow_module(tmp_path: Path) -> None:
    modules = imported("import swarmtui.cli.start; from swarmtui.cli.handover import run_in_warm_process", tmp_path)
    assert not modules & SLOW_STDLIB
