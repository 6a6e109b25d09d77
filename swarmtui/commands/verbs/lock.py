"""`lock NAME -- COMMAND…`: run a command while this cluster-wide lock is held."""

import warnings
from collections.abc import Iterator
from contextlib import contextmanager

from swarmtui.client.errors import PlainKeyWarning
from swarmtui.client.locks.holding import LOCK_NAME
from swarmtui.commands.framework.command import Arguments, Command, Parameter, Risk, flag, option, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import FailedWith, WrongUsage
from swarmtui.commands.framework.output import Note, Output
from swarmtui.commands.framework.signals import cleaning_up_on_signal
from swarmtui.objects.quantities import parse_duration_s

LOCK_VARIABLE = "SWARMTUI_LOCK"
TTL_MIN_S = 5.0  # the shortest lease: longer than the lock's grace period, with time left to renew it
KILL_AFTER_S = 1.5  # from SIGTERM to SIGKILL; must be less than the lock's grace period (`client.locks`)
MARGIN_S = 0.2  # the command is killed this long before the lease expires, even if this process hangs
TIMEOUT = option("--timeout", "Maximum time to wait for the lock", metavar="DURATION", reader=parse_duration_s)
TTL = option(
    "--ttl", "Time until a killed holder's lock expires; at least 5s", metavar="DURATION", reader=parse_duration_s
)
HOLDER = option("--holder", "The value of the key locks/NAME, such as an address (default: describes the process)")


def parse_lock_name(text: str) -> str:
    if not LOCK_NAME.fullmatch(text):
        raise ValueError(f"invalid lock name {text!r}: expected 1 to 128 letters, digits and . _ : -")
    return text


async def run_lock(context: Context, arguments: Arguments) -> None:
    timeout_s = arguments.get(TIMEOUT)
    if arguments.get_flag("no_wait"):
        if timeout_s is not None:
            raise WrongUsage("--no-wait and --timeout cannot be used together")
        timeout_s = 0.0
    name = arguments.get_text("name")
    if not arguments.get_texts("command"):
        raise WrongUsage(f"missing command; put it after --, for example: lock {name} -- ./deploy.sh")
    ttl_s = arguments.get(TTL)
    if ttl_s is not None and ttl_s < TTL_MIN_S:
        raise WrongUsage(
            f"--ttl must be at least {TTL_MIN_S:g}s, because the command is stopped 2s before the lock expires"
        )
    holder = arguments.get(HOLDER) or ""
    lock = context.cluster.kv.lock(name, timeout_s=timeout_s, ttl_s=ttl_s, holder=holder)
    with _showing_warnings(context.out):
        async with cleaning_up_on_signal(), lock as fence:
            environment = {
                **context.place.environment,
                LOCK_VARIABLE: name,
                "SWARMTUI_LOCK_VERSION": str(fence.version),
            }
            code = await context.machine.run_program(
                arguments.get_texts("command"), environment, KILL_AFTER_S, lambda: fence.left_s() - MARGIN_S
            )
    if code:
        raise FailedWith("", code)


@contextmanager
def _showing_warnings(out: Output) -> Iterator[None]:
    """Show the client's warnings as notes, without Python's file and line."""

    def show(message: Warning | str, *_: object, **__: object) -> None:
        out.show(Note(str(message)))

    with warnings.catch_warnings(action="always", category=PlainKeyWarning):
        warnings.showwarning = show
        yield


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("lock",),
        summary="Run a command while holding a cluster-wide lock",
        detail=(
            "Only one command holds the lock at a time, even across leader changes. Its exit code is passed on. "
            "It receives SWARMTUI_LOCK and SWARMTUI_LOCK_VERSION; the version increases with each holder, so it "
            "can serve as a fencing token. If the lock is lost (a partition, a long pause), the command and its "
            "children get SIGTERM, then SIGKILL, before anyone else can acquire it, and the exit code is 3. "
            "Processes left running when the command exits are killed, except daemons in their own session. The "
            "lock is released immediately on exit, or on SIGINT, SIGTERM or SIGHUP. If the holder is killed or "
            "unreachable, the lock expires --ttl after its last renewal: 6s by default, or long enough for two "
            "elections in the slower timing profiles (classroom: 18s, docker: 53s). Each new leader starts that "
            "time again."
        ),
        parameters=(
            flag("--wait", "Wait until the lock is free (the default)"),
            flag("--no-wait", "Fail immediately if the lock is held", name="no_wait"),
            TIMEOUT,
            TTL,
            HOLDER,
            positional("name", "Lock name: letters, digits and . _ : -", reader=parse_lock_name),
            Parameter(name="command", rest=True, metavar="COMMAND [ARG...]", help="What to run"),
        ),
        run=run_lock,
        risk=Risk.CHANGE,
        in_console=False,
        examples=("lock deploy -- ./deploy.sh", "lock --no-wait backup -- tar cf /backup/data.tar data"),
    ),
)
