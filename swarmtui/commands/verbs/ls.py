"""`ls`: list the clusters on this machine."""

from __future__ import annotations

from swarmtui.commands.framework.command import Arguments, Command, Context, Needs, flag
from swarmtui.commands.framework.output import Column, Listing, Note, Row
from swarmtui.datadir.cluster_records import abandoned_clusters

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
    living = {one.id for one in clusters}
    if names := sorted({one.manifest.name for one in abandoned_clusters() if one.manifest.id not in living}):
        gone = f"projects whose directory was deleted or moved have left output or volumes: {', '.join(names)}"
        context.out.show(Note(f"{gone}; to delete the output and list the volumes: swarmtui -p NAME down --volumes"))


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
