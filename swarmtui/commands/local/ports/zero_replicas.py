"""Finds the services that the user of `up` or `run` wants to have no replicas. The cluster need not be running.

`refusals` drops its evidence about such a service's port, because the user may want another server in its place.
"""

from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.local.ports.start import Start
from swarmtui.commands.workspace.loading.all_services import all_services
from swarmtui.datadir.markers.manual_counts import ManualCount, read_manual_counts
from swarmtui.objects.specs import ServiceSpec, replicas_of


def find_without_replicas(start: Start) -> set[str]:
    manual_counts = read_manual_counts(start.project.directory)
    names = set()
    for spec in all_services(start.project):
        manual = manual_counts.get(spec.name)
        if wanted_replicas(spec, manual, start.options, is_selected=spec.name in start.services) == 0:
            names.add(spec.name)
    return names


def wanted_replicas(
    spec: ServiceSpec, manual: ManualCount | None, options: UpOptions, *, is_selected: bool
) -> int | None:
    """Return the count that the user wants, or None for a global service. `spec` is from the file.

    `manual` is the count of an earlier command, such as `scale db=0`.
    """
    scale = dict(options.scale)
    if spec.name in scale:
        return scale[spec.name]
    in_file_now = replicas_of(spec.mode)
    if manual is None:
        return in_file_now
    if not is_selected:  # only a selected service is reset or gets an edited count
        return manual.replicas
    # As in `apply.file_specs`, a manual count ends with `--reset`, or if the file's count is not the one it replaced.
    is_edited = manual.in_file is not None and manual.in_file != in_file_now  # 0.20.0 did not record `in_file`
    return in_file_now if is_edited or spec.name in options.reset else manual.replicas
