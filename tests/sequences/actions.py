"""The actions that a step consists of. Each prints as the shell commands that repeat it."""

from __future__ import annotations

import shlex
from dataclasses import dataclass
from signal import Signals

from tests.sequences.model import Codes


@dataclass(frozen=True)
class Shell:
    """A command that changes files. It runs in the directory that holds all projects."""

    line: str

    def __str__(self) -> str:
        return self.line


@dataclass(frozen=True)
class Await:
    """Waits until the journal gets a line that starts with these words, counting from the start of the step."""

    words: str

    def __str__(self) -> str:
        return f"until tail -n 5 shared/journal | grep -q '^{self.words} '; do sleep 0.1; done"


@dataclass(frozen=True)
class Command:
    """A swarmtui command. It must exit with one of `codes`, and its output must contain `expected_output`."""

    directory: str
    words: tuple[str, ...]
    codes: Codes
    expected_output: str = ""
    signal: tuple[Signals, Await] | None = None

    def __str__(self) -> str:
        line = f"(cd {self.directory} && exec swarmtui {shlex.join(self.words)})"
        if self.signal:
            number, event = self.signal
            line += f" & {event}; kill -{number.name.removeprefix('SIG')} $!; wait $!"
        return f"{line}  # exit code {' or '.join(map(str, sorted(self.codes)))}"


Action = Shell | Await | Command


def write(path: str, text: str) -> Shell:
    if "\n" in text:
        return Shell(f"cat > {path} <<'END'\n{text}\nEND")
    return Shell(f"echo {shlex.quote(text)} > {path}")
