"""Decides whether a posted service's named volume is the cluster's or the engine's. It does no I/O.

Docker's API has no field for `external`, so the first of these rules that applies decides:

1. A volume that the service already has stays what it is.
2. A volume with its stack's prefix and label is the cluster's. `docker stack deploy` gives those to a stack's own.
3. A name means what it means for the other services that mount it. If they disagree, it is the cluster's.
4. A volume is the cluster's if the cluster already has one of that name, or if the engine does not answer. Up to 0.7.0
   every posted volume was the cluster's, and a service from then must not lose its data.
5. Any other name means the engine's volume.
"""

from collections.abc import Sequence

import attrs
from msgspec import Struct

from swarmtui.engine.named_volumes import is_named_volume
from swarmtui.objects.specs import Mount
from swarmtui.objects.stacks import prefix_of, stack_of


@attrs.frozen
class InEngine:
    """The volumes in the engine that a mount's name, such as `data`, could mean."""

    full_name: str  # of the cluster's volume for `data`, which the engine has or would get
    has_cluster_volume: bool  # the engine has that volume
    has_plain_volume: bool  # the engine has a volume called exactly `data`
    owner_stack: str = ""  # in the labels of the cluster's volume

    def is_ambiguous(self, name: str) -> bool:
        """Whether the engine has a volume called `name` that is not the cluster's volume for that name."""
        return self.has_plain_volume and self.full_name != name


class VolumeChoice(Struct, frozen=True):
    is_external: bool = False  # it is the engine's
    warning: str = ""
    volume_to_keep: str = ""  # the full name of a volume that `down --volumes` must spare


def choose_volume(
    mount: Mount, stack: str, old_mounts: Sequence[Mount], all_mounts: Sequence[Mount], in_engine: InEngine | None
) -> VolumeChoice:
    """Decide on a named volume that is not marked as external.

    `old_mounts` are the service's current mounts, and `all_mounts` those of all services. `in_engine` is None if the
    engine did not answer.
    """
    if is_engines_volume(mount, stack, old_mounts, all_mounts, in_engine):
        return VolumeChoice(is_external=True)
    # It is the cluster's. What remains is whether to warn, and some warnings are given only once.
    is_clusters_already = mount in old_mounts
    if is_owned_by_stack(mount, stack):
        return _as_stack_volume(mount, in_engine, is_clusters_already=is_clusters_already)
    return _as_cluster_volume(mount, stack, in_engine, is_clusters_already=is_clusters_already)


def is_engines_volume(
    mount: Mount, stack: str, old_mounts: Sequence[Mount], all_mounts: Sequence[Mount], in_engine: InEngine | None
) -> bool:
    if own := _mounts_of(mount.source, old_mounts):  # rule 1
        return all(other.external for other in own)
    if is_owned_by_stack(mount, stack):  # rule 2
        return False
    if others := _mounts_of(mount.source, all_mounts):  # rule 3
        return all(other.external for other in others)
    return in_engine is not None and not in_engine.has_cluster_volume  # rules 4 and 5


def _mounts_of(volume: str, mounts: Sequence[Mount]) -> list[Mount]:
    return [mount for mount in mounts if is_named_volume(mount) and mount.source == volume]


def _as_stack_volume(mount: Mount, in_engine: InEngine | None, *, is_clusters_already: bool) -> VolumeChoice:
    """Give the cluster a stack's volume, and warn once if the engine has another one of that name."""
    if not is_clusters_already and in_engine is not None and in_engine.is_ambiguous(mount.source):
        return VolumeChoice(warning=_describe_choice(mount, in_engine))
    return VolumeChoice()


def _as_cluster_volume(
    mount: Mount, stack: str, in_engine: InEngine | None, *, is_clusters_already: bool
) -> VolumeChoice:
    """Give the cluster any other volume, with a warning if the user may have meant the engine's."""
    if in_engine is None:
        warning = f"the engine did not answer, so {mount.source} is a volume of this cluster"
        return VolumeChoice(warning="" if is_clusters_already else warning)
    full_name = in_engine.full_name
    if full_name == mount.source:
        return VolumeChoice()  # the engine's volume of this name is the cluster's, so there are no two to confuse
    # Inside a stack, a name without its prefix comes from `external` or `name` in the stack file.
    is_outside_its_stack = bool(stack) and not mount.source.startswith(prefix_of(stack))
    if not in_engine.has_plain_volume and not is_outside_its_stack:
        return VolumeChoice()
    # The user may believe that the volume is external, and so safe from `down --volumes`.
    # That danger lasts, so this warning is repeated on every update.
    advice = f"to switch, remove the services that use it, copy its data and run: docker volume rm {full_name}"
    return VolumeChoice(warning=f"{_describe_choice(mount, in_engine)}; {advice}", volume_to_keep=full_name)


def is_owned_by_stack(mount: Mount, stack: str) -> bool:
    labelled_stack = stack_of(mount.engine_options.get("VolumeOptions.Labels", {}))
    return bool(stack) and labelled_stack == stack and mount.source.startswith(prefix_of(stack))


def _describe_choice(mount: Mount, in_engine: InEngine) -> str:
    return f"{mount.target} is the cluster's volume {in_engine.full_name}, not the engine's volume {mount.source}"
