"""Predicts which services have no replicas after `up` or `run`. The cluster need not be running.

No start is refused for the port of such a service, because the user may want another server in its place.
"""

from swarmtui.commands.loading.all_services import all_services
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.start import Start
from swarmtui.datadir.markers.manual_counts import ManualCount, read_manual_counts
from swarmtui.objects.specs import ServiceSpec, replicas_of


def find_without_replicas(start: Start) -> set[str]:
    manual_counts = read_manual_counts(start.project.directory)
    names = set()
    for spec in all_services(start.project):
        manual = manual_counts.get(spec.name)
        if predict_replicas(spec, manual, start.options, is_selected=spec.name in start.services) == 0:
            names.add(spec.name)
    return names


def predict_replicas(
    spec: ServiceSpec, manual: ManualCount | None, options: UpOptions, *, is_selected: bool
) -> int | None:
    """Return the service's count after this command, or None for a global one. `spec` is from the file.

    `manual` is from an earlier `scale db=N` or `up --scale db=0`. Any other `--scale` lasts only until the next `up`.
    """
    scale = dict(options.scale)
    if spec.name in scale:
        return scale[spec.name]
    in_file_now = replicas_of(spec.mode)
    if manual is None:  # an unselected service's edit is not applied yet, but shows what the user wants
        return in_file_now
    if not is_selected:  # the command does not change this service
        return manual.replicas
    # As in `apply.plan`, a manual count ends with `--reset`, or if the count that it replaced has been edited.
    is_edited = manual.in_file is not None and manual.in_file != in_file_now  # 0.20.0 did not record `in_file`
    return in_file_now if is_edited or spec.name in options.reset else manual.replicas
