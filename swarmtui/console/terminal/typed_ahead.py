"""Takes the keys that were pressed while no application was reading the terminal."""

import os
import sys
import termios
import tty

READ_BYTES_MAX = 4096  # the size of a terminal's input queue


def take_typed_keys() -> bytes:
    """Remove and return the waiting input, including a line that has not been entered."""
    try:
        descriptor = sys.stdin.fileno()
        usual = termios.tcgetattr(descriptor)
    except termios.error, OSError, ValueError:  # there is no terminal
        return b""
    without_waiting = termios.tcgetattr(descriptor)
    without_waiting[tty.LFLAG] &= ~termios.ICANON
    without_waiting[tty.CC][termios.VMIN] = 0
    without_waiting[tty.CC][termios.VTIME] = 0
    termios.tcsetattr(descriptor, termios.TCSANOW, without_waiting)
    try:
        return os.read(descriptor, READ_BYTES_MAX)
    finally:
        termios.tcsetattr(descriptor, termios.TCSANOW, usual)
