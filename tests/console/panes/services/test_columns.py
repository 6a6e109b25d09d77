"""Tests the declarations of the columns of the service and task tables."""

import pytest

from swarmtui.console.model.capabilities import DOCKER_SWARM, LOCAL_CLUSTER
from swarmtui.console.panes.base.sorting import Sorting
from swarmtui.console.panes.services import service_list, task_list


@pytest.mark.parametrize(("table", "field"), [(service_list, "services"), (task_list, "tasks")])
def test_every_declared_column_draws_and_sorts_even_if_it_is_not_on_the_screen(observed, table, field: str) -> None:
    snapshot = observed.snapshot()
    rows = list(getattr(snapshot, field))
    assert rows
    for cluster in (LOCAL_CLUSTER, DOCKER_SWARM):
        titles = [column.title for column in table.COLUMNS if cluster in column.clusters]
        assert len(set(titles)) == len(titles)
    for column in table.COLUMNS:
        for row in rows:
            text, ink = column.cell(row, snapshot)
            assert isinstance(text, str)
            assert isinstance(ink, str)
        sorting = Sorting()
        sorting.choose_column(column.title)
        sorting.sort(rows, table.SORT_VALUES, snapshot)
