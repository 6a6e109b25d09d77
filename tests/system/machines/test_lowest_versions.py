"""Runs the default tests on the lowest version of every library that swarmtui may be installed with."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.nested_suite import run_suite
from tests.support.surroundings import pip_environment
from tests.system.machines.machines import PROJECT, ROOT, lowest_requirements

SNAPSHOTS = "tests/console/test_pictures.py"  # they are of one version of Textual
# Other parts of the release tier run beside it.
TIMEOUT_S = 3600
TEST_TIMEOUT_S = 300


@pytest.mark.release
@pytest.mark.timeout(0)  # `run_suite` has its own limit
def test_the_default_tests_pass_on_the_lowest_versions(tmp_path: Path) -> None:
    subprocess.run([sys.executable, "-m", "venv", tmp_path / "venv"], check=True)
    python = tmp_path / "venv" / "bin" / "python"
    test_tools = [text for text in PROJECT["optional-dependencies"]["test"] if not text.startswith("textual==")]
    install = [python, "-m", "pip", "install", "-q", "-e", ROOT, *lowest_requirements(), *test_tools]
    subprocess.run(install, env=pip_environment(), check=True)
    arguments = ["-q", "-n", "2", "--tb=short", f"--ignore={SNAPSHOTS}"]
    arguments += ["-m", "(any_user or not slow) and not soak and not release"]
    arguments += ["-p", "tests.support.early_traces", f"--timeout={TEST_TIMEOUT_S}"]
    assert run_suite(arguments, ROOT, TIMEOUT_S, python).returncode == 0
