"""Helpers that run a fresh Raft member under the node's driver, with a disk whose timing the test controls."""

import random
from typing import Any

import trio

from swarmtui.node.replication.consensus import Consensus
from swarmtui.node.replication.wiring import Wiring
from swarmtui.node.reporting.events import Events
from swarmtui.objects.operations import Put, Transaction
from swarmtui.raft.configuration import Configuration, Member, encode_configuration
from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import HardState, Role, Write
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.inputs import CampaignAsked, Written
from swarmtui.raft.log import Restored
from swarmtui.raft.options import RaftOptions
from swarmtui.store import Store
from tests.support.waiting import PATIENCE_S

UNWIRED = Wiring(lambda message: None, lambda effect: None, lambda effect: None, lambda index: None, lambda: None)
"""Wiring with no network, disk or listeners, for tests that inspect only the core and the store."""


class InlineWorker:
    """A DiskWorker that runs all work synchronously."""

    def begin(self, done: Any, work: Any, *arguments: Any) -> None:
        work(*arguments)

    async def run(self, work: Any, *arguments: Any) -> Any:
        return work(*arguments)


def fresh_member(members: Configuration, id: str = "a", election_timeout_s: float = 0.5) -> Consensus:
    """Return the driver of the member `id`, whose log holds only the genesis entry. It is not running yet."""
    genesis = Entry(1, 1, EntryKind.CONFIGURATION, encode_configuration(members))
    core = RaftCore(
        node_id=id,
        cluster="c",
        options=RaftOptions(),
        restored=Restored(HardState(1, "", 1), None, members, (genesis,)),
        draw=random.Random(1).random,
        now=trio.current_time(),
    )
    return Consensus(core, Store(), Events("n1"), election_timeout_s=election_timeout_s)


ALONE = Configuration(voters=(Member("a", "n1", "127.0.0.1:1"),))


class FakeDisk:
    """A fake disk that reports writes as durable immediately or, while `held`, on `release`."""

    def __init__(self, consensus: Consensus) -> None:
        self.writes: list[Write] = []
        self.held = False
        self._consensus = consensus

    def enqueue(self, effect) -> None:
        if isinstance(effect, Write):
            self.writes.append(effect)
            if not self.held:
                self._consensus.feed(Written(effect.sequence))

    def release(self) -> None:
        self.held = False
        self._consensus.feed(Written(self.writes[-1].sequence))


async def start_sole_leader(nursery):
    consensus = fresh_member(ALONE)
    disk = FakeDisk(consensus)
    led = trio.Event()

    def role_changed(effect) -> None:
        if effect.role is Role.LEADER:
            led.set()

    nursery.start_soon(
        consensus.run,
        Wiring(
            send=lambda message: None,
            enqueue_disk=disk.enqueue,
            role_changed=role_changed,
            applied=lambda index: None,
            status_changed=lambda: None,
        ),
    )
    consensus.feed(CampaignAsked())
    with trio.fail_after(PATIENCE_S):
        await led.wait()
    return consensus, disk


def put(key: str, value: bytes, expected: int | None = None) -> Transaction:
    return Transaction((Put(key, value, expected),))
