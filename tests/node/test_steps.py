"""The order of sends, disk writes and applies within one step of the Raft driver."""

import pytest
import trio
import trio.testing

from swarmtui.node.replication.consensus import NO_BLOCK_AFTER_READ_S, Consensus
from swarmtui.node.replication.wiring import Wiring
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import Bundle, encode_transactions
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.effects import Accepted, Send
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.inputs import Received, Written
from swarmtui.raft.messages import Append, ReadRequest
from tests.node.sole_leader import fresh_member, put

PAIR = Configuration(voters=(Member("a", "n1", "127.0.0.1:1"), Member("b", "n2", "127.0.0.1:2")))


@pytest.fixture
def actions() -> list[str]:
    """The effects that were carried out, in order."""
    return []


@pytest.fixture
async def follower(nursery, actions) -> Consensus:
    """A follower of "b" that has entry 2 on disk and records its effects."""
    consensus = fresh_member(PAIR)
    wiring = Wiring(
        send=lambda message: actions.append(f"sends {type(message).__name__}"),
        enqueue_disk=lambda effect: actions.append(f"writes {[entry.index for entry in effect.entries]}"),
        role_changed=lambda effect: None,
        applied=lambda index: actions.append(f"applied {index}"),
        status_changed=lambda: None,
    )
    nursery.start_soon(consensus.run, wiring)
    await trio.testing.wait_all_tasks_blocked()
    consensus.feed_and_step(append(2, commit=1))
    consensus.feed_and_step(Written(consensus.core.log.sequence))
    return consensus


def append(index: int, commit: int) -> Received:
    data = encode_transactions([encode(put(f"key-{index}", b"v"))], 1.0)
    entry = Entry(index, 1, EntryKind.TRANSACTIONS, data)
    message = Append(
        cluster="c", source="b", target="a", term=1, session=1, previous_index=index - 1, previous_term=1,
        commit=commit, entries=(entry,),
    )  # fmt: skip
    return Received(message)


async def test_a_fast_write_is_acknowledged_in_the_same_step_before_applying(follower, actions):
    consensus, wiring, wanted = follower, follower._wiring, []
    wiring.enqueue_disk = wanted.append
    wiring.start_disk_writes = lambda may_block: Written(wanted.pop().sequence) if wanted else None
    actions.clear()
    consensus.feed_and_step(append(3, commit=2))
    assert actions == ["sends AppendReply", "applied 2"]
    assert consensus.core.log.durable == 3


async def test_the_loop_blocks_on_the_disk_only_with_at_most_one_pending_call(sole_leader, actions):
    consensus, disk = sole_leader
    disk.held = True
    consensus._wiring.start_disk_writes = lambda may_block: actions.append(may_block())
    term = consensus.status().term
    for key in ("a", "b", "c"):
        consensus.proposals.begin(Bundle.of([encode(put(key, b"v"))] * 2), term, lambda outcomes: None)
        await trio.testing.wait_all_tasks_blocked()
        consensus.step()
        actions.append(key)
    assert actions.index("a") > 0
    assert set(actions[: actions.index("a")]) == {True}  # one call, although it has two transactions
    assert set(actions[actions.index("a") + 1 :]) == {False, "b", "c"}
    disk.release()
    await consensus.proposals.wait_until_all_decided()
    consensus.step()
    assert actions[-1] is True


@pytest.mark.parametrize(
    "read", [lambda consensus: consensus.attest(["n1", "n2"]), lambda consensus: consensus.reads.begin(print)]
)
async def test_the_loop_does_not_block_on_the_disk_shortly_after_a_read(follower, actions, autojump_clock, read):
    consensus, wiring = follower, follower._wiring
    wiring.start_disk_writes = lambda may_block: actions.append(f"may wait: {may_block()}")
    for index, waits in ((3, True), (4, False), (5, True)):
        actions.clear()
        if not waits:
            read(consensus)
        consensus.feed_and_step(append(index, commit=1))
        assert actions[-1] == f"may wait: {waits}"
        await trio.sleep(2 * NO_BLOCK_AFTER_READ_S)


async def test_a_read_never_joins_a_request_that_was_already_sent(follower, actions):
    """A read that starts during a step is sent in that step, and a later read needs its own request."""
    consensus, wiring = follower, follower._wiring
    actions.clear()
    wiring.applied = lambda index: consensus.reads.begin(actions.append)
    consensus.feed_and_step(append(3, commit=2))
    wiring.applied = lambda index: None
    assert actions.count("sends ReadRequest") == 1
    consensus.reads.begin(actions.append)
    consensus.step()
    assert actions.count("sends ReadRequest") == 2


async def test_reads_that_are_requested_before_the_next_step_share_one_request(follower, actions):
    follower.feed_and_step(append(3, commit=2))
    actions.clear()
    for _ in range(3):
        follower.reads.begin(actions.append)
    await trio.testing.wait_all_tasks_blocked()
    assert actions.count("sends ReadRequest") == 1


def test_messages_are_flushed_per_peer(actions):
    wiring = Wiring(
        send=lambda message: actions.append(message),
        enqueue_disk=lambda effect: None,
        role_changed=lambda effect: None,
        applied=lambda index: None,
        status_changed=lambda: None,
        flush=lambda: actions.append("leaves"),
    )
    to_b, to_c = (ReadRequest(cluster="c", source="a", target=target, term=1, ticket=1) for target in "bc")
    wiring.send_all([Accepted(1, 1, 1), Send(to_b), Send(to_b), Send(to_c)])
    assert actions[actions.index(to_b) :] == [to_b, to_b, "leaves", to_c, "leaves"]
