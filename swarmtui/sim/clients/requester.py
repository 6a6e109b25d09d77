"""Sends a simulated client's requests to the nodes, one at a time.

A request that gets no answer in time is abandoned, and may still commit.
"""

import random
from collections.abc import Callable, Sequence

from swarmtui.objects.operations import Result, Transaction
from swarmtui.objects.records import KeyValue
from swarmtui.sim.nodes.machine import StoreMachine
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.nodes.testbed import Testbed

PAUSE_S = 0.03  # mean time between a client's steps
PATIENCE_S = 0.5  # mean time until a request is abandoned
LEADER_SHARE = 0.8  # chance that a request goes to the leader rather than to a random node


class Requester:
    """`request_number` increases when a request is sent and when it ends, so that a late answer is ignored."""

    def __init__(self, cluster: Testbed, rng: random.Random) -> None:
        self.cluster = cluster
        self.rng = rng
        self.request_number = 0

    def list_keys(self, prefix: str, callback: Callable[[Sequence[KeyValue]], None]) -> None:
        """Read the keys with a prefix linearizably, retrying until a read succeeds."""

        def on_answer(keys: Sequence[KeyValue] | None) -> None:
            if keys is None:
                self.list_keys(prefix, callback)
            else:
                callback(keys)

        answer = self._expect_answer(on_answer)
        node = self._choose_node()

        def serve(refusal: str) -> None:
            assert isinstance(node.machine, StoreMachine)
            answer(None if refusal else node.machine.store.keys(prefix))

        node.requests.read(serve)

    def write(self, transaction: Transaction, callback: Callable[[Result | None], None]) -> None:
        """Write once. `callback` gets None if the transaction was not applied, or may still be."""
        answer = self._expect_answer(callback)
        node = self._choose_node()
        node.run_when_unpaused(lambda: node.requests.write(transaction, lambda outcome: answer(outcome.result)))

    def _expect_answer[T](self, callback: Callable[[T | None], None]) -> Callable[[T | None], None]:
        """Return the function that takes a new request's answer.

        `callback` is called once: with the answer, or with None if the answer is late.
        """
        self.request_number += 1
        number = self.request_number

        def answer(value: T | None) -> None:
            if number == self.request_number:
                self.request_number += 1
                self.cluster.after(self.rng.expovariate(1 / PAUSE_S), callback, value)

        self.cluster.after(self.rng.expovariate(1 / PATIENCE_S), answer, None)
        return answer

    def _choose_node(self) -> SimulatedNode:
        leader = self.cluster.leader
        if leader is not None and self.rng.random() < LEADER_SHARE:
            return leader
        return self.rng.choice(list(self.cluster.nodes.values()))
