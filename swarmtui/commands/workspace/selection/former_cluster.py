"""Finds the deleted cluster whose volumes a project takes back, after `git clean` or a `down -v` that kept some."""

from collections.abc import Sequence

from swarmtui.commands.framework.place import Place
from swarmtui.commands.workspace.selection.identity import stated_name
from swarmtui.commands.workspace.selection.links import entered_project
from swarmtui.commands.workspace.selection.project import Selection
from swarmtui.datadir.cluster_records import ClusterRecord, former_clusters, read_remainder
from swarmtui.objects.templates import VOLUMES_DIRECTORY
from swarmtui.project.naming import cluster_name_for
from swarmtui.project.stated_name import StatedName, compose_name
lazy from swarmtui.commands.framework.machine_api import Machine


def find_former_cluster(place: Place, machine: Machine, selection: Selection) -> ClusterRecord | None:
    """Return the former cluster of a project that has none now."""
    remainder = read_remainder(selection.directory)
    if remainder is not None and any((selection.directory / VOLUMES_DIRECTORY).glob("*")):
        # The volumes of processes are still in `.swarmtui/`, where any new cluster would find them. So the remainder
        # counts whatever its name is, and `identity` refuses a command that states another name.
        return remainder
    records = [record for record in former_clusters(selection.base) if record.engines]
    if not records:
        return None
    existing_ids = {cluster.id for cluster in machine.clusters()}
    ended_records = [record for record in records if record.manifest.id not in existing_ids]
    return choose_former_cluster(
        ended_records, stated_name(place, machine, selection), entered_project(place, selection.base).name
    )


def choose_former_cluster(
    records: Sequence[ClusterRecord], stated: StatedName | None, directory: str
) -> ClusterRecord | None:
    """Return the first record that the command names. Without a name, that is one named after this directory."""
    for record in records:
        cluster = record.manifest
        if stated is not None:
            if stated.is_name_of(cluster, directory):
                return record
            continue
        names = {directory, *(path.name for path in cluster.project_directories)}  # the directory may have been renamed
        for name in names:
            if cluster.name == cluster_name_for(name) or cluster.compose_project == compose_name(name):
                return record
    return None
