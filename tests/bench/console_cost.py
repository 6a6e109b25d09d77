"""Measures the console's time to the first frame, its CPU use while recording, and its response to a key.

    python -m tests.bench.console_cost [events a second] [seconds] [--beside CHECKOUT]

The real application runs in a 160x48 pty on a scripted cluster in the same process, so the cost of generating the
events is included. `--beside` alternates with another checkout of swarmtui. Results are medians of three rounds.
"""

import argparse
import fcntl
import gc
import json
import os
import pty
import resource
import select
import statistics
import struct
import subprocess
import sys
import tempfile
import termios
import time
from collections.abc import Mapping
from pathlib import Path

import psutil

from tests.bench.comparison import ROOT, add_beside_option, checkouts, print_medians

COLUMNS, ROWS = 160, 48
HELP_TEXT = b"Keys and symbols"
KEYS_PRESSED = 10
ROUNDS = 3


def child(rate: float, seconds: float, report: Path) -> None:
    """Run the console with a scripted cluster that generates `rate` events per second."""
    import asyncio

    gc.disable()  # as `open_console` does

    from swarmtui.console.app import ConsoleApp
    from swarmtui.console.start import finish_startup_gc
    from swarmtui.console.terminal.hangup import send_sighup_on_terminal_loss
    from tests.console.support.fake_cluster import ScriptedCluster

    class BusyCluster(ScriptedCluster):
        def start(self, sink) -> None:
            super().start(sink)
            self.open()
            app.state.recorder.start(report.with_name("cost.rec"), time.time())
            self.feeder = asyncio.get_running_loop().create_task(self.feed())

        async def feed(self) -> None:
            began, used = time.monotonic(), time.process_time()
            made = 0
            while time.monotonic() - began < seconds:
                self.now = time.time()
                due = int((time.monotonic() - began) * rate)
                while made < due:
                    made += 1
                    if made % 5 == 0:
                        self.step(0.0, writes=1)
                        made += len(self.nodes) - 1
                    else:
                        self.event("n1", "task", f"task web.{made % 5} running on n2 pid {made}", term=7, index=made)
                await asyncio.sleep(0.01)
            self.cost = (time.process_time() - used) / (time.monotonic() - began)
            self.made = made

    cluster = BusyCluster()
    send_sighup_on_terminal_loss()  # exit together with the parent
    app = ConsoleApp(cluster.manifest, cluster, now=time.time, on_first_frame=finish_startup_gc)
    app.run()
    used_kb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    report.write_text(json.dumps({"cpu": cluster.cost, "events": cluster.made, "rss_kb": used_kb}))


class Terminal:
    """A pty that runs Python with these arguments and the checkout's code."""

    def __init__(
        self,
        checkout: Path,
        arguments: list[str],
        directory: Path,
        variables: Mapping[str, str],
        size: tuple[int, int] = (COLUMNS, ROWS),
    ) -> None:
        columns, rows = size
        self.began = time.monotonic()
        main, side = pty.openpty()
        fcntl.ioctl(side, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))
        environment = {
            **os.environ,
            **variables,
            "TERM": "xterm-256color",
            "COLORTERM": "truecolor",
            "LANG": "C.UTF-8",
            "PYTHONPATH": str(checkout),
        }
        environment.pop("PYTHONDONTWRITEBYTECODE", None)  # or the first frame includes compiling
        self.process = subprocess.Popen(
            [sys.executable, *arguments],
            stdin=side,
            stdout=side,
            stderr=side,
            env=environment,
            cwd=directory,
        )
        os.close(side)
        self.main = main

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self.main)

    def until(self, text: bytes, limit_s: float) -> float:
        """Wait for `text` in the output, and return the seconds it took."""
        began, seen = time.monotonic(), b""
        while time.monotonic() - began < limit_s:
            if select.select([self.main], [], [], 0.05)[0]:
                piece = os.read(self.main, 65536)
                seen = seen[-2000:] + piece
                if text in seen:
                    return time.monotonic() - began
        raise SystemExit(f"{text!r} did not come within {limit_s} s")

    def drain(self, seconds: float) -> None:
        until = time.monotonic() + seconds
        while (left := until - time.monotonic()) > 0:
            if select.select([self.main], [], [], left)[0]:
                try:
                    os.read(self.main, 65536)
                except OSError:  # Linux reports a closed pty as EIO
                    return


def measure(checkout: Path, rate: float, seconds: float) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as folder:
        report = Path(folder) / "report.json"
        script = checkout / Path(__file__).relative_to(ROOT)
        terminal = Terminal(checkout, [str(script), "--child", str(rate), str(seconds), str(report)], checkout, {})
        terminal.until(b"HEALTHY", 30)
        first_frame = time.monotonic() - terminal.began
        answers = []
        for _ in range(KEYS_PRESSED):
            terminal.drain(seconds / KEYS_PRESSED / 2)
            os.write(terminal.main, b"?")
            answers.append(terminal.until(HELP_TEXT, 10))
            os.write(terminal.main, b"\r")
        terminal.drain(0.5)
        process, since = psutil.Process(terminal.process.pid), time.monotonic()
        used = sum(process.cpu_times()[:2])
        terminal.drain(max(0.0, terminal.began + first_frame + seconds - 0.5 - since))
        watched_s = time.monotonic() - since
        watching = (sum(process.cpu_times()[:2]) - used) / watched_s if watched_s > 1 else float("nan")
        terminal.drain(max(0.0, first_frame + seconds + 1.0 - (time.monotonic() - terminal.began)))
        os.write(terminal.main, b"q")
        terminal.drain(1.0)
        assert terminal.process.wait(10) == 0
        found = json.loads(report.read_text())
    return {
        "first frame with data, from starting Python (ms)": first_frame * 1000,
        "CPU, with the help opened ten times (% of a core)": found["cpu"] * 100,
        "CPU, with no key pressed (% of a core)": watching * 100,
        "response to a key, median (ms)": statistics.median(answers) * 1000,
        "response to a key, worst (ms)": max(answers) * 1000,
        "peak memory (MiB)": found["rss_kb"] / 1024,
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rate", type=float, nargs="?", default=1000.0, help="events a second (1000)")
    parser.add_argument("seconds", type=float, nargs="?", default=10.0, help="for how long (10)")
    add_beside_option(parser)
    arguments = parser.parse_args()
    rounds = [[measure(one, arguments.rate, arguments.seconds) for one in checkouts(arguments)] for _ in range(ROUNDS)]
    print_medians(rounds)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--child"]:
        child(float(sys.argv[2]), float(sys.argv[3]), Path(sys.argv[4]))
    else:
        main()
