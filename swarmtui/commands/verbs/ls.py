"""`ls`: list the clusters on this machine."""

from __future__ import annotations

from swarmtui.commands.framework.command import Arguments, Command, Context, Needs, flag
from swarmtui.commands.framework.output import Column, Listing, Note, Row
from swarmtui.datadir.cluster_records import abandoned_clusters, former_clusters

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
                "Name": found.name,
                "Status": "running" if found.running else "stopped",
                "Nodes": found.nodes,
                "ID": found.id,
                "Directory": str(found.directory),
            },
            {"ID": found.id[:12]},
        )
        for found in clusters
    ]
    context.out.show(Listing(CLUSTER_COLUMNS, rows, quiet="ID"))
    if names := _abandoned_names(context):
        gone = f"projects whose directory was deleted or moved have left output or volumes: {', '.join(names)}"
        context.out.show(Note(f"{gone}; to delete the output and list the volumes: swarmtui -p NAME down --volumes"))


def _abandoned_names(context: Context) -> list[str]:
    """Leave out the names that another cluster has by now, because -p would select that one, and delete its data."""
    others = [context.machine.manifest(found.directory) for found in context.machine.clusters()]
    abandoned = [record.manifest for record in abandoned_clusters()]
    others += [record.manifest for record in former_clusters(context.place.start)]
    taken = {name for other in others for name in (other.name, other.compose_project)}
    return sorted({manifest.name for manifest in abandoned} - taken)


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
