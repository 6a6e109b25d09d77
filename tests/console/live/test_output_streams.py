"""The console shows each output line once, however the node divides the lines into responses."""

import pytest
import trio

from swarmtui.client.errors import ClientError
from swarmtui.console.live.output_streams import OutputStreams
from swarmtui.console.model.output_buffer import OUTPUT_LINES_MAX, OutputBuffer
from swarmtui.wire.task_calls import OutputLine, OutputLines


class Node:
    """Sends two lines per response. The first connection breaks after `breaks_after` lines."""

    def __init__(self, lines, breaks_after):
        self.lines, self.breaks_after = lines, breaks_after

    async def stream(self, node, call):
        lines = [line for line in self.lines[-call.tail :] if line.time >= call.since]
        for start in range(0, len(lines), 2):
            if start == self.breaks_after:
                self.breaks_after = None
                raise ClientError("connection lost")
            yield OutputLines(call.task_id, tuple(lines[start : start + 2]))


@pytest.mark.parametrize(
    ("times", "breaks_after"),
    [
        pytest.param([1, 1, 1, 1, 1], None, id="written at once"),
        pytest.param([1, 2, 2, 2, 3], 2, id="reconnected"),
        pytest.param([8, 9, 1, 2, 3], None, id="clock set back"),
    ],
)
async def test_no_line_is_lost_or_repeated(autojump_clock, times, breaks_after):
    lines = [OutputLine(time, "stdout", f"line {number}") for number, time in enumerate(times)]
    seen = []
    async with trio.open_nursery() as nursery:
        OutputStreams(Node(lines, breaks_after), seen.append, nursery).follow([("n1", "task")], restart=True)
        await trio.sleep(10)
        nursery.cancel_scope.cancel()
    assert [line for one in seen for line in one.lines.lines] == lines


async def test_only_the_lines_that_the_pane_keeps_are_fetched(autojump_clock):
    lines = [OutputLine(number, "stdout", "line") for number in range(OUTPUT_LINES_MAX + 10)]
    seen = []
    async with trio.open_nursery() as nursery:
        OutputStreams(Node(lines, None), seen.append, nursery).follow([("n1", "task")], restart=True)
        await trio.sleep(10)
        nursery.cancel_scope.cancel()
    assert [line for one in seen for line in one.lines.lines] == lines[10:]


def test_skipped_lines_are_counted_and_end_an_unfinished_line():
    output = OutputBuffer()
    output.add(OutputLines("task", (OutputLine(1, "stdout", "begun", partial=True),), skipped=5))
    output.add(OutputLines("task", (OutputLine(2, "stdout", "later"),), skipped=7))
    assert ([row.text for row in output.rows], output.skipped) == (["begun…", "later"], 12)
    output.clear()
    assert output.skipped == 0


@pytest.mark.parametrize(("opened_at", "is_cleared"), [(1000, False), (1000, True), (400, False)])
def test_new_lines_come_last_after_the_clock_goes_back(opened_at: int, is_cleared: bool) -> None:
    output = OutputBuffer()
    output.set_label("a", "web", 0)
    output.observe_clock(opened_at)
    output.add(OutputLines("a", (OutputLine(999, "stdout", "old"),) * OUTPUT_LINES_MAX))
    if is_cleared:
        output.clear()
    output.observe_clock(400)
    output.observe_clock(403)
    output.add(OutputLines("a", (OutputLine(402, "stdout", "second"),)))
    output.add(OutputLines("b", (OutputLine(401, "stdout", "first"),)))
    assert [(row.time, row.text) for row in output.rows][-2:] == [(401, "first"), (402, "second")]
