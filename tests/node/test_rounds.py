"""The leader batches concurrent proposals, and never delays one to fill a batch."""

import trio
import trio.testing

from swarmtui.node.replication.consensus import Consensus
from swarmtui.node.replication.wiring import Wiring
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import Bundle
from swarmtui.objects.operations import Put, Transaction
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.effects import Role, Write
from swarmtui.raft.entries import EntryKind
from swarmtui.raft.inputs import CampaignAsked, Gap, Proposed, Received, Written
from swarmtui.raft.messages import Append, AppendReply, VoteReply, VoteRequest
from swarmtui.wire.node_calls import Fate, Outcome
from tests.node.sole_leader import fresh_member

TWO = Configuration(voters=(Member("a", "n1", "127.0.0.1:1"), Member("b", "n2", "127.0.0.1:2")))


class Leader:
    """The leader `a` with one follower, `b`, which replies when the test chooses. Disk writes complete instantly."""

    def __init__(self) -> None:
        self.consensus: Consensus = fresh_member(TWO)
        self.appends: list[Append] = []
        self.outcomes: list[Outcome] = []
        self.answers = True

    def send(self, message) -> None:
        if isinstance(message, VoteRequest):
            self._reply(VoteReply, message, granted=True, pre=message.pre)
        elif isinstance(message, Append):
            self.appends.append(message)
            if self.answers:
                self.answer(message)

    def _reply(self, kind, message, **fields) -> None:
        head = {"cluster": "c", "source": "b", "target": "a", "term": message.term}
        self.consensus.feed(Received(kind(**head, **fields)))

    def answer(self, message: Append) -> None:
        last = message.previous_index + len(message.entries)
        self._reply(
            AppendReply,
            message,
            session=message.session,
            accepted=True,
            match=last,
            previous_index=message.previous_index,
            round=message.round,
        )

    async def lead(self, nursery: trio.Nursery) -> Leader:
        """Elect `a` and commit its first entry, then stop replying automatically."""

        def disk(effect) -> None:
            if isinstance(effect, Write):
                self.consensus.feed(Written(effect.sequence))

        wiring = Wiring(self.send, disk, lambda effect: None, lambda index: None, lambda: None)
        nursery.start_soon(self.consensus.run, wiring)
        self.consensus.feed(CampaignAsked())
        await trio.testing.wait_all_tasks_blocked()
        core = self.consensus.core
        assert core.role.kind is Role.LEADER
        assert core.log.commit == core.log.last
        self.answers = False
        return self

    async def write(self, *keys: str) -> None:
        transactions = [Transaction((Put(key, b"v", None),)) for key in keys]
        self.outcomes += await self.consensus.proposals.submit(transactions, self.consensus.core.term, 60)

    @property
    def rounds(self) -> list[Append]:
        """The Append messages that carried transactions."""
        kinds = [{entry.kind for entry in message.entries} for message in self.appends]
        return [message for message, kind in zip(self.appends, kinds, strict=True) if EntryKind.TRANSACTIONS in kind]


async def test_proposals_made_in_one_scheduler_pass_share_an_entry(nursery, autojump_clock):
    leader = await Leader().lead(nursery)
    leader.answers = True
    async with trio.open_nursery() as writers:
        for key in ("a", "b", "c"):
            writers.start_soon(leader.write, key)
    assert [outcome.fate for outcome in leader.outcomes] == [Fate.DONE] * 3
    assert len({outcome.result.index for outcome in leader.outcomes}) == 1


async def test_an_unanswered_round_does_not_delay_the_next(nursery, autojump_clock):
    """This happens on a slow link, or if a follower is down."""
    leader = await Leader().lead(nursery)
    async with trio.open_nursery() as writers:
        for keys in (("a", "b"), ("c",)):
            writers.start_soon(leader.write, *keys)
            await trio.testing.wait_all_tasks_blocked()
        assert len(leader.rounds) == 2
        for message in leader.rounds:
            leader.answer(message)
    assert [outcome.fate for outcome in leader.outcomes] == [Fate.DONE] * 3


async def test_a_single_write_does_not_wait_for_a_timer(nursery, autojump_clock):
    leader = await Leader().lead(nursery)
    leader.answers = True
    began = trio.current_time()
    for key in ("first", "second", "third"):
        await leader.write(key)
    assert trio.current_time() == began


async def test_writes_after_an_idle_period_are_not_mistaken_for_a_gap(nursery, autojump_clock):
    """The driver can check the clock before it flushes them, for example while applying a long log."""
    leader = await Leader().lead(nursery)
    leader.answers = True
    await leader.write("first")
    await trio.sleep(5)
    consensus = leader.consensus
    fed: list[type] = []
    feed = consensus.core.feed

    def watched(event, now: float) -> None:
        fed.append(type(event))
        feed(event, now)

    consensus.core.feed = watched
    transactions = [encode(Transaction((Put(key, b"v", None),))) for key in ("second", "third")]
    consensus.proposals.begin(Bundle.of(transactions), consensus.core.term, leader.outcomes.extend)
    assert consensus.proposals.has_unflushed
    consensus._tick()
    await trio.testing.wait_all_tasks_blocked()
    assert [outcome.fate for outcome in leader.outcomes] == [Fate.DONE] * 3
    assert Proposed in fed
    assert Gap not in fed
