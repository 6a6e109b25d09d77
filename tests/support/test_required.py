"""CI cannot pass by skipping the tests that need an engine or a server."""

import subprocess
import sys
from pathlib import Path

import pytest


@pytest.mark.slow
@pytest.mark.parametrize(("ci", "exit_code"), [("true", 1), ("", 0)])
def test_a_missing_program_fails_only_in_ci(ci: str, exit_code: int) -> None:
    command = [sys.executable, "-m", "pytest", "-m", "", "-p", "no:cacheprovider", "-k", "flask or no_key"]
    files = [
        str(path) for name in ("examples", "images") for path in Path(__file__).parents[1].rglob(f"test*_{name}.py")
    ]
    done = subprocess.run([*command, *files], env={"CI": ci, "PATH": "/nowhere"}, capture_output=True, text=True)
    assert done.returncode == exit_code, done.stdout
    assert "dockerd is not installed" in done.stdout
    assert "not installed: redis-server" in done.stdout
