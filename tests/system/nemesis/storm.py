"""One nemesis run: recording clients and faults on a real cluster, and the checks after it is healed.

- Exactly the desired tasks are running.
- All managers hold the same keys.
- Every acknowledged creation exists with its version and value, and no refused one does.
- The history of each key is linearizable, and versions follow real time across all keys.
- Watches report every change or its gap, and the lock has one holder at a time and reaches every waiter.
- Transfers between keys keep their total, in every list during the faults and afterwards.
"""

import random
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress

import attrs
import psutil
import trio

import swarmtui
from swarmtui.client.errors import ClientError
from swarmtui.objects.records import KeyValue, Task
from swarmtui.objects.states import TaskState
from swarmtui.platforms.task_labels import MARK
from swarmtui.sim.checkers import bank
from swarmtui.sim.checkers.explanation import explain
from swarmtui.sim.checkers.history import Operation, OperationEnding, OperationKind
from swarmtui.sim.checkers.linearizability import LinearizabilityVerdict, check_history, find_misordered_versions
from swarmtui.sim.checkers.lock_history import check_holds
from swarmtui.sim.checkers.watch_history import check_watch
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.wire.node_calls import Consistency, GetStatus, ListRecords, NodeReport, Records
from tests.system.nemesis.coordination import LockUser, Watcher
from tests.system.nemesis.faults import Log, Nemesis
from tests.system.nemesis.machine import Machine
from tests.system.nemesis.recorder import CREATED, SHARED, Client, Record
from tests.system.nemesis.teller import Teller, open_bank

CONVERGE_TIMEOUT_S = 120.0  # how long a healed cluster may take to converge on a slow machine
POLL_INTERVAL_S = 0.1

FILE = """
[cluster]
name = "nemesis"
managers = {managers}

[raft]
snapshot_every = 150
keep_entries = 20

[services.web]
command = ["sh", "-c", "echo up; exec sleep {seconds}"]
stop_grace_period = "1s"
[services.web.deploy]
replicas = {replicas}
restart_policy = {{ condition = "any", delay = "0s" }}
"""
REPLICAS = 4
TASK_S = 86_400  # how long a task sleeps, which also identifies its process


class Violation(AssertionError):
    """The cluster violated a guarantee."""


@attrs.frozen(kw_only=True)
class StormPlan:
    seed: int
    seconds: float
    managers: int = 5
    clients: int = 8
    keys: int = 6
    watchers: int = 3
    lock_users: int = 3
    tellers: int = 3
    only: tuple[str, ...] = ()  # the names of the faults to use; () means all

    @property
    def file(self) -> str:
        return FILE.format(managers=self.managers, replicas=REPLICAS, seconds=TASK_S)


@attrs.frozen
class Summary:
    plan: StormPlan
    record: Record
    faults: dict[str, int]
    judged: dict[str, int]
    judged_in_s: float

    def __str__(self) -> str:
        record = self.record
        counts = ", ".join(f"{count} {what}" for what, count in sorted(record.counts.items()))
        refusals = ", ".join(f"{count} {rule}" for rule, count in sorted(record.refusals.items())) or "none"
        faults = ", ".join(f"{count} {what}" for what, count in sorted(self.faults.items()))
        missed = [change.missed for watch in record.watches for change in watch.changes]
        judged = ", ".join(f"{count} {verdict}" for verdict, count in sorted(self.judged.items()))
        return (
            f"nemesis seed {self.plan.seed}, {self.plan.seconds:g} s, {self.plan.managers} managers\n"
            f"  operations: {counts}\n  refused: {refusals}\n  faults: {faults}\n"
            f"  longest time without an acknowledged write: {record.longest_gap_s():.2f} s\n"
            f"  watches: {len(record.watches)}, with {sum(missed)} of {len(missed)} changes marked as missed\n"
            f"  times that the lock was held: {len(record.holds)}\n"
            f"  keys: {judged} (in {self.judged_in_s:.1f} s)"
        )


async def storm(cluster: swarmtui.Cluster, machine: Machine, plan: StormPlan, log: Log) -> Summary:
    """Run the clients and the nemesis, then heal and check the results. Raises Violation or InvariantViolation."""
    record = Record()
    rng = random.Random(f"nemesis {plan.seed}")
    nemesis = Nemesis(cluster, machine, random.Random(f"faults {plan.seed}"), log, plan.only)
    keys = [f"{SHARED}{n}" for n in range(1, plan.keys + 1)]
    clients = [Client(cluster, record, f"c{n}", random.Random(rng.random()), keys) for n in range(1, plan.clients + 1)]
    watchers = [Watcher(cluster, record, f"w{n + 1}", random.Random(rng.random())) for n in range(plan.watchers)]
    users = [LockUser(cluster, record, f"l{n + 1}", random.Random(rng.random())) for n in range(plan.lock_users)]
    await wait_until_converged(cluster)
    opened_at = await open_bank(cluster)
    tellers = [Teller(cluster, record, random.Random(rng.random()), opened_at) for _ in range(plan.tellers)]
    log(f"the cluster is ready in {cluster.directory.parent}")
    enough = trio.Event()
    async with open_unwrapping_nursery() as waiting:  # these may need a healed cluster to finish
        for user in (*watchers, *users):
            waiting.start_soon(user.run, enough)
        async with open_unwrapping_nursery() as nursery:
            for client in (*clients, *tellers):
                nursery.start_soon(client.run, enough)
            nursery.start_soon(nemesis.run, enough)
            await trio.sleep(plan.seconds)
            enough.set()
        log("healed; waiting until the cluster is whole")
        await until("everybody is a manager again who is to be one", nemesis.restore)
        with trio.move_on_after(CONVERGE_TIMEOUT_S):
            while not all(user.is_finished for user in users):
                await trio.sleep(POLL_INTERVAL_S)
        waiting.cancel_scope.cancel()
    check_holds(record.holds, [user.name for user in users if not user.is_finished])
    await wait_until_converged(cluster)
    await until("the tasks are as wanted", lambda: check_tasks(cluster))
    await final_reads(cluster, record, keys)
    bank.check_total(await cluster.kv.list(bank.PREFIX))
    await judge_watches(record, watchers)
    check_replicas_agree(await contents(cluster), record)
    began = time.perf_counter()
    judged = judge_history(record.history)
    return Summary(plan, record, dict(nemesis.done), judged, time.perf_counter() - began)


# ---- afterwards ----


async def until(what: str, check: Callable[[], Awaitable[object]], timeout_s: float = CONVERGE_TIMEOUT_S) -> None:
    seen: object = None
    with trio.move_on_after(timeout_s):
        while True:
            try:
                seen = await check()
            except ClientError as error:
                seen = error
            if seen is True:
                return
            await trio.sleep(POLL_INTERVAL_S)
    raise Violation(f"{what}: not within {timeout_s:g} s; last seen {seen}")


async def wait_until_converged(cluster: swarmtui.Cluster) -> None:
    """Wait until all managers respond, one of them leads, and all have applied the same entries."""

    async def check() -> object:
        reports: list[NodeReport] = []
        for node in cluster.manifest.managers:
            report = await cluster.ask(node.name, GetStatus())
            assert isinstance(report, NodeReport)
            reports.append(report)
        leads = [report for report in reports if report.holds_quorum]
        applied = {(report.applied, report.store_index, report.term) for report in reports}
        if len(leads) == 1 and len(applied) == 1:
            return True
        return [
            f"{one.name} {one.raft_role} t{one.term} commit {one.commit} applied {one.applied}, peers "
            + " ".join(f"{peer.name}:{peer.state or '-'}:{'up' if peer.connected else 'down'}" for peer in one.peers)
            for one in reports
        ]

    await until("the cluster is whole", check)


async def check_tasks(cluster: swarmtui.Cluster) -> object:
    """Return True if exactly the desired tasks have a process, or else a description of the difference."""
    records = (await cluster.records(Task.TABLE)).records
    wanted = [task for task in records if isinstance(task, Task) and task.desired_state is TaskState.RUNNING]
    known = sorted(task.status.pid for task in wanted if task.status.state is TaskState.RUNNING)
    there = await trio.to_thread.run_sync(task_processes, cluster.manifest.id)
    return (len(wanted) == len(known) == REPLICAS and known == there) or f"{known} of {len(wanted)}; processes {there}"


def task_processes(cluster_id: str) -> list[int]:
    found = []
    for process in psutil.process_iter():
        with suppress(psutil.Error):
            if process.cmdline() == ["sleep", str(TASK_S)] and cluster_id in process.environ().get(MARK, ""):
                found.append(process.pid)
    return sorted(found)


async def final_reads(cluster: swarmtui.Cluster, record: Record, keys: list[str]) -> None:
    """Add a final linearizable read of each key to the history, so that a lost last write is detected."""
    for key in keys:
        began = trio.current_time()
        found = await cluster.kv.get(key)
        record.history.append(
            Operation(
                client="last",
                key=key,
                kind=OperationKind.GET,
                began=began,
                ended=trio.current_time(),
                ending=OperationEnding.DONE,
                value=None if found is None else found.value,
                version=0 if found is None else found.version,
            )
        )


async def contents(cluster: swarmtui.Cluster) -> dict[str, dict[str, tuple[int, bytes]]]:
    """Return the keys in each manager's local store."""
    found: dict[str, dict[str, tuple[int, bytes]]] = {}
    for node in cluster.manifest.managers:
        answer = await cluster.ask(node.name, ListRecords((KeyValue.TABLE,), Consistency.STALE))
        assert isinstance(answer, Records)
        pairs = [pair for pair in answer.records if isinstance(pair, KeyValue)]
        found[node.name] = {pair.id: (pair.version, pair.value) for pair in pairs}
    return found


def check_replicas_agree(found: dict[str, dict[str, tuple[int, bytes]]], record: Record) -> None:
    (first, kept), *others = found.items()
    for name, other in others:
        if other != kept:
            differing = sorted(key for key in {*kept, *other} if kept.get(key) != other.get(key))
            raise Violation(f"{first} and {name} hold different values of {', '.join(differing)}")
    for one in record.history:
        if (
            one.key.startswith(CREATED)
            and one.ending is OperationEnding.DONE
            and kept.get(one.key) != (one.version, one.value)
        ):
            raise Violation(f"acknowledged, but {kept.get(one.key)} is there: {one}")
    impossible = sorted(record.refused_keys & set(kept))
    if impossible:
        raise Violation(f"refused, and there all the same: {', '.join(impossible)}")


async def judge_watches(record: Record, watchers: list[Watcher]) -> None:
    try:
        for watch in record.watches:
            check_watch(watch, record.history)
        for watcher in (one for one in watchers if one.lists):
            with trio.fail_after(CONVERGE_TIMEOUT_S):
                check_watch(await watcher.watch_to_the_end(), record.history)
    except trio.TooSlowError:
        raise Violation(f"a watch did not report the last write within {CONVERGE_TIMEOUT_S:g} s") from None


def judge_history(history: list[Operation]) -> dict[str, int]:
    """Check that the history is linearizable, and count the verdicts for the shared keys. Raises Violation."""
    pair = find_misordered_versions(history)
    if pair is not None:
        raise Violation(f"versions do not follow real time:\n  {pair[0]}\n  {pair[1]}")
    counts: dict[str, int] = {}
    for judgement in check_history(history):
        if judgement.verdict is LinearizabilityVerdict.VIOLATED:
            raise Violation(explain([one for one in history if one.key == judgement.key]))
        if not judgement.key.startswith(CREATED):
            counts[str(judgement.verdict)] = counts.get(str(judgement.verdict), 0) + 1
    return counts
