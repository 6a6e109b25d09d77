"""Decides to which services the files or a command give no replicas. It does no I/O.

With 0 replicas the user may want another server in the service's place, such as a database that they run by hand.
A command's 0 lasts until the service is scaled up or reset, or gets an edited count from its file.
"""

from collections.abc import Iterable, Mapping

from msgspec import Struct

from swarmtui.commands.options.up import UpOptions
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec, replicas_of


class ZeroReplicas(Struct, frozen=True):
    """The names of the services without replicas. A file's 0 is read anew by each command; a command's is not."""

    by_files: frozenset[str] = frozenset()
    by_commands: frozenset[str] = frozenset()  # `up --scale db=0` or `scale db=0`


def zero_replicas_after(options: UpOptions, services: Iterable[ServiceSpec], earlier: Iterable[str]) -> ZeroReplicas:
    """`earlier` are the services that earlier commands have scaled to 0. `--scale` and `--reset` end such a 0."""
    scale = dict(options.scale)
    by_files = {spec.name for spec in services if replicas_of(spec.mode) == 0 and spec.name not in scale}
    by_this_command = {name for name, replicas in scale.items() if replicas == 0}
    by_earlier_commands = {name for name in earlier if name not in scale and name not in options.reset}
    return ZeroReplicas(frozenset(by_files), frozenset(by_this_command | by_earlier_commands))


def zero_by_earlier_commands(stored: Iterable[Service], selected: Mapping[str, ServiceSpec]) -> set[str]:
    """Name the stored services that a command has scaled to 0, unless a `selected` spec is about to end that.

    Both `scale db=0` and `up --scale db=0` leave the file's own count in `file_spec`.
    """
    names = set()
    for service in stored:
        had_replicas_in_file = service.file_spec is not None and replicas_of(service.file_spec.mode) != 0
        gets_new_count = service.name in selected and is_count_edited(service, selected[service.name])
        if replicas_of(service.mode) == 0 and had_replicas_in_file and not gets_new_count:
            names.add(service.name)
    return names


def is_count_edited(stored: Service, wanted: ServiceSpec) -> bool:
    """Whether the file's count differs from the one that the last `up` applied. It then replaces that of `scale`."""
    return stored.file_spec is not None and replicas_of(stored.file_spec.mode) != replicas_of(wanted.mode)
