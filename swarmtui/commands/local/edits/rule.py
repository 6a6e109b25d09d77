"""Says which services `up --wait` restarts after an edit, and which files count for each. This does no I/O.

A program keeps the code that it has loaded, so a verdict on a task that is older than an edit says nothing about that
edit. But a restart empties a database that holds its data in memory. Nothing at run time tells the two apart: a
program's name proves nothing, and a newer child process is no sign of a reload, because a forking server has one too.

So only the file decides. These are the project's *own programs*:

    a service with `build` or `develop.watch`
    a service that `x-swarmtui` has moved to the host, unless it was an `image` and keeps data in a volume there
    a Procfile's `web`

Any other service is only named, with the command that restarts it.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

import attrs

from swarmtui.agent.task.volumes import used_volumes
from swarmtui.engine.edit_signs import is_first_run_script
from swarmtui.objects.servers import PROCFILE_SERVER, is_procfile_server
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import MountType
from swarmtui.project.cluster_file import ClusterFile, InvalidClusterFile
from swarmtui.project.compose.watch import WatchRule, watch_rules

PROJECT = "."


def own_programs(file: ClusterFile) -> set[str]:
    """Name the selected services that run the project's code."""
    names = {*file.builds, *file.moved.from_build}
    names.update(name for name, rules in declared_rules(file).items() if rules)
    for name, spec in file.services.items():
        if name in file.moved.from_image and not _has_volume(spec):
            names.add(name)
        if name == PROCFILE_SERVER and is_procfile_server(name, spec.task_template):
            names.add(name)
    return names & file.services.keys()


def declared_rules(file: ClusterFile) -> Mapping[str, Sequence[WatchRule]]:
    """Return the rules of `develop.watch` by service."""
    with suppress(InvalidClusterFile):  # only `watch` needs them, and reports the mistake
        return watch_rules(file.tables)
    return {}


def _has_volume(spec: ServiceSpec) -> bool:
    container = spec.task_template.container_spec
    return bool(container.mounts or used_volumes(container, existing=()))


def watched_by(spec: ServiceSpec, rules: Sequence[WatchRule]) -> Sequence[WatchRule]:
    """Return the service's `develop.watch` rules. Nothing is copied for a process, so its rules have no target."""
    if spec.task_template.is_container:
        return rules
    return [attrs.evolve(rule, target="") for rule in rules]


def readable_paths(spec: ServiceSpec) -> Iterator[str]:
    """Yield the paths in which a service without such rules can read code, as its spec has them."""
    container = spec.task_template.container_spec
    if not spec.task_template.is_container:
        yield PROJECT
        yield container.dir or PROJECT
        return
    for mount in container.mounts:
        if mount.type is MountType.BIND and not is_first_run_script(mount.target):
            yield mount.source
