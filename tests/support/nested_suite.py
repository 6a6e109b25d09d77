"""Runs a whole suite of tests from within one test."""

import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path


def run_suite(
    arguments: Sequence[str | Path], tree: Path, limit_s: float, python: str | Path = sys.executable
) -> subprocess.CompletedProcess[bytes]:
    """Run pytest in `tree`, with its package.

    After Ctrl-C or at the limit, `subprocess.run` would kill pytest before its fixtures have stopped their clusters.
    """
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    environment["PYTHONPATH"] = str(tree)
    suite = subprocess.Popen([python, "-m", "pytest", *arguments], cwd=tree, env=environment)
    try:
        return subprocess.CompletedProcess(suite.args, suite.wait(limit_s))
    except subprocess.TimeoutExpired:
        suite.send_signal(signal.SIGINT)
        raise
    finally:
        suite.wait()  # Ctrl-C reaches it too
