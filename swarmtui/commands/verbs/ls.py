"""`ls`: list the clusters on this machine."""

from __future__ import annotations

from swarmtui.commands.framework.command import Arguments, Command, Context, Needs, flag
from swarmtui.commands.framework.output import Column, Listing, Row

CLUSTER_COLUMNS = (
    Column("NAME", "Name"),
    Column("STATUS", "Status"),
    Column("NODES", "Nodes"),
    Column("ID", "ID"),
    Column("DIRECTORY", "Directory", shrinks=True),
)


async def run_ls(context: Context, arguments: Arguments) -> None:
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
        for found in context.machine.clusters()
    ]
    context.out.show(Listing(CLUSTER_COLUMNS, rows, quiet="ID"))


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
