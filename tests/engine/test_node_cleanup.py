"""Whether the cleanup after a node's death deletes the containers that have files of their own."""

import pytest

from swarmtui.datadir.markers.kept_containers import keep_containers
from swarmtui.engine.leftovers import RUN_NAME
from swarmtui.engine.node_cleanup import keeps_reusable_containers


@pytest.mark.parametrize(
    ("state", "is_temporary", "is_kept"),
    [
        ("up", False, True),
        ("down", False, False),
        ("deleted", False, True),
        ("deleted", True, False),
        ("deleted and made again", False, True),
    ],
)
def test_containers_are_deleted_only_by_down_or_with_a_temporary_cluster(tmp_path, state, is_temporary, is_kept):
    directory = tmp_path / "nodes" / "n1"
    if state != "deleted":
        directory.mkdir(parents=True)
    if state in ("up", "down"):
        (directory / RUN_NAME).write_text("run")
    if state == "up":
        keep_containers(tmp_path)
    assert keeps_reusable_containers(directory, is_temporary=is_temporary) == is_kept
