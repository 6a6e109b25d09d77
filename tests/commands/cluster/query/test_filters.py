"""Selecting tasks with `--filter`."""

import pytest

from swarmtui.commands.cluster.query.filters import apply_filters, task_filters
from swarmtui.objects.records import Task

# IDs are random, so one may begin with the name of another node.
NODE_NAMES = {"x7kq0000": "n1", "n1fz0000": "n2", "n5ab0000": "n3"}


@pytest.mark.parametrize(
    ("word", "selected"),
    [
        ("n1", ["n1"]),
        ("n2", ["n2"]),
        ("n1fz0000", ["n2"]),
        ("n1f", ["n2"]),
        ("n5", ["n3"]),
        ("n4", []),
        ("", ["no node"]),
    ],
)
def test_the_node_filter_takes_a_word_for_an_id_prefix_only_if_no_node_has_that_name(word, selected):
    tasks = [Task(id=f"on-{id}", service_id="s1", service_name="web", node_id=id) for id in (*NODE_NAMES, "")]
    shown = apply_filters(tasks, [("node", word)], task_filters({}, NODE_NAMES))
    assert [NODE_NAMES.get(task.node_id, "no node") for task in shown] == selected
