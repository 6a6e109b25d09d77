"""What a plan consists of: a decision for each service, and the steps that carry them out."""

import enum
from collections.abc import Mapping, Sequence

from msgspec import Struct

from swarmtui.commands.local.apply.inputs import NewValue, OldTask
from swarmtui.commands.local.apply.reassigned_ports import ReassignedPort
from swarmtui.objects.records import Service, Task
from swarmtui.objects.renewal import NO_RENEWAL, Renewal
from swarmtui.objects.specs import ServiceSpec


class Action(enum.Enum):
    """What happens to a service. The value is the word that reports it to the user."""

    CREATE = "created"
    UPDATE = "updated"
    RUN_AGAIN = "started"
    RECREATE = "recreated"
    RESTART = "restarted"
    LEAVE = "left"
    REJECT = "rejected"


class RunAgain(Struct, frozen=True, kw_only=True):
    """Which tasks a service gets again, whether or not its spec changes. The default is none."""

    tasks_to_revive: Sequence[Task] | None = None  # all its tasks, if those that have ended run again
    retries_update: bool = False  # whether a paused update is tried again, beginning with the slots that failed
    replaces_running: bool = False  # whether the tasks that run are replaced
    image_id: str = ""  # a newer image for them
    renewal: Renewal = NO_RENEWAL  # whether they get new containers and anonymous volumes


class ServiceDecision(Struct, frozen=True, kw_only=True):
    """`file` is the service as the file has it, and `spec` is that with the manual changes that stay."""

    action: Action
    reason: str
    file: ServiceSpec
    spec: ServiceSpec
    stored: Service | None = None
    run_again: RunAgain = RunAgain()
    overridden: tuple[str, ...] = ()  # the keys of the manual changes that end
    skipped: tuple[str, ...] = ()  # the dependencies that it does not wait for
    follows_compose: bool = False
    is_held_back: bool = False  # it is rejected because a dependency's port is taken

    @property
    def name(self) -> str:
        return self.file.name


class LeaveOut(Struct, frozen=True):
    """Stop the service until an `up` selects it."""

    service: Service
    waits: bool = False  # whether the next step waits until its tasks have stopped


class StopForRestart(Struct, frozen=True):
    """Stop these services together, and wait for them. The next plan starts them again."""

    services: Sequence[Service]
    reasons: Mapping[str, str]  # why each one restarts, by name


class EndTask(Struct, frozen=True):
    """End a task whose container another program has stopped. Its node would first wait for that to start it again."""

    task: Task


class RemoveOrphans(Struct, frozen=True):
    services: Sequence[Service]
    waits: bool  # whether each service must have stopped before its dependencies are removed


class WriteServices(Struct, frozen=True):
    """One transaction. If the store rejects it, and it `is_optional`, later steps write the services separately."""

    decisions: Sequence[ServiceDecision]
    is_optional: bool = False


class MarkerFile(enum.Enum):
    """The files that are written in `.swarmtui/`."""

    PROJECT = enum.auto()  # the command's markers, such as its files, its shell and the variables of its secrets
    SERVICES = enum.auto()  # the directories of the volumes, and which file each secret or config came from


Step = (
    MarkerFile
    | LeaveOut
    | StopForRestart
    | EndTask
    | RemoveOrphans
    | OldTask
    | NewValue
    | ReassignedPort
    | WriteServices
)
"""An `OldTask` is waited for, a `NewValue` is stored, and a `ReassignedPort` takes the port from its stopped owner."""


class ApplyPlan(Struct, frozen=True, kw_only=True):
    """If there is a `preparation`, the `steps` are planned again after it, because it changes the records."""

    decisions: Sequence[ServiceDecision]
    preparation: Sequence[Step]
    steps: Sequence[Step]
    releases_holds: bool  # whether the held services are released, which is the very last write
