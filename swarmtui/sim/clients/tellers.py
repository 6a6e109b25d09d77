"""Simulated clients that transfer money between the accounts of `checkers.bank`, with the real `AtomicWrite`.

A teller lists the accounts, checks their total, and writes a transfer. It needs no outcome, because the total must hold
whether a transfer is applied, refused or abandoned.
"""

import random
from collections.abc import Sequence

from swarmtui.objects.operations import Result, Transaction
from swarmtui.objects.records import KeyValue
from swarmtui.raft.errors import require
from swarmtui.sim.checkers import bank
from swarmtui.sim.clients.requester import Requester
from swarmtui.sim.nodes.testbed import Testbed

FINISH_S = 60.0  # time for every teller's last list once the cluster has recovered


class Tellers:
    """All tellers of one run."""

    def __init__(self, cluster: Testbed) -> None:
        self.cluster = cluster
        self.all = [Teller(self, f"t{n}") for n in range(1, cluster.parameters.tellers + 1)]
        self.is_active = True

    def begin(self) -> None:
        for teller in self.all:
            teller.list_accounts()

    def stop_transferring(self) -> None:
        """Have each teller end after its next list."""
        self.is_active = False

    def finish_and_check(self) -> None:
        """Wait for the tellers' last lists in a recovered cluster. Raises InvariantViolation."""
        if self.all:
            self.cluster.run_until(self.cluster.now + FINISH_S, self._are_finished)
            require(self._are_finished(), "a recovered cluster lists the accounts")

    def _are_finished(self) -> bool:
        return all(teller.is_finished for teller in self.all)


class Teller:
    def __init__(self, tellers: Tellers, name: str) -> None:
        self.tellers = tellers
        self.cluster = tellers.cluster
        self.name = name
        self.rng = random.Random(f"teller {self.cluster.seed} {name}")
        self.requester = Requester(self.cluster, self.rng)
        self.has_seen_accounts = False
        self.is_finished = False

    def list_accounts(self) -> None:
        self.requester.list_keys(bank.PREFIX, self._on_accounts)

    def _on_accounts(self, accounts: Sequence[KeyValue]) -> None:
        if accounts or self.has_seen_accounts:
            self.has_seen_accounts = True
            bank.check_total(accounts)
            self.cluster.counts["bank totals checked"] += 1
        if not self.tellers.is_active:
            self.is_finished = True
            return
        write = bank.random_transfer(accounts, self.rng) if accounts else bank.opening()
        self.cluster.note("", f"{self.name} writes {write.changes} if {write.expected}", None)
        self.requester.write(Transaction(tuple(write.operations())), self._on_result)

    def _on_result(self, result: Result | None) -> None:
        if result is not None:
            self.cluster.counts[f"bank writes {result.verdict}"] += 1
        self.list_accounts()
