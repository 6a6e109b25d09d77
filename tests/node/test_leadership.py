"""The manager's loops start once the leader's first entry is applied, and two terms never overlap."""

from types import SimpleNamespace

import pytest
import trio
import trio.testing

from swarmtui.node.leadership import RESTART_DELAY_S, LeadershipKeeper
from swarmtui.node.reporting.events import Events
from swarmtui.raft.effects import Role, RoleChanged
from swarmtui.raft.reasons import Why


def leads(term: int, first_index: int = 1) -> RoleChanged:
    return RoleChanged(Role.LEADER, term, "here", Why("genesis"), first_index)


FOLLOWS = RoleChanged(Role.FOLLOWER, 9, "there", Why("leader-heard", leader="there"))


class FakeLoops:
    """A fake for the manager's loops that records which terms are running."""

    def __init__(self) -> None:
        self.open: list[int] = []
        self.begun: list[int] = []
        self.slow_end = trio.Event()
        self.slow_end.set()
        self.fail_first = False

    async def lead(self, leadership) -> None:
        assert self.open == [], "two leaderships at once"
        self.open.append(leadership.term)
        self.begun.append(leadership.term)
        try:
            if self.fail_first and len(self.begun) == 1:
                raise RuntimeError("a loop has a bug")
            await trio.sleep_forever()
        finally:
            with trio.CancelScope(shield=True):
                await self.slow_end.wait()
            self.open.remove(leadership.term)


@pytest.fixture
async def keeper(nursery):
    consensus = SimpleNamespace(store=SimpleNamespace(index=0), proposals=None, reads=None)
    events = Events("here")
    loops = FakeLoops()
    keeper = LeadershipKeeper(consensus, events, election_timeout_s=0.5)
    nursery.start_soon(keeper.run, loops.lead)
    return keeper, consensus, loops, events


async def settled() -> None:
    await trio.testing.wait_all_tasks_blocked()


async def test_the_loops_start_only_when_the_first_entry_is_applied(keeper, autojump_clock):
    keeper, consensus, loops, _ = keeper
    keeper.on_role_changed(leads(2, first_index=5))
    await settled()
    assert loops.open == []
    consensus.store.index = 5
    keeper.on_applied(5)
    await settled()
    assert loops.open == [2]


async def test_a_new_terms_loops_wait_until_the_previous_ones_have_exited(keeper, autojump_clock):
    keeper, consensus, loops, _ = keeper
    consensus.store.index = 9
    keeper.on_role_changed(leads(2))
    await settled()
    loops.slow_end = trio.Event()
    keeper.on_role_changed(FOLLOWS)
    keeper.on_role_changed(leads(4))
    await settled()
    assert loops.open == [2]  # cancelled, but not finished yet
    loops.slow_end.set()
    await settled()
    assert loops.open == [4]


async def test_stepping_down_cancels_the_loops(keeper, autojump_clock):
    keeper, consensus, loops, _ = keeper
    consensus.store.index = 9
    keeper.on_role_changed(leads(2))
    await settled()
    keeper.on_role_changed(FOLLOWS)
    await settled()
    assert loops.open == []


async def test_a_failed_loop_is_reported_and_restarted(keeper, autojump_clock):
    keeper, consensus, loops, events = keeper
    consensus.store.index = 9
    loops.fail_first = True
    keeper.on_role_changed(leads(2))
    await trio.sleep(RESTART_DELAY_S * 2)
    assert loops.begun == [2, 2]
    assert loops.open == [2]
    assert any("a loop has a bug" in event.text for event in events.after(0))
