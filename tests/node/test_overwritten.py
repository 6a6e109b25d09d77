"""The outcome of writes whose entries are overwritten. The test plays the four peers of one member."""

from collections.abc import Awaitable, Callable

import pytest
import trio
import trio.testing

from swarmtui.node.replication.consensus import Consensus
from swarmtui.node.replication.wiring import Wiring
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import Bundle
from swarmtui.objects.operations import Put, Transaction
from swarmtui.objects.records import KeyValue
from swarmtui.raft.configuration import Configuration, Member, encode_configuration
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.inputs import CampaignAsked, Input, Received, Written
from swarmtui.raft.messages import Append, TimeoutNow, VoteReply
from swarmtui.wire.node_calls import Fate
from tests.node.sole_leader import fresh_member

FIVE = Configuration(voters=tuple(Member(id, f"n-{id}", f"127.0.0.1:{at}") for at, id in enumerate("abcde", 1)))

Deliver = Callable[..., Awaitable[None]]


def put(key: str, value: bytes) -> bytes:
    return encode(Transaction((Put(key, value, None),)))


def vote(source: str, term: int, *, pre: bool = False) -> Received:
    return Received(VoteReply(cluster="c", source=source, target="a", term=term, granted=True, pre=pre))


def entries_of(source: str, term: int, entries: tuple[Entry, ...], commit: int) -> Received:
    """Return an Append from this term's leader that replaces the log from index 2."""
    message = Append(
        cluster="c", source=source, target="a", term=term, session=1, previous_index=1, previous_term=1,
        commit=commit, entries=entries,
    )  # fmt: skip
    return Received(message)


@pytest.fixture
def consensus(nursery) -> Consensus:
    consensus = fresh_member(FIVE)
    wiring = Wiring(
        send=lambda message: None,
        enqueue_disk=lambda effect: consensus.feed(Written(effect.sequence)),
        role_changed=lambda effect: None,
        applied=lambda index: None,
        status_changed=lambda: None,
    )
    nursery.start_soon(consensus.run, wiring)
    return consensus


@pytest.fixture
def deliver(consensus: Consensus) -> Deliver:
    async def deliver(*events: Input) -> None:
        for event in events:
            consensus.feed_and_step(event)
            await trio.testing.wait_all_tasks_blocked()

    return deliver


async def lead(deliver: Deliver) -> None:
    """Make `a` the leader of term 2. Its first entry has index 2."""
    await deliver(CampaignAsked(), vote("b", 2, pre=True), vote("c", 2, pre=True), vote("b", 2), vote("c", 2))


@pytest.mark.parametrize(
    "instead",
    [Entry(3, 3, EntryKind.NOOP), Entry(3, 3, EntryKind.CONFIGURATION, encode_configuration(FIVE))],
    ids=["the first entry of a leader", "a change of members"],
)
async def test_a_write_replaced_by_another_kind_of_entry_is_refused_once_that_is_applied(consensus, deliver, instead):
    await lead(deliver)
    outcomes: list = []
    consensus.proposals.begin(Bundle.of([put("k", b"1"), put("k", b"2")]), 2, outcomes.extend)
    await trio.testing.wait_all_tasks_blocked()
    assert consensus.core.log.last == 4
    await deliver(entries_of("b", 3, (Entry(2, 2, EntryKind.NOOP), instead), commit=2))
    assert outcomes == []  # still undecided
    await deliver(entries_of("b", 3, (Entry(2, 2, EntryKind.NOOP), instead, Entry(4, 3, EntryKind.NOOP)), commit=4))
    assert [(one.fate, one.rule) for one in outcomes] == [(Fate.REFUSED, "overwritten")] * 2
    assert consensus.proposals.count == 0


async def test_a_locally_overwritten_write_stays_pending_because_another_leader_may_commit_it(consensus, deliver):
    """As leader, a replicates two writes only to c. b is elected by d and e, and overwrites them on a. a is elected
    again and appends at the same indexes, but reaches no majority. Then c is elected by d and e, and commits the first
    writes after all.
    """
    core, outcomes = consensus.core, {}

    def record_as(name: str):
        return lambda found: outcomes.__setitem__(name, found)

    await lead(deliver)
    consensus.proposals.begin(Bundle.of([put("k", b"1"), put("k", b"2")]), 2, record_as("first"))
    await trio.testing.wait_all_tasks_blocked()
    held_by_c = tuple(core.entries(2, 4))
    assert [entry.term for entry in held_by_c] == [2, 2, 2]
    await deliver(entries_of("b", 3, (Entry(2, 3, EntryKind.NOOP),), commit=1))
    await deliver(Received(TimeoutNow(cluster="c", source="b", target="a", term=3)), vote("b", 4), vote("d", 4))
    consensus.proposals.begin(Bundle.of([put("other", b"v")]), 4, record_as("second"))
    await trio.testing.wait_all_tasks_blocked()
    assert [entry.term for entry in core.entries(2, 4)] == [3, 4, 4]
    assert outcomes == {}  # still undecided
    await deliver(entries_of("c", 5, (*held_by_c, Entry(5, 5, EntryKind.NOOP)), commit=5))
    assert [one.fate for one in outcomes["first"]] == [Fate.DONE, Fate.DONE]
    assert consensus.store.get(KeyValue, "k").value == b"2"
    assert [(one.fate, one.rule) for one in outcomes["second"]] == [(Fate.REFUSED, "overwritten")]
    assert consensus.proposals.count == 0
