"""The Log pane's bottom edge keeps the newest entry and the rest of the legend apart."""

import re

import pytest

from swarmtui.console.drawing.frame import framed
from swarmtui.console.drawing.log_boxes import Box, BoxRow, EntryState
from swarmtui.console.panes.raft_log.log_diagram import frame_edges
from swarmtui.console.panes.raft_log.log_figure import LogFigure


@pytest.mark.parametrize("entry", ["1042 put colour = red", "1042 " + "task web.1 running, " * 9])
def test_the_legend_is_at_the_right_end_and_does_not_continue_the_newest_entry(entry: str) -> None:
    indexes = [7, 1042]
    row = BoxRow((("n1", ""),), (Box(EntryState.COMMITTED, 2),) * 2)
    edges = frame_edges(LogFigure(indexes, indexes, [row], [], ((entry, ""),)), "Replicated log", 80, 8)
    *_, bottom = framed([], 80, 8, footer=edges.footer, footer_detail=edges.rest_of_legend)
    assert re.fullmatch(r"╰─ newest: 1042 .+ ─{5,} … left out ─╯", "".join(text for text, _ in bottom))
