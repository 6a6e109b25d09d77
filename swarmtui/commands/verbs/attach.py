"""`attach`: connects this terminal to a running task."""

import contextlib

from swarmtui.client.errors import ClientError
from swarmtui.commands.cluster.query.running_task import TARGET, locate_task
from swarmtui.commands.framework.command import Arguments, Command, Risk, flag, option
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import FailedWith, OutputLost
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.framework.signals import raising_on_signal
from swarmtui.objects.records import Task
from swarmtui.util.screen_text import one_line
lazy from swarmtui.commands.machine.container_commands import attach_container

DEFAULT_DETACH_KEYS = "ctrl-p,ctrl-q"
LAST_LINES = 10


def parse_keys(text: str) -> bytes:
    """Parse a key sequence in Docker's syntax, such as `ctrl-p,ctrl-q` or `a`. Raises ValueError."""
    keys = bytearray()
    for word in text.split(","):
        letter = word.removeprefix("ctrl-")
        if len(letter) != 1 or not letter.isascii():
            raise ValueError(f"invalid key {word!r}: expected a character or ctrl-LETTER; separate keys with commas")
        has_ctrl = word != letter
        keys.append(ord(letter.upper()) & 0x1F if has_ctrl else ord(letter))  # Ctrl keeps a letter's low five bits
    return bytes(keys)


def describe_keys(keys: bytes) -> str:
    """Format a key sequence for people, as in `Ctrl-P Ctrl-Q`."""
    return " ".join(f"Ctrl-{chr(key | 0x40)}" if key < ord(" ") else chr(key) for key in keys)


DETACH_KEYS = option(
    "--detach-keys",
    "Key sequence for detaching from the task",
    metavar="KEYS",
    default=DEFAULT_DETACH_KEYS,
    reader=parse_keys,
)


async def _show_last_lines(context: Context, task: Task, *, with_prompt: bool) -> None:
    """Show what the task printed last, so that the user sees what it is waiting for.

    `with_prompt` includes an unfinished line, such as `(Pdb) `.
    """
    with contextlib.suppress(ClientError):  # attaching is still of use without them
        async for printed in context.cluster.tasks.output(task.id, tail=LAST_LINES):
            if with_prompt or not printed.line.partial:
                context.out.show(Line(one_line(printed.line.text)))


async def run_attach(context: Context, arguments: Arguments) -> None:
    task, node, surroundings = await locate_task(context, arguments.value(TARGET), attach=True)
    spec = task.spec.container_spec
    accepts_input = (spec.tty or spec.open_stdin) if surroundings.container else surroundings.reads
    keys = None if arguments.get_flag("no_stdin") else arguments.get(DETACH_KEYS)
    if keys is not None and not accepts_input:
        name = task.service_name
        context.out.show(Note(f"{name} does not accept input; set `tty: true` on the service (in TOML `tty = true`)"))
    if context.place.is_terminal:
        detach_hint = describe_keys(keys) if keys is not None and accepts_input else "Ctrl-C"
        # For a process, its launcher sends the prompt again on attaching, so it would appear twice.
        await _show_last_lines(context, task, with_prompt=bool(surroundings.container))
        context.out.show(Note(f"attached to {task.name_on(node)}; {detach_hint} detaches and leaves it running"))
    try:
        async with raising_on_signal():  # so that the terminal is restored
            if surroundings.container:
                detach_keys = keys if accepts_input else None
                code = await attach_container(surroundings, is_terminal=spec.tty, detach_keys=detach_keys)
            else:
                code = await context.machine.attach(
                    surroundings.socket, is_terminal=surroundings.is_terminal, keys=keys
                )
    except BrokenPipeError:
        raise  # the reader closed the pipe, as `head` does, which is not a failure
    except OSError as error:
        raise OutputLost.of(error) from error
    if code:
        raise FailedWith("", code)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("attach",),
        summary="Attach this terminal to a running task",
        detail=(
            "Shows the task's output, on a terminal starting with its last lines. "
            "If the service sets `stdin_open` or `tty`, your input is sent to the task, "
            "so you can use breakpoint(). The detach keys leave the task running, as does Ctrl-C if the task has "
            "no terminal. If the task exits, its exit code is passed on. If the output is not read for a second, the "
            "task continues; what does not fit into 1 MiB is then skipped, and the command fails when it ends."
        ),
        parameters=(DETACH_KEYS, flag("--no-stdin", "Do not attach standard input"), TARGET),
        run=run_attach,
        risk=Risk.CHANGE,
        in_console=False,
        examples=("attach web", "attach --detach-keys ctrl-x web.1"),
        foreign={"--sig-proxy": "signals go to the task's terminal if it has one, otherwise only to this command"},
    ),
)
