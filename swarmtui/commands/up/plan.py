"""What `up` does. `plan_up` turns the facts into steps or a refusal. It does no I/O, so a refusal changes nothing.

    build and pull images -> `Prepare` -> start or upgrade the host -> `Apply` -> wait until the services are healthy

The host is the cluster's background process, which runs its nodes. Every step can be repeated, or run by two commands
at once: creation is atomic, the host holds a lock, and a service that the other command has created is reused.
"""

from __future__ import annotations

import enum

import attrs
from msgspec import Struct

from swarmtui.commands.framework.refusal import Reason, Refusal
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.selection.identity import Identity, Intent, identity_refusal
from swarmtui.engine.one_writer import DataUse, refusal_text
from swarmtui.version import __version__, rank


class State(enum.Enum):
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
        return self in (State.STOPPED, State.STOPPING, State.RUNNING)


class Source(enum.Enum):
    """Where the services come from."""

    NOTHING = enum.auto()  # the cluster starts with the services that it has
    COMPOSE_FILE = enum.auto()
    OTHER_FILE = enum.auto()  # a cluster.toml or a Procfile
    BUILT_IN = enum.auto()  # the default cluster, or one that --managers and --workers describe


@attrs.frozen(kw_only=True)
class DataFacts:
    """Which cluster's volumes the command would use, and who else uses them. `run` decides by these facts too."""

    name: str
    state: State
    identity: Identity | None = None  # None if the directory has no cluster whose name could differ
    uses: tuple[DataUse, ...] = ()  # other containers' mounts of the same volumes and directories
    missing: tuple[str, ...] = ()  # an error for each declared volume or network that cannot be used


class UpFacts(Struct, frozen=True, kw_only=True):
    data: DataFacts
    source: Source
    has_containers: bool = False
    needs_images: bool = False  # some are built, or have a pull policy
    host_version: str | None = None  # None if no host has answered
    permission_problem: str = ""  # why `.swarmtui/` cannot be written
    port_problem: str = ""  # another cluster holds the port of a service that others depend on


class Prepare(enum.Enum):
    """The steps before the host starts, which `create.py` carries out."""

    TAKE_BACK_VOLUMES = enum.auto()  # those of the directory's deleted cluster, whose containers it removes
    CREATE_CLUSTER = enum.auto()
    RECORD_PROJECT = enum.auto()  # writes the marker files that the host, the nodes and later commands read
    CLAIM_NAMES = enum.auto()  # creates the named volumes, and warns if a name that Compose would use is taken


class Apply(enum.Enum):
    """The steps once there is a leader, which `apply.py` carries out."""

    COMPARE_SETTINGS = enum.auto()  # reports where the file's nodes and settings differ from the cluster's
    STOP_REMOVED_SERVICES = enum.auto()  # services that have left the file must not come back with the cluster
    REMOVE_ORPHANS = enum.auto()  # deletes those services, for --remove-orphans
    START_IF_ALL_STOPPED = enum.auto()  # this and the next only choose services; WRITE_SERVICES starts them
    START_NAMED_SERVICES = enum.auto()
    WRITE_SERVICES = enum.auto()  # with --scale, and new tasks for --force-recreate, a newer image or another PATH
    REPORT_STOPPED_SERVICES = enum.auto()


class UpPlan(Struct, frozen=True):
    """The steps, in order."""

    provides_images: bool  # builds and pulls come first, so that a failed one creates nothing
    prepare: tuple[Prepare, ...]
    may_upgrade: bool  # the running host is restarted if it is older, unless the user declines
    apply: tuple[Apply, ...]


def plan_up(facts: UpFacts, options: UpOptions) -> UpPlan | Refusal:
    if refusal := data_refusal(facts.data) or _start_refusal(facts):
        return refusal
    return UpPlan(
        provides_images=facts.needs_images or (bool(options.pull) and facts.has_containers),
        prepare=(*creation_steps(facts.data.state), *([Prepare.CLAIM_NAMES] if facts.has_containers else [])),
        may_upgrade=facts.data.state is State.RUNNING and facts.host_version != __version__,
        apply=_apply_steps(facts, options),
    )


def data_refusal(facts: DataFacts) -> Refusal | None:
    """Refuse another project's cluster, data that is still in use, and a missing volume or network."""
    if facts.identity is not None and (refusal := identity_refusal(facts.identity, Intent.CHANGE)):
        return refusal
    if facts.state is State.ENDING:
        return Refusal(Reason.STOPPING, f"the deleted cluster {facts.name} has not stopped yet; try again later")
    if facts.state is State.BEING_DELETED:
        return Refusal(
            Reason.STOPPING, f"the cluster {facts.name} is stopping to be deleted; try again when it is down"
        )
    if text := refusal_text(facts.uses):
        return Refusal(Reason.IN_USE, text)
    return Refusal(Reason.MISSING, "\n".join(facts.missing)) if facts.missing else None


def _start_refusal(facts: UpFacts) -> Refusal | None:
    name, state = facts.data.name, facts.data.state
    if state is State.STOPPING:
        return Refusal(Reason.STOPPING, f"the cluster {name} is stopping; try again when it is down")
    if state is State.RUNNING:
        return version_refusal(name, facts.host_version)
    if facts.permission_problem:
        return Refusal(Reason.NOT_WRITABLE, facts.permission_problem)
    # A second checkout would connect to the first one's database, and migrate it.
    return Refusal(Reason.PORT_TAKEN, facts.port_problem) if facts.port_problem else None


def version_refusal(name: str, host_version: str | None) -> Refusal | None:
    """Refuse a host that is newer than this command, because they might read the Raft log differently."""
    if host_version is None or rank(host_version) <= rank(__version__):
        return None
    problem = f"{name} runs swarmtui {host_version}, and this is {__version__}"
    return Refusal(Reason.NEWER_CLUSTER, f"{problem}: use the newer one; nothing was changed")


def creation_steps(state: State) -> tuple[Prepare, ...]:
    """Return the steps after which the directory has a cluster of its own, which knows the project."""
    steps = {
        Prepare.TAKE_BACK_VOLUMES: state is State.DELETED,
        Prepare.CREATE_CLUSTER: not state.has_cluster,
        Prepare.RECORD_PROJECT: True,
    }
    return tuple(step for step, is_needed in steps.items() if is_needed)


def _apply_steps(facts: UpFacts, options: UpOptions) -> tuple[Apply, ...]:
    if facts.source is Source.NOTHING:
        return ()
    was_running, is_compose = facts.data.state is State.RUNNING, facts.source is Source.COMPOSE_FILE
    starts_named = bool(options.names) and not options.for_run  # `run` leaves a stopped dependency stopped
    steps = {
        Apply.COMPARE_SETTINGS: True,
        Apply.STOP_REMOVED_SERVICES: not was_running,
        Apply.REMOVE_ORPHANS: options.remove_orphans and facts.source is not Source.BUILT_IN,
        Apply.START_IF_ALL_STOPPED: was_running and is_compose and not options.names,  # as after `docker compose stop`
        Apply.START_NAMED_SERVICES: starts_named,
        Apply.WRITE_SERVICES: True,
        Apply.REPORT_STOPPED_SERVICES: not starts_named,
    }
    return tuple(step for step, is_needed in steps.items() if is_needed)
