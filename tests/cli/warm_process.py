"""Helper processes for `test_warm`: `python -m tests.cli.warm_process ROLE [ARGUMENT...]`.

serve [SECONDS]  run a warm process, with fake `ps` and `kv put`, until stdin closes or it is idle for SECONDS
ask ARGUMENT...  hand a command to the warm process, and exit with its code, or NOT_RUN if it was not run
alone            print the result of `probe` in an ordinary process
"""

import json
import locale
import os
import resource
import signal
import sys
import time
from typing import Any

from swarmtui.cli import handover
from swarmtui.interpreter.streams import reopen_input, reopen_outputs

NOT_RUN = 99
DEFAULT_TIMEOUT_S = 60.0


def probe() -> dict[str, Any]:
    """Return the process attributes that a fork must take over from its caller."""
    mask = os.umask(0)
    os.umask(mask)
    streams = (sys.stdin, sys.stdout, sys.stderr)
    return {
        "directory": os.getcwd(),
        "umask": mask,
        "environment": {name: value for name, value in os.environ.items() if name != "_"},
        "files": [os.readlink(f"/proc/self/fd/{number}").partition(":")[0] for number in range(3)],
        "signals": [str(signal.getsignal(number)) for number in sorted(signal.valid_signals())],
        "blocked": sorted(signal.pthread_sigmask(signal.SIG_BLOCK, ())),
        "limits": [resource.getrlimit(limit) for limit in range(resource.RLIMIT_NOFILE + 1)],
        "priority": os.getpriority(os.PRIO_PROCESS, 0),
        "streams": [(stream.encoding, stream.errors, stream.line_buffering, stream.newlines) for stream in streams],
        "locale": locale.setlocale(locale.LC_CTYPE),
        "zone": time.strftime("%Z", time.localtime(0)),
    }


def run_fake_command(parsed: Any, when_done: Any = None) -> int:
    from swarmtui.cli.main import run_parsed

    if parsed.help is not None or parsed.name not in (("ps",), ("kv", "put")):
        return run_parsed(parsed, when_done)
    try:
        if parsed.name == ("kv", "put"):  # the key names a file that receives our pid
            with open(parsed.values["key"], "a") as file:
                print(os.getpid(), file=file)
            sys.stdout.buffer.write(sys.stdin.buffer.read())
        else:
            print(json.dumps(probe()))
        sys.stdout.flush()
    except KeyboardInterrupt:
        return 130
    return 7


def main(role: str, words: list[str]) -> int:
    if role == "serve":
        from pathlib import Path

        from swarmtui.cli import warm, warm_fork
        from swarmtui.util.local_sockets import installed_code_hash, listen_at, warm_socket_path

        warm_fork.run_parsed = run_fake_command
        listener = warm.socket.socket(fileno=listen_at(warm_socket_path("c", 1)))
        warm.Server(listener, 0, installed_code_hash(), Path(os.devnull)).serve(
            None, float(words[0]) if words else None
        )
        return 0
    if role == "alone":
        reopen_outputs()  # as `cli.main` does
        reopen_input()
        print(json.dumps(probe()))
        return 7
    handover.RESPONSE_TIMEOUT_S = float(os.environ.get("RESPONSE_TIMEOUT_S", DEFAULT_TIMEOUT_S))
    handover.START_TIMEOUT_S = DEFAULT_TIMEOUT_S
    code = handover.run_in_warm_process(words)
    if code is not None:
        os._exit(code)  # as `cli.start` does
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler, "the command would not be interrupted"
    assert signal.getsignal(signal.SIGTSTP) is signal.SIG_DFL
    return NOT_RUN


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
