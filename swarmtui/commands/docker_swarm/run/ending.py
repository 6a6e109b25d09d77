"""Says what an ended task proves about its command."""

from swarmtui.commands.framework.errors import FailedWith
from swarmtui.objects.records import TaskStatus
from swarmtui.objects.states import TaskCause, TaskState

CANNOT_EXECUTE_CODES = (126, 127)  # as in a shell
BUFFER_OPTION = "max-buffer-size"


class NeedsBufferedLog(FailedWith):
    """The node has refused to create the container, because it adds a buffer size to the options of a blocking log."""


def raise_if_not_started(status: TaskStatus, node: str) -> None:
    if status.state is not TaskState.REJECTED and status.cause != TaskCause.NOT_STARTED:
        return
    exit_code = status.exit_code or 1
    needs_buffer = not status.container_id and BUFFER_OPTION in status.error
    error_class = NeedsBufferedLog if needs_buffer else FailedWith
    raise error_class(
        f"the command could not start on {node}: {status.error}\nnothing has run, so correct that and try again",
        exit_code if exit_code in CANNOT_EXECUTE_CODES else 1,
    )
