"""Prints a benchmark's figures beside those of a baseline."""

from __future__ import annotations

import statistics
from collections.abc import Mapping, Sequence


def print_medians(rounds: Sequence[Sequence[Mapping[str, float]]]) -> None:
    """Print each figure's median. A round has the figures of this checkout, and then perhaps those of the baseline."""
    has_baseline = len(rounds[0]) > 1
    print(f"{'':50}{'this':>9}" + (f"{'baseline':>9}{'ratio':>9}" if has_baseline else ""))
    for name in rounds[0][0]:
        medians = [statistics.median(run[name] for run in runs) for runs in zip(*rounds, strict=True)]
        ratio = f"{medians[0] / medians[1]:9.2f}" if has_baseline and medians[1] else ""
        print(f"{name:50}" + "".join(f"{median:9.2f}" for median in medians) + ratio, flush=True)
