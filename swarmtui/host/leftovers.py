"""Kills node and task processes that survived a crash of the previous host.

The host records its running nodes in `processes.json`, with pid, start time and boot ID. Before the next host starts
anything, it kills the listed processes that are still alive, and every process whose SWARMTUI_TASK names this cluster.
"""

import json
import signal
from collections.abc import Callable, Iterable, Mapping

import attrs

from swarmtui.agent.task.sweep import kill_marked
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.process_identity import ProcessName
from swarmtui.host import processes
from swarmtui.storage.files import replace_file

EXIT_TIMEOUT_S = 0.5  # how long a node gets to notice that its power pipe has closed, and exit


def write_processes(layout: Layout, running: Mapping[str, ProcessName]) -> None:
    """Record the running nodes by ID. No fsync is needed, because no process survives a machine crash."""
    replace_file(
        layout.processes, json.dumps({id: attrs.asdict(name) for id, name in running.items()}).encode(), durable=False
    )


def read_processes(layout: Layout) -> dict[str, ProcessName]:
    """Return the nodes that were last recorded as running, or {} if the file is unreadable."""
    try:
        names_by_id = json.loads(layout.processes.read_bytes())
        return {str(id): ProcessName.from_json(name, layout.directory) for id, name in names_by_id.items()}
    except OSError, ValueError, KeyError, TypeError, AttributeError:
        return {}


async def kill_leftovers(old_nodes: Iterable[ProcessName], cluster_id: str, report: Callable[[str], object]) -> None:
    """Kill the node processes in `old_nodes`, their descendants and all of the cluster's tasks. Report each kill."""
    nodes = [process for process in map(ProcessName.find, old_nodes) if process is not None]
    descendants = [*processes.descendants(node) for node in nodes]
    # Resume them first, because a paused node cannot notice that the host is gone.
    for process in [*reversed(descendants), *nodes]:
        processes.send_signal(process, signal.SIGCONT)
    await processes.wait_ended(nodes, EXIT_TIMEOUT_S)
    for process in [*nodes, *descendants]:
        if processes.send_signal(process, signal.SIGKILL):
            report(f"killing process {process.pid}, left over from the last run")
    for pid in await kill_marked(cluster_id):
        report(f"killing task process {pid}, left over from the last run")
