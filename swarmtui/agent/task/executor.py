"""The interface that the process and container executors implement.

An `Executor` turns an assigned task into a `Workload`, which is started at most once. Errors during preparation are
`TaskRejected` (Swarm's REJECTED), and later ones `TaskFailed`. Both messages are shown to the user.
"""

import enum
import signal as signals
from collections.abc import Mapping
from typing import Protocol

import attrs

from swarmtui.agent.task.volume_claims import WritableVolume
from swarmtui.objects.records import Task
from swarmtui.objects.specs import HealthConfig, PortConfig
from swarmtui.objects.states import TaskCause

_SENT_FROM_OUTSIDE = (signals.SIGKILL, signals.SIGTERM)  # sent by other processes, so stderr won't say why
_CRASHES = (signals.SIGABRT, signals.SIGBUS, signals.SIGFPE, signals.SIGILL, signals.SIGSEGV)


class TaskRejected(Exception):
    """The task cannot run on this node. Nothing was started."""


class TaskFailed(Exception):
    """The prepared task could not be started or signalled."""


class StepFailed(TaskFailed):
    """A `pre_start` step has failed or was stopped. Unlike `detail`, the `summary` cannot contain a secret."""

    def __init__(self, summary: str, detail: str = "", *, has_outlasted_grace: bool = False) -> None:
        super().__init__(f"{summary}: {detail}" if detail else summary)
        self.summary = summary
        self.has_outlasted_grace = has_outlasted_grace


class TaskAction(enum.StrEnum):
    """What a user can do to a running task."""

    KILL = "kill"  # SIGKILL to all its processes
    STOP = "stop"  # the stop signal, and SIGKILL after the grace period
    PAUSE = "pause"  # SIGSTOP to all its processes
    RESUME = "resume"


@attrs.frozen
class Exit:
    """How a workload exited. `code` is 128 + n if signal n killed it, as in a shell.

    `reason` says why swarmtui decided to kill it, or which processes could not be killed. `lost` means that the
    launcher was killed. `cause` is the engine's explanation of the code, such as a memory limit. `exceeded_limit`
    is the limit for which the launcher killed it.
    """

    code: int
    last_line: str = ""
    lost: bool = False
    reason: str = ""
    cause: str = ""
    exceeded_limit: str = ""
    has_outlasted_grace: bool = False  # whether it was killed at the end of its `stop_grace_period`
    has_daemonized: bool = False  # whether the program went into the background, and was killed there

    @property
    def is_non_zero(self) -> bool:
        """Whether the task failed by its exit code alone, and not for a `reason` or because the launcher was `lost`."""
        return self.code != 0 and not (self.lost or self.reason)

    @property
    def detail(self) -> str:
        """The explanation of the exit code: an exceeded limit, the engine's cause, a signal or the last output."""
        return self.exceeded_limit or self.cause or self._explanation()

    @property
    def error(self) -> str:
        """The error message: Docker's wording, followed by the signal or the last line of stderr. "" on success."""
        if self.lost:
            return "task: the launcher of its node was killed, and the task with it"
        if self.reason:
            return f"task: {self.reason}"
        if self.code == 0:
            return ""
        if self.detail:
            return f"task: non-zero exit ({self.code}): {self.detail}"
        return f"task: non-zero exit ({self.code})"

    def _explanation(self) -> str:
        try:
            signal = signals.Signals(self.code - 128)
        except ValueError:
            return self.last_line
        killed = f"killed by {signal.name}"
        if signal in _SENT_FROM_OUTSIDE or not self.last_line:
            return killed
        if signal in _CRASHES:
            return f"{killed}; last output: {self.last_line}"
        return self.last_line  # A program may choose an exit code above 128 itself, as git does with 129.


class OnProgress(Protocol):
    """A callback that updates a task's status message, for example during an image pull.

    `trouble` names an outside problem, such as an unreachable engine. The next call without `trouble` clears it.
    `pull` is the progress of an image pull, which `text` then describes.
    `is_stopped` says that the trouble is that another program has stopped the task's container.
    `cause` and `detail` say what any other `text` is about.
    """

    def __call__(
        self,
        text: str,
        trouble: str = "",
        pull: str = "",
        *,
        is_stopped: bool = False,
        cause: TaskCause = TaskCause.NONE,
        detail: str = "",
    ) -> None: ...


def ignore_progress(
    text: str,
    trouble: str = "",
    pull: str = "",
    *,
    is_stopped: bool = False,
    cause: TaskCause = TaskCause.NONE,
    detail: str = "",
) -> None:
    """Discard a progress message."""


class Workload(Protocol):
    """A prepared task.

    `port` is the host port on which it listens, or 0. `ports` maps host ports to a container's ports. `check` is its
    health check, and `notes` are warnings for the user.
    """

    @property
    def port(self) -> int: ...

    @property
    def ports(self) -> tuple[PortConfig, ...]: ...

    @property
    def check(self) -> HealthConfig | None: ...

    @property
    def variables(self) -> Mapping[str, str]:
        """The variables that it gets from outside its spec."""
        ...

    @property
    def notes(self) -> tuple[str, ...]: ...

    @property
    def volumes(self) -> tuple[WritableVolume, ...]: ...

    @property
    def image_id(self) -> str:
        """The ID of the container's image, or "" for a process."""
        ...

    @property
    def engine_and_container_id(self) -> tuple[str, str]:
        """The engine's address and the container's ID, or two empty strings for a process."""
        ...

    async def start(self) -> int:
        """Start the task and return the PID of its main process, or 0 for a container. Raises TaskFailed."""
        ...

    def interrupt_steps(self, action: TaskAction) -> bool:
        """Stop or kill the `pre_start` steps, so that `start` raises StepFailed. Return whether any are under way."""
        ...

    async def wait_until_started(self) -> None:
        """Wait until the `post_start` hooks have succeeded. They run during `wait`, which returns if they fail."""
        ...

    async def probe(self) -> str:
        """Run the health check once. Return "" if it passes, or else the reason. Safe to cancel."""
        ...

    async def set_healthy(self, is_healthy: bool) -> str:
        """Add the task to its service's DNS names, or remove it from them. Return why that failed, or ""."""
        ...

    async def leave_service(self) -> None:
        """Take the task out of its service's names for good, and give its callers time to finish."""
        ...

    async def wait(self) -> Exit:
        """Wait until the task and all its processes have exited."""
        ...

    async def stop(self) -> None:
        """Send the stop signal, then SIGKILL after the grace period, and wait for the exit."""
        ...

    async def apply_action(self, action: TaskAction) -> None:
        """Signal the task. Raises TaskFailed if it is not running."""
        ...

    def release(self) -> None:
        """Release the task's ports, once it has exited or will not be started."""
        ...


class Executor(Protocol):
    async def prepare(self, task: Task, addresses: Mapping[str, str], on_progress: OnProgress) -> Workload:
        """Do the slow work before a start. `addresses` maps published services to "host:port". Raises TaskRejected."""
        ...

    async def remove(self, task_id: str) -> None:
        """Delete the files of a task that has exited."""
        ...
