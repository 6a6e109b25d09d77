"""The actions that a step consists of. Each prints as the shell commands that repeat it."""

import shlex
from dataclasses import dataclass
from signal import Signals

from tests.system.sequences.model import Codes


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
class Kill:
    """Kills a command once it has sent this many writes, and then lets some time pass."""

    writes: int
    pause_s: float = 0.0


@dataclass(frozen=True)
class Command:
    """A swarmtui command. It must exit with one of `codes`, and its output must contain `expected_output`."""

    directory: str
    words: tuple[str, ...]
    codes: Codes
    expected_output: str = ""
    signal: tuple[Signals, Await] | None = None
    kill: Kill | None = None

    def __str__(self) -> str:
        if self.kill:
            killed = (
                f'python "$checkout/tests/system/sequences/kill_after.py" {self.kill.writes} {shlex.join(self.words)}'
            )
            return f"(cd {self.directory} && exec {killed}); sleep {self.kill.pause_s:g}"
        line = f"(cd {self.directory} && exec swarmtui {shlex.join(self.words)})"
        if self.signal:
            number, event = self.signal
            line += f" & {event}; kill -{number.name.removeprefix('SIG')} $!; wait $!"
        return f"{line}  # exit code {' or '.join(map(str, sorted(self.codes)))}"


@dataclass(frozen=True)
class PowerCut:
    """Kills all processes of a project's cluster, and the command `words`, which starts `delay_s` earlier."""

    directory: str
    words: tuple[str, ...] = ()
    delay_s: float = 0.0

    def __str__(self) -> str:
        cut = f'python "$checkout/tests/system/sequences/power_cut.py" {self.directory}'
        if not self.words:
            return cut
        command = f"(cd {self.directory} && exec swarmtui {shlex.join(self.words)})"
        return f"{command} & {cut} {self.delay_s:g} $!"


Action = Shell | Await | Command | PowerCut


def write(path: str, text: str) -> Shell:
    if "\n" in text:
        return Shell(f"cat > {path} <<'END'\n{text}\nEND")
    return Shell(f"echo {shlex.quote(text)} > {path}")
