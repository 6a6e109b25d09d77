"""The order of sends, disk writes and applies within one step of the Raft driver."""

import pytest
import trio
import trio.testing

from swarmtui.node.replication.consensus import READING_S, Consensus
from swarmtui.node.replication.wiring import Wiring
from swarmtui.objects.codec import encode
from swarmtui.objects.transactions import Bundle, encode_transactions
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.effects import Accepted, Send
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.inputs import Received, Written
from swarmtui.raft.messages import Append, ReadRequest
from tests.node.conftest import newborn, put

PAIR = Configuration(voters=(Member("a", "n1", "127.0.0.1:1"), Member("b", "n2", "127.0.0.1:2")))


@pytest.fixture
def told() -> list[str]:
    """The effects that were carried out, in order."""
    return []


@pytest.fixture
async def follower(nursery, told) -> Consensus:
    """A follower of "b" that has entry 2 on disk and records its effects."""
    consensus = newborn(PAIR)
    wiring = Wiring(
        send=lambda message: told.append(f"sends {type(message).__name__}"),
        disk=lambda effect: told.append(f"writes {[entry.index for entry in effect.entries]}"),
        role_changed=lambda effect: None,
        applied=lambda index: told.append(f"applied {index}"),
        moved=lambda: None,
    )
    nursery.start_soon(consensus.run, wiring)
    await trio.testing.wait_all_tasks_blocked()
    consensus.hear(append(2, commit=1))
    consensus.hear(Written(consensus.core.log.sequence))
    return consensus


def append(index: int, commit: int) -> Received:
    data = encode_transactions([encode(put(f"key-{index}", b"v"))], 1.0)
    entry = Entry(index, 1, EntryKind.TRANSACTIONS, data)
    message = Append(
        cluster="c", source="b", target="a", term=1, session=1, previous_index=index - 1, previous_term=1,
        commit=commit, entries=(entry,),
    )  # fmt: skip
    return Received(message)


async def test_what_is_durable_at_once_is_answered_for_in_the_same_turn_before_anything_is_applied(follower, told):
    consensus, wiring, wanted = follower, follower._wiring, []
    wiring.disk = wanted.append
    wiring.begin_disk = lambda may_wait: Written(wanted.pop().sequence) if wanted else None
    told.clear()
    consensus.hear(append(3, commit=2))
    assert told == ["sends AppendReply", "applied 2"]
    assert consensus.core.log.durable == 3


async def test_the_disk_is_waited_for_unless_several_calls_are_under_way(alone, told):
    consensus, disk = alone
    disk.held = True
    consensus._wiring.begin_disk = lambda may_wait: told.append(may_wait())
    term = consensus.status().term
    for key in ("a", "b", "c"):
        consensus.proposals.begin(Bundle.of([encode(put(key, b"v"))] * 2), term, lambda outcomes: None)
        await trio.testing.wait_all_tasks_blocked()
        consensus.turn()
        told.append(key)
    assert told.index("a") > 0
    assert set(told[: told.index("a")]) == {True}  # one call, although it has two transactions
    assert set(told[told.index("a") + 1 :]) == {False, "b", "c"}
    disk.release()
    await consensus.proposals.all_answered()
    consensus.turn()
    assert told[-1] is True


@pytest.mark.parametrize(
    "read", [lambda consensus: consensus.attest(["n1", "n2"]), lambda consensus: consensus.reads.begin(print)]
)
async def test_while_somebody_reads_the_disk_is_not_waited_for(follower, told, autojump_clock, read):
    consensus, wiring = follower, follower._wiring
    wiring.begin_disk = lambda may_wait: told.append(f"may wait: {may_wait()}")
    for index, waits in ((3, True), (4, False), (5, True)):
        told.clear()
        if not waits:
            read(consensus)
        consensus.hear(append(index, commit=1))
        assert told[-1] == f"may wait: {waits}"
        await trio.sleep(2 * READING_S)


async def test_a_read_joins_no_question_that_has_left(follower, told):
    """A read that starts during a step is sent in that step, and a later read needs its own request."""
    consensus, wiring = follower, follower._wiring
    told.clear()
    wiring.applied = lambda index: consensus.reads.begin(told.append)
    consensus.hear(append(3, commit=2))
    wiring.applied = lambda index: None
    assert told.count("sends ReadRequest") == 1
    consensus.reads.begin(told.append)
    consensus.turn()
    assert told.count("sends ReadRequest") == 2


async def test_reads_that_are_requested_before_the_next_step_share_one_request(follower, told):
    follower.hear(append(3, commit=2))
    told.clear()
    for _ in range(3):
        follower.reads.begin(told.append)
    await trio.testing.wait_all_tasks_blocked()
    assert told.count("sends ReadRequest") == 1


def test_what_one_peer_is_sent_leaves_together_before_the_next_ones_is_made(told):
    wiring = Wiring(
        send=lambda message: told.append(message),
        disk=lambda effect: None,
        role_changed=lambda effect: None,
        applied=lambda index: None,
        moved=lambda: None,
        flush=lambda: told.append("leaves"),
    )
    to_b, to_c = (ReadRequest(cluster="c", source="a", target=target, term=1, ticket=1) for target in "bc")
    wiring.send_all([Accepted(1, 1, 1), Send(to_b), Send(to_b), Send(to_c)])
    assert told[told.index(to_b) :] == [to_b, to_b, "leaves", to_c, "leaves"]
