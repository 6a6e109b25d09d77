"""Reads the address of a shared screen."""

import re

from tests.console.support.real_terminal import RealTerminal


def shared_url(terminal: RealTerminal) -> str:
    terminal.type("", "SHARED 0", "ctrl+o hide")
    return re.search(r"SHARED 0  (\S+)", terminal.read())[1]
