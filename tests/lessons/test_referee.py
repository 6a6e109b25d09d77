"""The referee's feedback, on variables that the test sets."""

from pathlib import Path
from unittest.mock import AsyncMock

import pytest
import trio
import trio.testing

from swarmtui.commands.local.teaching.catalogue import find_lesson
from swarmtui.commands.local.teaching.player import STUDENT_POLL_INTERVAL_S, Player
from swarmtui.commands.local.teaching.referee import GOALS_GRACE_S, Referee
from swarmtui.stretched_clock import StretchedClock


@pytest.mark.parametrize("change", [{"faults.network": "0"}, {"raft.up": "1"}], ids=["that goal", "another"])
def test_a_goal_is_no_longer_called_open_once_a_mark_changes(change):
    variables = {"raft.up": "2", "raft.quorum": "2", "faults.network": "1"}
    player = Player(AsyncMock())
    player.readings.read = AsyncMock(return_value=variables)
    referee = Referee(player)
    (step,) = find_lesson("dead-manager", Path()).steps
    cluster = AsyncMock(clock=StretchedClock())

    async def solve():
        async with trio.open_nursery() as nursery:
            nursery.start_soon(referee.play, step, cluster)
            await trio.testing.wait_all_tasks_blocked()
            referee.request_test()
            await trio.sleep(2 * GOALS_GRACE_S)
            assert referee.feedback == 'This goal is still open: "The network is intact".'
            variables.update(change)
            await trio.sleep(2 * STUDENT_POLL_INTERVAL_S)
            assert referee.feedback == ""
            nursery.cancel_scope.cancel()

    trio.run(solve, clock=trio.testing.MockClock(autojump_threshold=0))
