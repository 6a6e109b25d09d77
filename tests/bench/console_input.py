"""Measures the CPU time that the console spends on input: `python -m tests.bench.console_input [--beside CHECKOUT]`.

The real console runs in a 160x48 pty, and shows 1,500 lines of output. A burst is written at once, as after a flick of
a trackpad or over a stalled ssh link, and ends when the key behind it is shown. The checkouts take turns, and the
results are medians of three rounds.
"""

import argparse
import os
import select
import time
from pathlib import Path

import psutil

from tests.bench.comparison import add_beside_option, checkouts, print_medians
from tests.bench.console_cost import Terminal
from tests.bench.console_idle import ROUNDS, running_project, usage

PROCFILE = "web: seq -f 'line %g of the output' 1500; echo zzzzzz | tr z Z; exec sleep 300\n"
LAST_LINE = b"ZZZZZZ"
WHEEL_UP = "\x1b[<64;90;20M"
UP = "\x1b[A"
ESCAPE = "\x1b[27u"
MARK = "Ω"  # appears nowhere else on the screen
WHEEL_EVENTS = 300
TYPED_TEXT = "kv put greeting ".ljust(100, "x")
SINGLE_KEYS = 20
KEY_PAUSE_S = 0.25
HELD_KEYS = 150
KEY_REPEAT_S = 1 / 30
SETTLE_S = 1.5  # longer than the console repaints every tick after a key
LIMIT_S = 120


def cpu_ms(terminal: Terminal) -> float:
    cpu_s, _ = usage(psutil.Process(terminal.process.pid))
    return cpu_s * 1000


def send(terminal: Terminal, keys: str) -> None:
    """Write the keys in pieces, because the console may have to write before it reads more."""
    pending = keys.encode()
    while pending:
        readable, writable, _ = select.select([terminal.main], [terminal.main], [])
        if writable:
            pending = pending[os.write(terminal.main, pending[:512]) :]
        elif readable:
            os.read(terminal.main, 65536)


def close_input_line(terminal: Terminal) -> None:
    send(terminal, ESCAPE)
    terminal.drain(SETTLE_S)


def burst_cpu_ms(terminal: Terminal, keys: str) -> float:
    """Send keys that leave the input line open, and return the CPU time until one more key is shown there."""
    before_ms = cpu_ms(terminal)
    send(terminal, keys + MARK)
    terminal.until(MARK.encode(), LIMIT_S)
    used_ms = cpu_ms(terminal) - before_ms
    close_input_line(terminal)
    return used_ms


def single_key_cpu_ms(terminal: Terminal, key: str) -> float:
    before_ms = cpu_ms(terminal)
    for _ in range(SINGLE_KEYS):
        send(terminal, key)
        terminal.drain(KEY_PAUSE_S)
    return (cpu_ms(terminal) - before_ms) / SINGLE_KEYS


def held_key_lag_ms(terminal: Terminal) -> float:
    """Hold a key for five seconds, and return how much later the next one is shown."""
    for _ in range(HELD_KEYS):
        send(terminal, UP)
        terminal.drain(KEY_REPEAT_S)
    released = time.monotonic()
    send(terminal, f":{MARK}")
    terminal.until(MARK.encode(), LIMIT_S)
    return (time.monotonic() - released) * 1000


def measure(checkout: Path) -> dict[str, float]:
    with running_project(checkout, PROCFILE) as project:
        terminal = project.terminal
        terminal.until(LAST_LINE, LIMIT_S)
        send(terminal, "4f")
        terminal.drain(SETTLE_S)
        burst_cpu_ms(terminal, ":k")  # loads what completion needs
        figures = {
            "300 wheel events (ms of CPU)": burst_cpu_ms(terminal, WHEEL_UP * WHEEL_EVENTS + ":"),
            "100 typed characters (ms of CPU)": burst_cpu_ms(terminal, f":{TYPED_TEXT}"),
            "a single arrow key (ms of CPU)": single_key_cpu_ms(terminal, UP),
        }
        send(terminal, ":kv put ")
        terminal.drain(SETTLE_S)
        figures["a single typed character (ms of CPU)"] = single_key_cpu_ms(terminal, "x")
        close_input_line(terminal)
        figures["lag after a key was held for 5 s (ms)"] = held_key_lag_ms(terminal)
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_beside_option(parser)
    arguments = parser.parse_args()
    print_medians([[measure(checkout) for checkout in checkouts(arguments)] for _ in range(ROUNDS)])


if __name__ == "__main__":
    main()
