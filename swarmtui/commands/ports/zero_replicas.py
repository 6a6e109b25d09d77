"""Decides which services have no replicas after a command, and why. It does no I/O.

With 0 replicas the user asks for another server in the service's place, such as a database that they run by hand.
"""

from collections.abc import Iterable

from msgspec import Struct

from swarmtui.commands.options.up import UpOptions
from swarmtui.objects.specs import ServiceSpec, replicas_of


class ZeroReplicas(Struct, frozen=True):
    """The names of the services without replicas. They are kept apart, because only a command's 0 is remembered."""

    by_files: frozenset[str] = frozenset()  # lasts until the file changes
    by_commands: frozenset[str] = frozenset()  # lasts until the service is scaled up or reset


def zero_replicas_after(options: UpOptions, services: Iterable[ServiceSpec], earlier: Iterable[str]) -> ZeroReplicas:
    """`earlier` are the services that earlier commands have scaled to 0."""
    scaled_up = {name for name, replicas in options.scale if replicas > 0}
    scaled_to_zero = {name for name, replicas in options.scale if replicas == 0}
    by_files = {spec.name for spec in services if replicas_of(spec.mode) == 0} - scaled_up
    still_at_zero = set(earlier) - scaled_up - set(options.reset)
    # Once a file has the 0 too, the command's is forgotten, so that the next edit of the file counts.
    by_commands = scaled_to_zero | (still_at_zero - by_files)
    return ZeroReplicas(frozenset(by_files), frozenset(by_commands))
