"""`ls`: list the clusters on this machine."""

from swarmtui.commands.framework.command import Arguments, Command, Needs, flag
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Column, Listing, Note, Row
from swarmtui.commands.framework.place import Place
from swarmtui.datadir.cluster_records import abandoned_clusters, former_clusters
lazy from swarmtui.commands.framework.machine_api import Machine

CLUSTER_COLUMNS = (
    Column("NAME", "Name"),
    Column("STATUS", "Status"),
    Column("NODES", "Nodes"),
    Column("ID", "ID"),
    Column("DIRECTORY", "Directory", shrinks=True),
)


async def run_ls(context: Context, arguments: Arguments) -> None:
    clusters = context.machine.clusters()
    rows = [
        Row(
            {
                "Name": cluster.name,
                "Status": "running" if cluster.running else "stopped",
                "Nodes": cluster.nodes,
                "ID": cluster.id,
                "Directory": str(cluster.directory),
            },
            {"ID": cluster.id[:12]},
        )
        for cluster in clusters
    ]
    context.out.show(Listing(CLUSTER_COLUMNS, rows, quiet="ID"))
    if names := _abandoned_names(context.place, context.machine):
        note = (
            f"projects whose directory was deleted or moved have left output or volumes: {', '.join(names)}; "
            "to delete the output and list the volumes: swarmtui -p NAME down --volumes"
        )
        context.out.show(Note(note))


def _abandoned_names(place: Place, machine: Machine) -> list[str]:
    """Return the names of the clusters whose project directory was deleted or moved.

    A name that another cluster now uses is left out, because -p would select that cluster and delete its data.
    """
    other_manifests = [machine.manifest(cluster.directory) for cluster in machine.clusters()]
    abandoned = [record.manifest for record in abandoned_clusters()]
    other_manifests += [record.manifest for record in former_clusters(place.working_directory)]
    taken_names = {name for other in other_manifests for name in (other.name, other.compose_project)}
    return sorted({manifest.name for manifest in abandoned} - taken_names)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("ls",),
        summary="List your clusters on this machine",
        parameters=(flag("-q --quiet", "Only print IDs"),),
        run=run_ls,
        needs=Needs.NOTHING,
        in_console=False,
    ),
)
