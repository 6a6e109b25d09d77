"""Predicts which services have no replicas after `up` or `run`, before the cluster is asked or even started.

No start is refused for the port of such a service, because the user may want another server in its place.
"""

from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.loading.loaded_project import LoadedProject
from swarmtui.commands.options.up import UpOptions
from swarmtui.datadir.markers.own_ports import OwnPorts, read_own_ports
from swarmtui.objects.specs import ServiceSpec, replicas_of


def find_without_replicas(options: UpOptions, project: LoadedProject) -> set[str]:
    record = read_own_ports(project.directory)
    names = set()
    for spec in all_services(project):
        if has_no_replicas(spec, options, record, is_selected=spec.name in project.services):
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
    is_count_edited = record.file_counts.get(spec.name, count_in_file) != count_in_file
    if spec.name in options.reset or (is_selected and is_count_edited):
        return count_in_file == 0
    return True
