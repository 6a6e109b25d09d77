"""Finds the services that `up` or `run` leaves at a 0 of the file or of a command. The cluster need not be running.

No start is refused for the port of such a service, because the user may want another server in its place.
"""

from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.start import Start
from swarmtui.datadir.markers.own_ports import OwnPorts, read_own_ports
from swarmtui.objects.specs import ServiceSpec, replicas_of


def find_without_replicas(start: Start) -> set[str]:
    record = read_own_ports(start.project.directory)
    names = set()
    for spec in all_services(start.project):
        if has_no_replicas(spec, start.options, record, is_selected=spec.name in start.services):
            names.add(spec.name)
    return names


def has_no_replicas(spec: ServiceSpec, options: UpOptions, record: OwnPorts, *, is_selected: bool) -> bool:
    """This command's `--scale` comes first, then the 0 of an earlier command, and then the count in the file."""
    scale = dict(options.scale)
    if spec.name in scale:
        return scale[spec.name] == 0
    count_in_file = replicas_of(spec.mode)
    if spec.name not in record.scaled_to_zero:
        return count_in_file == 0

    # The earlier 0 lasts until a command resets the service, or applies an edited count.
    is_count_edited = spec.name in record.file_counts and record.file_counts[spec.name] != count_in_file
    if spec.name in options.reset or (is_selected and is_count_edited):
        return count_in_file == 0
    return True
