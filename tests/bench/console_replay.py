"""Measures a replay's smoothness and its cost: `python -m tests.bench.console_replay [--beside CHECKOUT]`.

The real console runs on the demo in a 120x36 pty, and replays a write. A frame counts if it changes a cell while the
leader's AppendEntries move. Results are medians of five rounds.
"""

import argparse
import os
import re
import select
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

import psutil

from swarmtui.console.story_player import MOTION_S
from tests.bench.comparison import Project, add_beside_option, checkouts, print_medians
from tests.bench.console_cost import Terminal
from tests.bench.console_idle import usage

SIZE = (120, 36)
ROUNDS = 5
PATIENCE_S = 30
PAUSE_S = 1.5
REDRAW = b"\x0c"
PAGE_UP = b"\x1b[5~"
PAGE_DOWN = b"\x1b[6~"
# A terminal that reports synchronized output gets each frame between two marks.
SUPPORTS_SYNCHRONIZED_OUTPUT = b"\x1b[?2026;2$y"
FRAME_END = b"\x1b[?2026l"
ESCAPE_SEQUENCE = re.compile(rb"\x1b\[[\d;?]*[a-zA-Z]")


def output_during(terminal: Terminal, seconds: float) -> bytes:
    output = b""
    until = time.monotonic() + seconds
    while (left_s := until - time.monotonic()) > 0:
        if select.select([terminal.main], [], [], left_s)[0]:
            output += os.read(terminal.main, 65536)
    return output


def measure(terminal: Terminal) -> dict[str, float]:
    """Hold the replay at its first step, and measure the second."""
    os.write(terminal.main, PAGE_UP)
    terminal.drain(PAUSE_S)
    console = psutil.Process(terminal.process.pid)
    cpu_before_s, _ = usage(console)
    os.write(terminal.main, PAGE_DOWN)
    output = output_during(terminal, MOTION_S)
    cpu_after_s, _ = usage(console)
    os.write(terminal.main, REDRAW)
    terminal.until(b"AppendEntries", PATIENCE_S)
    frames = [frame for frame in output.split(FRAME_END) if ESCAPE_SEQUENCE.sub(b"", frame)]
    return {
        "frames a second": len(frames) / MOTION_S,
        "CPU (% of a core)": (cpu_after_s - cpu_before_s) / MOTION_S * 100,
    }


def measure_rounds(checkout: Path) -> list[dict[str, float]]:
    with tempfile.TemporaryDirectory(prefix="replay-") as name, ExitStack() as stack:
        project = Project(checkout, Path(name))
        stack.callback(project.run, "down")
        project.run("up", "-d")
        terminal = Terminal(checkout, ["-m", "swarmtui", "console"], project.directory, project.variables, SIZE)
        stack.callback(terminal.close)
        terminal.until(b"LEADER", PATIENCE_S)
        os.write(terminal.main, SUPPORTS_SYNCHRONIZED_OUTPUT)
        terminal.until(FRAME_END, PATIENCE_S)
        terminal.drain(PAUSE_S)
        os.write(terminal.main, b":service update --force web\r")
        terminal.until(b"web updated", PATIENCE_S)
        terminal.drain(PAUSE_S)
        os.write(terminal.main, b"I")
        return [measure(terminal) for _ in range(ROUNDS)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_beside_option(parser)
    rounds_by_checkout = [measure_rounds(checkout) for checkout in checkouts(parser.parse_args())]
    print_medians(list(zip(*rounds_by_checkout, strict=True)))


if __name__ == "__main__":
    main()
