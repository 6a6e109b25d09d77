"""Converts a signal's name to the number that a container engine reports."""

import signal as signals

_REAL_TIME_SIGNALS = {"RTMIN": 34, "RTMAX": 64}  # Linux's numbers, which engines use on every platform


def signal_number(name_or_number: str) -> str:
    """Convert a stop signal (SIGQUIT, quit, 3 or SIGRTMIN+3) to the number that appears in the engine's events."""
    name = name_or_number.upper().removeprefix("SIG")
    if name[:5] in _REAL_TIME_SIGNALS:
        return str(_REAL_TIME_SIGNALS[name[:5]] + int(name[5:] or 0))
    return str(signals.Signals.__members__.get(f"SIG{name}", name))
