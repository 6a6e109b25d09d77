"""A late write is given up only if its manager is cut off, not if it is busy."""

from unittest.mock import AsyncMock, Mock

import trio

from swarmtui.client.requests.write_watchdog import LATE_AFTER_S, Watchdog


async def test_a_late_write_stays_with_a_manager_as_long_as_it_answers_other_writes(nursery, autojump_clock):
    search = AsyncMock(connections=Mock(nursery=nursery, term_seen=1))
    search.has_better_route.return_value = True
    watchdog = Watchdog(search)
    late = watchdog.begin("n1", trio.current_time())
    for _ in range(10):
        other = watchdog.begin("n1", trio.current_time())
        await trio.sleep(LATE_AFTER_S / 2)
        watchdog.record_answer(other)
        watchdog.end(other)
    assert not late.scope.cancel_called
    await trio.sleep(2 * LATE_AFTER_S)
    assert late.scope.cancel_called
