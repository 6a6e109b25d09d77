"""What `up` does until there is a leader. `plan_up` turns the facts into steps or a refusal, without I/O.

    build and pull images -> `Prepare` -> start or upgrade the host -> `commands.apply.plan` -> wait for health

The host is the cluster's background process, which runs its nodes. Every step can be repeated, or run by two commands
at once: creation is atomic, the host holds a lock, and a service that the other command has created is reused.
"""

import enum

import attrs
from msgspec import Struct

from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.refusal import CommandRefusal, RefusalReason
from swarmtui.commands.local.ports.problems import PortProblem
from swarmtui.commands.workspace.selection.identity import Intent, ProjectIdentity, identity_refusal
from swarmtui.engine.one_writer import DataUse, refusal_text
from swarmtui.version import NEWER, SAME, __version__, compare_versions


class DirectoryState(enum.Enum):
    """What the project's directory holds."""

    NO_CLUSTER = enum.auto()
    COPY = enum.auto()  # a copy of another directory's cluster, which becomes a separate one
    DELETED = enum.auto()  # its cluster was deleted and has ended, but left volumes
    ENDING = enum.auto()  # its cluster was deleted, but the host or a `run` of it is still there
    BEING_DELETED = enum.auto()  # by `down --volumes`
    STOPPED = enum.auto()
    STOPPING = enum.auto()
    RUNNING = enum.auto()

    @property
    def has_cluster(self) -> bool:
        return self in (DirectoryState.STOPPED, DirectoryState.STOPPING, DirectoryState.RUNNING)


@attrs.frozen(kw_only=True)
class DataFacts:
    """Which cluster's volumes the command would use, and who else uses them. `run` decides by these facts too."""

    name: str
    state: DirectoryState
    identity: ProjectIdentity | None = None  # None if the directory has no cluster whose name could differ
    uses: tuple[DataUse, ...] = ()  # other containers' mounts of the same volumes and directories
    missing: tuple[str, ...] = ()  # an error for each declared volume or network that cannot be used


class UpFacts(Struct, frozen=True, kw_only=True):
    """What `plan_up` decides by. `facts.read_up_facts` gathers it."""

    data: DataFacts
    has_file: bool = True  # otherwise the cluster starts with the services that it has
    has_containers: bool = False
    needs_images: bool = False  # some are built, or have a pull policy
    host_version: str | None = None  # None if no host has answered
    permission_problem: str = ""  # why `.swarmtui/` cannot be written
    port_problem: PortProblem | None = None


class Prepare(enum.Enum):
    """The steps before the host starts, which `create.py` carries out."""

    TAKE_BACK_VOLUMES = enum.auto()  # those of the directory's deleted cluster, whose containers it removes
    CREATE_CLUSTER = enum.auto()
    RECORD_PROJECT = enum.auto()  # writes the marker files that the host, the nodes and later commands read
    CLAIM_NAMES = enum.auto()  # creates the named volumes, and warns if a name that Compose would use is taken


class UpPlan(Struct, frozen=True):
    """The steps, in order."""

    provides_images: bool  # builds and pulls come first, so that a failed one creates nothing
    prepare: tuple[Prepare, ...]
    may_upgrade: bool  # the running host is restarted if it is older, unless the user declines
    once_accepted: tuple[Prepare, ...]  # these wait until the plan for the services can no longer refuse


def plan_up(facts: UpFacts, options: UpOptions) -> UpPlan | CommandRefusal:
    if refusal := data_refusal(facts.data) or _start_refusal(facts):
        return refusal
    steps = creation_steps(facts.data.state)
    if facts.has_containers:
        steps += (Prepare.CLAIM_NAMES,)
    is_running = facts.data.state is DirectoryState.RUNNING
    may_upgrade = is_running and compare_versions(facts.host_version or "", __version__) != SAME
    # If the cluster keeps running, the steps wait until the file is accepted, so that a refusal changes nothing. A host
    # that starts or is upgraded reads the marker files at once, so then they must be written first.
    defers_steps = facts.has_file and is_running and not may_upgrade
    return UpPlan(
        provides_images=facts.needs_images or (bool(options.pull) and facts.has_containers),
        prepare=() if defers_steps else steps,
        may_upgrade=may_upgrade,
        once_accepted=steps if defers_steps else (),
    )


def data_refusal(facts: DataFacts) -> CommandRefusal | None:
    """Refuse another project's cluster, data that is still in use, and a missing volume or network."""
    if facts.identity is not None:
        refusal = identity_refusal(facts.identity, Intent.CHANGE)
        if refusal:
            return refusal
    if facts.state is DirectoryState.ENDING:
        return CommandRefusal(
            RefusalReason.STOPPING, f"the deleted cluster {facts.name} has not stopped yet; try again later"
        )
    if facts.state is DirectoryState.BEING_DELETED:
        return CommandRefusal(
            RefusalReason.STOPPING, f"the cluster {facts.name} is stopping to be deleted; try again when it is down"
        )
    if text := refusal_text(facts.uses):
        return CommandRefusal(RefusalReason.IN_USE, text)
    return CommandRefusal(RefusalReason.MISSING, "\n".join(facts.missing)) if facts.missing else None


def _start_refusal(facts: UpFacts) -> CommandRefusal | None:
    name = facts.data.name
    state = facts.data.state
    if state is DirectoryState.STOPPING:
        return CommandRefusal(RefusalReason.STOPPING, f"the cluster {name} is stopping; try again when it is down")
    if state is DirectoryState.RUNNING:
        if refusal := version_refusal(name, facts.host_version):
            return refusal
    elif facts.permission_problem:
        return CommandRefusal(RefusalReason.NOT_WRITABLE, facts.permission_problem)
    # If another cluster holds a dependency's port, this project's services would connect to that cluster. A second
    # checkout would then migrate the first one's database.
    return CommandRefusal(RefusalReason.PORT_TAKEN, str(facts.port_problem)) if facts.port_problem else None


def version_refusal(name: str, host_version: str | None) -> CommandRefusal | None:
    """Refuse a host that is newer than this command, because they might read the Raft log differently."""
    if host_version is None or compare_versions(host_version, __version__) != NEWER:
        return None
    problem = f"{name} runs swarmtui {host_version}, and this is {__version__}"
    return CommandRefusal(RefusalReason.NEWER_CLUSTER, f"{problem}: use the newer one; nothing was changed")


def creation_steps(state: DirectoryState) -> tuple[Prepare, ...]:
    """Return the steps after which the directory has a cluster of its own, which knows the project."""
    steps = {
        Prepare.TAKE_BACK_VOLUMES: state is DirectoryState.DELETED,
        Prepare.CREATE_CLUSTER: not state.has_cluster,
        Prepare.RECORD_PROJECT: True,
    }
    return tuple(step for step, is_needed in steps.items() if is_needed)
