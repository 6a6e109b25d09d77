"""Runs a command on each of several targets and reports the failures at the end."""

from collections.abc import Awaitable, Callable, Sequence

from swarmtui.commands.framework.errors import Reworded, SomeFailed
from swarmtui.commands.framework.output import Failure, Output
from swarmtui.util.errors import ExpectedError


async def for_each(
    out: Output,
    targets: Sequence[str],
    act: Callable[[str], Awaitable[None]],
    *,
    afterwards: Callable[[], Awaitable[None]] | None = None,
) -> None:
    """Call `act` for each target, continuing after failures. If any failed, raise with the highest exit code.

    `afterwards` is called after the last target and before any failure is raised. A command can use it to wait for
    the targets that succeeded.
    """
    failures: list[ExpectedError] = []
    for target in dict.fromkeys(targets):
        try:
            await act(target)
        except ExpectedError as error:
            failures.append(error)
    if afterwards is not None:
        await afterwards()
    if failures and len(targets) == 1:
        raise Reworded(failures[0], str(failures[0]))
    for failure in failures:
        out.show(Failure.of(failure))
    if failures:
        raise SomeFailed.of(failures)
