"""Checks that the console draws the same frames as another checkout: the same text and styles, at the same times.

    python -m tests.bench.console_frames --beside CHECKOUT [--seeds 1 2 3] [--inputs 400]

Each seed plays random keys, clicks and resizes on the virtual cluster: in the console on a cluster of five managers and
on a project with one, in a lesson, and in a replay. All time is virtual, so the machine's load does not matter. The
defaults take about 30 s of CPU time. Without `--beside`, this checkout is compared with itself.

Only `swarmtui/` is taken from the other checkout. A change to the nodes or to the console's trio tasks changes what a
seed does, so compare a refactoring with the commit that it is based on.
"""

import argparse
import itertools
import os
import pickle
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.bench.comparison import ROOT, add_beside_option
from tests.bench.frames.frame import Frame, row_text

INPUTS_SHOWN = 12
ROWS_SHOWN = 6


def record(checkout: Path, seed: int, inputs: int) -> dict[str, list[Frame]]:
    """Return each scene's frames, as this checkout's tests record them from that checkout's product."""
    with tempfile.TemporaryDirectory(prefix="frames-") as name:
        directory = Path(name)
        (directory / "swarmtui").symlink_to(checkout / "swarmtui")  # `-m` looks in the working directory first
        result = directory / "frames.pickle"
        environment = {**os.environ, "PYTHONPATH": str(ROOT), "PYTHONHASHSEED": "0"}
        environment.pop("PYTHONDONTWRITEBYTECODE", None)
        command = [sys.executable, "-m", "tests.bench.frames.scenes", str(seed), str(inputs), str(result)]
        if subprocess.run(command, cwd=directory, env=environment, check=False).returncode:
            raise SystemExit(f"seed {seed} failed in {checkout}")
        return pickle.loads(result.read_bytes())


def describe_difference(frames: list[Frame], baseline: list[Frame]) -> list[str]:
    """Describe the first frame that differs. Return no lines if all are the same."""
    for number, (ours, theirs) in enumerate(itertools.zip_longest(frames, baseline)):
        if ours == theirs:
            continue
        if ours is None or theirs is None:
            return [f"this checkout draws {len(frames)} frames, and the baseline {len(baseline)}"]
        inputs = [text for frame in frames[: number + 1] for text in frame.inputs]
        return [
            f"frame {number} differs, at {ours.time_s:.2f} s here and at {theirs.time_s:.2f} s in the baseline",
            f"the last inputs: {', '.join(inputs[-INPUTS_SHOWN:])}",
            *_describe_rows(ours, theirs),
            "the whole frame here:",
            *map(row_text, ours.rows),
        ]
    return []


def _describe_rows(ours: Frame, theirs: Frame) -> list[str]:
    pairs = enumerate(itertools.zip_longest(ours.rows, theirs.rows, fillvalue=()))
    differing = [(number, row, other) for number, (row, other) in pairs if row != other]
    lines = []
    for number, row, other in differing[:ROWS_SHOWN]:
        lines += [f"row {number:2} here     {row_text(row)}", f"row {number:2} baseline {row_text(other)}"]
        if row_text(row) == row_text(other):
            run, other_run = next(runs for runs in zip(row, other, strict=False) if runs[0] != runs[1])
            lines.append(f"only the styles differ: {run} here, {other_run} in the baseline")
    return lines


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_beside_option(parser)
    parser.add_argument("--seeds", type=int, nargs="+", default=[1], metavar="SEED", help="the seeds to play (1)")
    parser.add_argument("--inputs", type=int, default=100, help="how many inputs each scene gets (100)")
    arguments = parser.parse_args()
    baseline = (arguments.beside or ROOT).resolve()
    if not (baseline / "swarmtui").is_dir():
        parser.error(f"{baseline} is not a checkout of swarmtui")
    has_difference = False
    for seed in arguments.seeds:
        ours = record(ROOT, seed, arguments.inputs)
        theirs = record(baseline, seed, arguments.inputs)
        for scene, frames in ours.items():
            difference = describe_difference(frames, theirs[scene])
            print(f"seed {seed}, {scene}:", "\n".join(difference) or f"{len(frames)} frames are the same", flush=True)
            if difference:
                has_difference = True
                break  # the later scenes begin where this one has ended
    sys.exit(1 if has_difference else 0)


if __name__ == "__main__":
    main()
