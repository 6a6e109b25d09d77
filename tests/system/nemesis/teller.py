"""A client that transfers money with `kv.write`, and checks the bank's total in every list."""

import random

import trio

import swarmtui
from swarmtui.client import Conflict, Consistency, Refused, TryAgain, Unknown
from swarmtui.sim.checkers import bank
from tests.system.nemesis.recorder import REFUSED_S, THINK_S, Record


async def open_bank(cluster: swarmtui.Cluster) -> int:
    """Create the accounts, and return their version."""
    opening = bank.opening()
    return await cluster.kv.write(opening.changes, expected=opening.expected)


class Teller:
    """`opened_at` is the result of `open_bank`."""

    def __init__(self, cluster: swarmtui.Cluster, record: Record, rng: random.Random, opened_at: int) -> None:
        self.cluster = cluster
        self.record = record
        self.rng = rng
        self.opened_at = opened_at

    async def run(self, until: trio.Event) -> None:
        """Raises InvariantViolation."""
        while not until.is_set():
            try:
                await self._transfer()
            except Conflict:
                self.record.counts["transfer conflict"] += 1
            except Unknown:
                self.record.counts["transfer unknown"] += 1
            except Refused, TryAgain:
                self.record.counts["transfer refused"] += 1
                await trio.sleep(REFUSED_S)
            await trio.sleep(self.rng.expovariate(1 / THINK_S))

    async def _transfer(self) -> None:
        accounts = await self.cluster.kv.list(bank.PREFIX, consistency=self.rng.choice(list(Consistency)))
        if accounts.version < self.opened_at:  # the stale copy of a manager that has just started
            return
        bank.check_total(accounts)
        transfer = bank.random_transfer(accounts, self.rng)
        await self.cluster.kv.write(transfer.changes, expected=transfer.expected)
        self.record.counts["transfer done"] += 1
