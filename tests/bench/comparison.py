"""Runs a benchmark on this checkout and on a baseline, and prints their figures side by side."""

import argparse
import os
import statistics
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

ROOT = Path(__file__).parents[2]


class Project:
    """A directory in which one checkout runs a cluster. Without a project file, that is the demo."""

    def __init__(self, checkout: Path, directory: Path) -> None:
        self.checkout = checkout
        self.directory = directory
        self.variables = {"XDG_STATE_HOME": str(directory / "state"), "SWARMTUI_WARM": "0"}

    @property
    def cluster_directory(self) -> Path:
        return next(self.directory.rglob(".swarmtui"))

    def run(self, *words: str) -> str:
        """Run a command that must succeed, and return its output."""
        environment = {**os.environ, **self.variables, "PYTHONPATH": str(self.checkout)}
        command = [sys.executable, "-m", "swarmtui", *words]
        result = subprocess.run(
            command, cwd=self.directory, env=environment, capture_output=True, text=True, check=False
        )
        if result.returncode:
            raise RuntimeError(f"{words} exited with {result.returncode}: {result.stderr}")
        return result.stdout


def add_beside_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--beside", type=Path, metavar="CHECKOUT", help="the baseline, such as a release's checkout")


def checkouts(arguments: argparse.Namespace) -> list[Path]:
    """Return this checkout, and then the baseline if there is one."""
    return [ROOT, arguments.beside.resolve()] if arguments.beside else [ROOT]


def print_medians(rounds: Sequence[Sequence[Mapping[str, float]]]) -> None:
    """Print each figure's median. A round has the figures of this checkout, and then perhaps those of the baseline."""
    has_baseline = len(rounds[0]) > 1
    print(f"{'':50}{'this':>9}" + (f"{'baseline':>9}{'ratio':>9}" if has_baseline else ""))
    for name in rounds[0][0]:
        medians = [statistics.median(run[name] for run in runs) for runs in zip(*rounds, strict=True)]
        ratio = f"{medians[0] / medians[1]:9.2f}" if has_baseline and medians[1] else ""
        print(f"{name:50}" + "".join(f"{median:9.2f}" for median in medians) + ratio, flush=True)
