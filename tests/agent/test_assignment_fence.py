"""Concurrent writes of the term and the index must not share a temporary file."""

from pathlib import Path

import trio

from swarmtui.agent.assignment_fence import AssignmentFence


async def test_concurrent_writes_leave_the_highest_term_on_disk(tmp_path: Path) -> None:
    fence = AssignmentFence(tmp_path / "agent.json")
    async with trio.open_nursery() as nursery:
        for term in range(1, 30):
            nursery.start_soon(fence.advance, term, term)
            nursery.start_soon(fence.write)
    again = AssignmentFence(tmp_path / "agent.json")
    assert (again.term, again.index) == (fence.term, fence.index)
