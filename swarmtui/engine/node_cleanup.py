"""Ends a node's containers. The launcher runs this as a program when its node dies:

python -m swarmtui.engine.node_cleanup ENGINE NODE_DIRECTORY CLUSTER_ID NODE_ID RUN [temporary]
"""

import sys
from functools import partial
from pathlib import Path

import trio

from swarmtui.datadir.files import read_text_or_empty
from swarmtui.datadir.markers.kept_containers import keeps_containers
from swarmtui.engine.api import EngineAway, EngineRefused
from swarmtui.engine.labels import CLUSTER, NODE, RUN
from swarmtui.engine.leftovers import RUN_NAME, TEMPORARY_FLAG
from swarmtui.engine.removal import is_reusable, remove_containers
from swarmtui.engine.responses import Json


def keeps_reusable_containers(directory: Path, *, is_temporary: bool) -> bool:
    """If the project was moved or `.swarmtui/` deleted, nobody has asked for the containers' files to be deleted.

    `directory` is .swarmtui/nodes/NAME. That it exists proves nothing, because the next `up` may have made it again.
    """
    is_state_gone = not read_text_or_empty(directory / RUN_NAME)
    return keeps_containers(directory.parents[1]) or (is_state_gone and not is_temporary)


def main() -> int:
    address, node_path, cluster_id, node_id, run, *flags = sys.argv[1:]
    directory = Path(node_path)

    def is_of_this_run(container: Json) -> bool:
        if is_reusable(container):  # It keeps its first label, even if a later process of the node has taken it over.
            return read_text_or_empty(directory / RUN_NAME) in ("", run)
        return bool(container["Labels"].get(RUN) == run)

    labels = {CLUSTER: cluster_id, NODE: node_id}
    is_kept = keeps_reusable_containers(directory, is_temporary=TEMPORARY_FLAG in flags)
    try:
        trio.run(partial(remove_containers, address, labels, keep_reusable=is_kept, where=is_of_this_run))
    except (EngineAway, EngineRefused) as error:
        print(f"containers were left at {address}: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
