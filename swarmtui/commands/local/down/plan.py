"""What `down` does. `plan_down` turns the facts into steps or a refusal. It does no I/O.

With --volumes, `why_kept` decides for each volume. In a Compose project, a volume is deleted only if this cluster
created it in the command's engine and the command's files and profiles use it, which is never more than Compose
deletes. For a `cluster.toml` or a Procfile, every volume that the cluster created is deleted, unless a file has
protected it. With a second file, the cluster stays, and only the volumes of that file alone are deleted.
"""

import enum
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path

import attrs
from msgspec import Struct

from swarmtui.commands.framework.refusal import CommandRefusal, RefusalReason
from swarmtui.commands.framework.typed_command import TypedCommand
from swarmtui.commands.workspace.selection.identity import Intent, ProjectIdentity, identity_refusal
from swarmtui.engine.labels import Owner
from swarmtui.objects.specs import ContainerSpec


class DownTarget(enum.Enum):
    CLUSTER = enum.auto()  # the directory's own cluster, running or stopped
    COPY = enum.auto()  # a copied `.swarmtui/`; its processes, and the volumes in the engine, are the original's
    DELETED = enum.auto()  # what the directory's cluster left after `git clean`, or after an earlier `down -v`
    ENDING = enum.auto()  # the same, but its host or a `run` of it is still there
    ABANDONED = enum.auto()  # what a cluster left whose project directory is gone


class Volume(Struct, frozen=True, kw_only=True):
    """A volume that exists, in an engine or as a directory in `.swarmtui/volumes/`."""

    name: str  # "" stands for all that an unreachable engine may have
    engine: str = ""  # its address; "" for a directory
    is_elsewhere: bool = False  # in another engine than the one that the command's shell selects
    owner: Owner = Owner.THIS_CLUSTER
    key: str = ""  # its name in the project's files; "" if it is anonymous
    service: str = ""  # whose anonymous volume it is
    slot_key: str = ""  # which slot and path it belongs to, as `slot_volume_key` returns it
    is_recorded_as_protected: bool = False  # an earlier file made it `external` or gave it a `name`
    is_of_moved_cluster: bool = False  # it was taken over from a `.swarmtui/` that still exists elsewhere
    outside_container: str = ""  # a container outside this cluster that mounts it

    @property
    def can_be_found(self) -> bool:
        """Whether a new cluster could find it. An anonymous volume of Compose's is found only through its container."""
        return self.owner is not Owner.COMPOSE or not self.slot_key or bool(self.outside_container)


@attrs.frozen(kw_only=True)
class Rules:
    """What the command's files and profiles say about volumes. The defaults delete no volume.

    A volume's key is its name in the project's files, as opposed to its name in the container engine.
    """

    is_full_reset: bool = False  # not a Compose project, so unused volumes are deleted too
    protected: frozenset[str] | None = frozenset()  # keys and names with `external` or a `name`; None if unreadable
    services: frozenset[str] = frozenset()  # the active ones
    container_volumes: frozenset[str] = frozenset()  # the keys of the volumes that their containers use
    process_volumes: frozenset[str] = frozenset()  # the keys of the volumes that their processes use
    mounted_by_name: frozenset[str] = frozenset()  # the protected volumes that they use, to list them as kept
    containers: tuple[Mapping[str, ContainerSpec], ...] = ()  # the active services' specs, for each list of files
    unmounted: frozenset[str] = frozenset()  # the slot keys of their anonymous volumes that they do not mount

    def uses(self, volume: Volume) -> bool:
        """Whether an active service mounts the volume, either by its key or as an anonymous volume."""
        keys = self.container_volumes if volume.engine else self.process_volumes
        return volume.key in keys or (volume.service in self.services and volume.slot_key not in self.unmounted)

    def without(self, other: Rules) -> Rules:
        """Return rules that keep whatever the other services use or protect."""
        return attrs.evolve(
            self,
            is_full_reset=False,
            protected=None if self.protected is None else self.protected | other.mounted_by_name,
            services=self.services - other.services,
            container_volumes=self.container_volumes - other.container_volumes - (other.protected or set()),
            process_volumes=self.process_volumes - other.process_volumes - (other.protected or set()),
        )


class KeepReason(enum.Enum):
    """Why `down --volumes` keeps a volume."""

    CREATED_BY_COMPOSE = enum.auto()
    PROTECTED = enum.auto()  # it is or was `external`, has or had a `name`, or something else created it
    MOVED = enum.auto()  # a `.swarmtui/` that was moved away needs it if it returns
    ELSEWHERE = enum.auto()  # it is in another engine than the command's
    UNUSED = enum.auto()  # the command's files and profiles do not use it
    UNKNOWN = enum.auto()  # the files cannot be read, so it may be PROTECTED or UNUSED


def why_kept(volume: Volume, rules: Rules) -> KeepReason | None:
    """Return why `down --volumes` keeps the volume, or None if it deletes it."""
    protected_names = rules.protected or frozenset()
    if volume.is_recorded_as_protected or volume.name in protected_names or volume.key in protected_names:
        return KeepReason.PROTECTED
    if volume.owner is not Owner.THIS_CLUSTER:
        return KeepReason.CREATED_BY_COMPOSE if volume.owner is Owner.COMPOSE else KeepReason.PROTECTED
    if volume.is_of_moved_cluster:
        return KeepReason.MOVED
    if volume.is_elsewhere and not rules.is_full_reset:
        return KeepReason.ELSEWHERE
    if rules.protected is None:
        # A broken cluster.toml must not prevent a reset, but it may have made a container's named volume external.
        may_be_external = bool(volume.engine and volume.key)
        return KeepReason.UNKNOWN if may_be_external or not rules.is_full_reset else None
    return None if rules.uses(volume) or rules.is_full_reset else KeepReason.UNUSED


def reused_from_compose(kept_volumes: Mapping[Volume, KeepReason], rules: Rules) -> list[Volume]:
    """Return the volumes of Compose's with which the next `up` would start, so that nothing has started over."""
    of_compose = (volume for volume, reason in kept_volumes.items() if reason is KeepReason.CREATED_BY_COMPOSE)
    findable = (volume for volume in of_compose if volume.can_be_found)
    return [volume for volume in findable if rules.uses(volume) and not volume.is_elsewhere]


class DownOptions(Struct, frozen=True, kw_only=True):
    services: tuple[str, ...] = ()  # see `named_services`
    volumes: bool = False
    remove_orphans: bool = False
    timeout_s: float | None = None
    rmi: str = ""
    yes: bool = False
    profiles: tuple[str, ...] = ()
    typed: TypedCommand = TypedCommand("down")


@attrs.frozen(kw_only=True)
class DownFacts:
    """`rules`, `volumes` and `file_problem` are gathered only for --volumes."""

    name: str
    target: DownTarget
    identity: ProjectIdentity | None = None
    origin_problem: str = ""  # set if nothing shows whether the directory was moved or copied
    compose_advice: str = ""  # a warning to show if Docker Compose would not find the volumes
    is_busy: bool = False  # a `run` is using the volumes, or another `down -v` is deleting them
    rules: Rules = Rules()
    volumes: tuple[Volume, ...] = ()
    file_problem: str = ""  # why the Compose files are invalid, unless -p or --cluster was given
    other_files_problem: str = ""  # set if the command names no files, and the cluster's are not the default ones
    names_services: bool = False  # as in `down web`
    # If -p has selected the cluster from outside its project: that project, and the removed ones of the same name whose
    # clusters were created later.
    named_project: Path | None = None
    removed_namesakes: tuple[Path, ...] = ()

    @property
    def keeps_cluster(self) -> bool:
        """Whether --volumes deletes only some volumes, because the command names services or a second file."""
        return self.names_services or (self.identity is not None and self.identity.names_second_file)


class DownStep(enum.Enum):
    CONFIRM = enum.auto()  # lists what will be deleted and, in a terminal, asks
    STOP_WITH_OPTIONS = enum.auto()  # applies --timeout and --remove-orphans, if the cluster is running
    STOP = enum.auto()  # stops the host, or kills what has outlived it
    REMOVE_LEFTOVERS = enum.auto()  # removes the containers and networks of a deleted cluster
    REMOVE_IMAGES = enum.auto()
    DELETE_DATA = enum.auto()  # deletes the volumes that are not kept, then the cluster's state and output
    DELETE_VOLUMES = enum.auto()  # deletes only those volumes
    REMEMBER = enum.auto()  # records the cluster outside the project, to find its volumes after `git clean`


def plan_down(facts: DownFacts, options: DownOptions) -> tuple[DownStep, ...] | CommandRefusal:
    if refusal := down_refusal(facts, options):
        return refusal
    is_cluster = facts.target is DownTarget.CLUSTER
    steps = {
        DownStep.CONFIRM: options.volumes,
        DownStep.STOP_WITH_OPTIONS: is_cluster and (options.remove_orphans or options.timeout_s is not None),
        DownStep.STOP: is_cluster,
        DownStep.REMOVE_LEFTOVERS: facts.target in (DownTarget.DELETED, DownTarget.ABANDONED),
        DownStep.REMOVE_IMAGES: is_cluster and bool(options.rmi),
        DownStep.DELETE_DATA: options.volumes and not facts.keeps_cluster,
        DownStep.DELETE_VOLUMES: options.volumes and facts.keeps_cluster,
        DownStep.REMEMBER: is_cluster and not options.volumes and not facts.origin_problem,
    }
    return tuple(step for step, is_needed in steps.items() if is_needed)


def down_refusal(facts: DownFacts, options: DownOptions) -> CommandRefusal | None:
    intent = Intent.DELETE if options.volumes else Intent.STOP
    if facts.identity is not None:
        refusal = identity_refusal(facts.identity, intent)
        if refusal:
            return refusal
    if facts.target is DownTarget.ENDING:
        return CommandRefusal(
            RefusalReason.STOPPING, f"the deleted cluster {facts.name} has not stopped yet; try again later"
        )
    if not options.volumes:
        return None
    if facts.named_project is not None and facts.removed_namesakes and not options.yes:
        return _namesake_refusal(facts.name, facts.named_project, facts.removed_namesakes)
    if facts.other_files_problem:
        return CommandRefusal(RefusalReason.OTHER_FILES, facts.other_files_problem)
    if facts.origin_problem:
        return CommandRefusal(RefusalReason.MAYBE_A_COPY, facts.origin_problem)
    if facts.is_busy:
        return CommandRefusal(
            RefusalReason.IN_USE, f"a `run` or another `down` is using {facts.name}'s data, so nothing was deleted"
        )
    if facts.file_problem:
        advice = "nothing was deleted, because the files say which volumes to keep"
        return CommandRefusal(RefusalReason.UNREADABLE, f"{facts.file_problem}\n{advice}")
    for volume in facts.volumes:
        if volume.outside_container and why_kept(volume, facts.rules) is None:
            problem = f"volume {volume.name} is in use by container {volume.outside_container}, so nothing was deleted"
            advice = f"remove that container with: docker rm --force {volume.outside_container}"
            return CommandRefusal(RefusalReason.IN_USE, f"{problem}; {advice}")
    return None


def _namesake_refusal(name: str, existing: Path, removed: Sequence[Path]) -> CommandRefusal:
    """The user is probably cleaning up after a removed worktree, and does not mean the checkout that still exists."""

    def command(project: Path) -> str:
        return f"swarmtui --project-directory {shlex.quote(str(project))} down --volumes"

    lines = [f"several clusters are named {name}, so nothing was deleted"]
    lines += [f"to clean up after the removed project in {project}: {command(project)}" for project in removed]
    lines.append(f"to delete the data of the existing project in {existing}: {command(existing)}")
    return CommandRefusal(RefusalReason.AMBIGUOUS_NAME, "\n".join(lines))
