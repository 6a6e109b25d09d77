"""Runs a docker or ssh process whose standard input and output lead to an engine, and reads its errors."""

import os
import re
import socket
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import IO

import psutil
import trio

from swarmtui.platforms.psutil_errors import UNREADABLE
from swarmtui.util.screen_text import one_line

ERROR_BYTES_MAX = 4096
EXIT_WAIT_S = 1.0
EXIT_POLL_S = 0.005
_LOG_LINE = re.compile(r'^time=".*', re.MULTILINE)
# The lines that ssh writes around the cause, above all when a jump host or a ProxyCommand has failed.
_NO_CAUSE = re.compile(
    r"\w+_exchange_identification: |Connection closed by UNKNOWN|stdio forwarding failed|Disconnected from "
    r"|Warning: Permanently added|.*: terminating, \d+ bad configuration|banner exchange: .* Broken pipe"
)
_REFUSED_KEY = re.compile(r"Permission denied \(.*publickey")
_UNUSABLE_KEY = re.compile(r'Load key ".*": (?!incorrect passphrase).*')


class StdioProcess:
    """A process that reads `stdin`, and exits at its end, as when swarmtui is killed. Creating it raises OSError."""

    def __init__(
        self, arguments: Sequence[str], environment: Mapping[str, str], stdin: socket.socket, *, may_prompt: bool
    ) -> None:
        self._stderr = tempfile.TemporaryFile()  # noqa: SIM115  # closed with the process
        our_end, child_end = socket.socketpair()
        try:
            self._process = subprocess.Popen(
                arguments,
                stdin=stdin.fileno(),
                stdout=child_end.fileno(),
                stderr=self._stderr,
                env=environment if may_prompt else without_prompts(environment),
                start_new_session=not may_prompt,
            )
        except OSError:
            our_end.close()
            self._stderr.close()
            raise
        finally:
            child_end.close()
        self.output = trio.SocketStream(trio.socket.from_stdlib_socket(our_end))

    @property
    def errors(self) -> str:
        return read_errors(self._stderr)

    async def wait_for_exit(self) -> int | None:
        """Return the exit code of a process whose output has ended, or None if it keeps running."""
        with trio.move_on_after(EXIT_WAIT_S):
            while self._process.poll() is None:  # noqa: ASYNC110
                await trio.sleep(EXIT_POLL_S)
        return self._process.returncode

    def close(self) -> None:
        """Kill the process. This never awaits, so a cancellation cannot leave the process running."""
        if self._process.poll() is None:
            with suppress(*UNREADABLE):
                for child in psutil.Process(self._process.pid).children():
                    child.terminate()  # lets ssh restore the terminal and stop its ProxyCommand
            self._process.kill()
            self._process.wait()
        self.output.socket.close()
        self._stderr.close()


def without_prompts(environment: Mapping[str, str]) -> dict[str, str]:
    return {**environment, "SSH_ASKPASS_REQUIRE": "never"}


def read_errors(stderr: IO[bytes]) -> str:
    """Return the end of the file that a process has as its standard error."""
    if stderr.closed:
        return ""
    start = max(0, os.fstat(stderr.fileno()).st_size - ERROR_BYTES_MAX)
    return os.pread(stderr.fileno(), ERROR_BYTES_MAX, start).decode(errors="replace")


def describe_errors(text: str) -> str:
    """Return the cause of a failure that the standard error of docker or ssh gives, or ""."""
    if "Host key verification failed" in text:
        return "its ssh host key is unknown or has changed; connect with ssh to check it"
    # Docker appends the error from ssh to a long message of its own.
    lines = _LOG_LINE.sub("", text).rpartition("stderr=")[2].strip().splitlines()
    if not lines:
        return ""
    causes = [line for line in lines if line.strip() and not _NO_CAUSE.match(line)]
    cause = one_line((causes or lines)[-1]).removeprefix("failed to open the raw stream connection: ")
    if not _REFUSED_KEY.search(cause):
        return cause
    key_errors = map(one_line, filter(_UNUSABLE_KEY.match, lines))
    hint = next(key_errors, "if your key has a passphrase, load it with: ssh-add")
    return f"{cause.removesuffix('.')}; {hint}"
