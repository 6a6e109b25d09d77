"""A client that reaches the leader through some manager can write, read, watch and keep its lock.

n1 leads at first, and the faults strike the managers that a client would try next, which are the first by name. Each
activity has a client of its own, so that it gains nothing from what another has found out.
"""

import itertools
from collections.abc import Awaitable, Callable
from contextlib import aclosing
from functools import partial
from pathlib import Path

import pytest
import trio

from swarmtui.client import ClientError, Cluster, NoLeader, NoQuorum
from swarmtui.client.cluster import connect_to
from swarmtui.client.discovery import CLUSTER_VARIABLE
from swarmtui.client.locks.lease import default_ttl_s
from swarmtui.client.routing.suspects import POLL_INTERVAL_MAX_S
from swarmtui.objects.operations import Put, Transaction
from swarmtui.project.timing_profiles import PROFILES
from tests.system.virtual.world import World, simulate

FIRST_CALL_S = 2.0  # the limit for a call that meets a fault, counted from when there is a leader
LATER_CALL_S = 0.2  # the limit once the client has met it, which is less than any wait for a silent manager
CALLS_PER_LEASE = 12
LATER_CALLS = 3
PAUSE_S = 0.4  # between the later calls


class Swarm:
    """Some managers and one worker. `followers` and `with_leader` are the largest minorities without and with n1."""

    def __init__(self, world: World, size: int, profile: str) -> None:
        self.world = world
        self.profile = profile
        self.election_timeout_s = PROFILES[profile].raft.election_timeout_s
        self.lease_s = default_ttl_s(self.election_timeout_s)
        self.managers = sorted(f"n{number}" for number in range(1, size + 1))
        self.worker = f"n{size + 1}"
        self.with_leader = self.managers[: size // 2]
        self.followers = self.managers[1 : size // 2 + 1]
        self.led_since = 0.0  # infinite while the majority has no leader

    async def start(self) -> None:
        await self.world.must(f"up -d --managers {len(self.managers)} --workers 1 --timing {self.profile}")
        if self.world.leader != "n1":
            await self.world.must("raft transfer n1")

    @property
    def task_directory(self) -> Path:
        return self.world.task_credentials(self.worker)

    async def cut(self, senders: list[str], receivers: list[str], option: str = "") -> None:
        async with trio.open_nursery() as nursery:
            for sender, receiver in itertools.product(senders, receivers):
                nursery.start_soon(self.world.must, f"cut --yes {option} {sender} {receiver}")

    async def depose(self, fault: Awaitable[object]) -> None:
        """Apply a fault that ends n1's leadership, and wait for the next leader."""
        elected = trio.Event()

        def check(_event: object) -> None:
            if self.world.leader not in ("", "n1"):
                elected.set()

        self.led_since = float("inf")
        self.world.listeners.append(check)
        await fault
        with trio.fail_after(6 * self.election_timeout_s):
            await elected.wait()
        self.world.listeners.remove(check)
        self.led_since = trio.current_time()


# ---- faults ----


async def strike_followers(verb: str, swarm: Swarm) -> None:
    await swarm.world.must(f"{verb} --yes {' '.join(swarm.followers)}")


async def strike_leader_too(verb: str, swarm: Swarm) -> None:
    await swarm.depose(swarm.world.must(f"{verb} --yes {' '.join(swarm.with_leader)}"))


async def cut_from_leader(swarm: Swarm) -> None:
    await swarm.cut(["n1"], [*swarm.followers, swarm.worker])


async def drop_from_leader(swarm: Swarm) -> None:
    await swarm.cut(["n1"], [*swarm.followers, swarm.worker], "--one-way")


async def drop_to_leader(swarm: Swarm) -> None:
    await swarm.cut([*swarm.followers, swarm.worker], ["n1"], "--one-way")


async def cut_relays_later(swarm: Swarm) -> None:
    """Force the task's clients onto the followers of the minority, then cut those off and free the others."""
    others = [name for name in swarm.managers[1:] if name not in swarm.followers]
    await swarm.cut([swarm.worker], ["n1"])
    await swarm.cut([swarm.worker], others, "--for 3s")
    await trio.sleep(3)
    await swarm.cut(swarm.followers, ["n1"], "--one-way")


async def leave_task_one_manager(swarm: Swarm) -> None:
    await swarm.cut([swarm.worker], swarm.managers[:-1])


async def drop_all_to_leader(swarm: Swarm) -> None:
    await swarm.depose(swarm.cut(swarm.managers[1:], ["n1"], "--one-way"))


async def pause_leader_behind_relay(swarm: Swarm) -> None:
    """The task's only manager stays healthy, but has forwarded its writes to a leader that never answers."""
    await leave_task_one_manager(swarm)
    await trio.sleep(FIRST_CALL_S)
    await strike_leader_too("pause", swarm)


VERBS = ("kill", "pause", "partition")
FAULTS: dict[str, Callable[[Swarm], Awaitable[None]]] = {
    **{f"{verb}_followers": partial(strike_followers, verb) for verb in VERBS},
    **{f"{verb}_leader_too": partial(strike_leader_too, verb) for verb in VERBS},
    "cut_from_leader": cut_from_leader,
    "drop_from_leader": drop_from_leader,
    "drop_to_leader": drop_to_leader,
    "cut_relays_later": cut_relays_later,
    "leave_task_one_manager": leave_task_one_manager,
    "drop_all_to_leader": drop_all_to_leader,
    "pause_leader_behind_relay": pause_leader_behind_relay,
}


# ---- activities ----


async def write(client: Cluster) -> None:
    await client.kv.put("written", "x")


async def read(client: Cluster) -> None:
    assert (await client.kv.get("color")).value == b"green"


async def list_keys(client: Cluster) -> None:
    assert len(await client.kv.list("color")) == 1


class Clients:
    """The clients with one certificate. Those that connect before the fault go on until `finishing` is set."""

    def __init__(self, swarm: Swarm, name: str, directory: Path) -> None:
        self.finishing = trio.Event()
        self._swarm = swarm
        self._name = name
        self._directory = directory
        self._watched: trio.MemoryReceiveChannel[int]

    async def connect(self, nursery: trio.Nursery) -> None:
        for call in (write, read, list_keys):
            await nursery.start(self._keep_calling, call)
        await nursery.start(self._hold_lock)
        await nursery.start(self._watch)

    async def _keep_calling(self, call: Callable[[Cluster], Awaitable[None]], task_status) -> None:
        what = f"{self._name}: {call.__name__}"
        async with connect_to(self._directory) as client:
            await write(client)  # so that it knows the leader
            task_status.started()
            while not self.finishing.is_set():
                await self._expect_within(FIRST_CALL_S, what, call(client))
                with trio.move_on_after(self._swarm.lease_s / CALLS_PER_LEASE):
                    await self.finishing.wait()
            for _ in range(LATER_CALLS):
                await self._expect_within(LATER_CALL_S, what, call(client))
                await trio.sleep(PAUSE_S)

    async def _expect_within(self, limit_s: float, what: str, call: Awaitable[object]) -> None:
        """Await a call. It may fail only if it began without a leader."""
        began = trio.current_time()
        try:
            await call
        except ClientError as error:
            if began > self._swarm.led_since:
                raise AssertionError(f"{what} failed: {error}") from error
        took_s = trio.current_time() - max(began, self._swarm.led_since)
        assert took_s < limit_s, f"{what} took {took_s:.2f} s"

    async def _hold_lock(self, task_status) -> None:
        """Hold a lock throughout, then pass it to a client that has waited as long."""
        passed = trio.Event()

        async def wait_for_lock() -> None:
            async with connect_to(self._directory) as waiter, waiter.kv.lock(self._name):
                assert self.finishing.is_set()
                passed.set()

        async with connect_to(self._directory) as client, trio.open_nursery() as nursery:
            async with client.kv.lock(self._name):
                nursery.start_soon(wait_for_lock)
                task_status.started()
                await self.finishing.wait()
            await self._expect_within(FIRST_CALL_S, f"{self._name}: passing the lock", passed.wait())

    async def _watch(self, task_status) -> None:
        send, self._watched = trio.open_memory_channel[int](10)
        async with connect_to(self._directory) as client:
            version = await client.kv.put(self._name, "first")
            async with aclosing(client.kv.watch(self._name, after=version - 1)) as changes:
                await anext(changes)
                task_status.started()
                async for change in changes:
                    assert not change.missed
                    await send.send(change.version)
                    if change.record.value == b"last":
                        return

    async def check_watches(self, value: str) -> None:
        """Write a value, which the earlier watch and a new one must yield next."""
        async with connect_to(self._swarm.world.cluster_directory) as client:
            version = await client.kv.put(self._name, value)
        with trio.move_on_after(FIRST_CALL_S) as waiting:
            async with (
                connect_to(self._directory) as client,
                aclosing(client.kv.watch(self._name, after=version - 1)) as changes,
            ):
                assert (await anext(changes)).version == version
            assert await self._watched.receive() == version
        assert not waiting.cancelled_caught, f"{self._name}: a watch is stuck"

    async def check_commands(self, *lines: str) -> None:
        for line in lines:
            command = self._swarm.world.must(line, environment={CLUSTER_VARIABLE: str(self._directory)})
            await self._expect_within(FIRST_CALL_S, f"{self._name}: {line}", command)


# ---- tests ----

KEY_COMMANDS = ("kv put shape round", "kv get shape", "kv ls")
IN_CI = {
    ("cut_relays_later", 5, "fast"),
    ("pause_leader_behind_relay", 3, "fast"),
    ("drop_from_leader", 5, "classroom"),
    ("drop_to_leader", 3, "docker"),
    ("cut_from_leader", 15, "fast"),
}
CASES = [
    pytest.param(*case, marks=pytest.mark.slow if case in IN_CI else pytest.mark.soak)
    for case in itertools.product(FAULTS, (3, 5, 15), PROFILES)
]


@pytest.mark.release
@pytest.mark.parametrize(("fault", "size", "profile"), CASES)
def test_clients_work_beside_a_failing_minority(fault, size, profile):
    async def scenario(world: World) -> None:
        swarm = Swarm(world, size, profile)
        await swarm.start()
        await world.must("kv put color green")
        admin = Clients(swarm, "admin", world.cluster_directory)
        task = Clients(swarm, "task", swarm.task_directory)

        async def check_new_clients(value: str) -> None:
            async with trio.open_nursery() as checks:
                for clients in (admin, task):
                    checks.start_soon(clients.check_watches, value)
                    checks.start_soon(clients.check_commands, *KEY_COMMANDS)
                checks.start_soon(admin.check_commands, "node ls", "service ls", f"raft snapshot save {value}.swarm")

        async with trio.open_nursery() as nursery:
            await admin.connect(nursery)
            await task.connect(nursery)
            await FAULTS[fault](swarm)
            lease_ends = trio.current_time() + swarm.lease_s
            await check_new_clients("early")  # the minority has not noticed the fault yet
            await trio.sleep_until(lease_ends)
            await check_new_clients("last")
            admin.finishing.set()
            task.finishing.set()

    simulate(scenario)


async def take_lock(client: Cluster) -> None:
    async with client.kv.lock("deploy"):
        pass


async def save_backup(client: Cluster) -> None:
    await client.save_backup(client.directory / "saved.swarm")


async def start_quiet_swarm(world: World, size: int, profile: str) -> Swarm:
    """Start a swarm, and wait until its followers no longer count each other as heard from the first election."""
    swarm = Swarm(world, size, profile)
    await swarm.start()
    await trio.sleep(3 * swarm.election_timeout_s)
    return swarm


@pytest.mark.slow
@pytest.mark.parametrize(
    ("call", "verb", "size", "profile", "limit_s"),
    [
        (write, "pause", 3, "fast", 0.1),
        (save_backup, "partition", 9, "fast", 1.0),
        *((take_lock, verb, 5, "docker", 0.5) for verb in VERBS),
    ],
)
def test_a_call_that_begins_without_a_leader_ends_soon_after_the_election(call, verb, size, profile, limit_s):
    async def scenario(world: World) -> None:
        swarm = await start_quiet_swarm(world, size, profile)

        async def strike_and_call() -> None:
            await world.must(f"{verb} --yes {' '.join(swarm.with_leader)}")
            nursery.start_soon(call, client)

        async with connect_to(world.cluster_directory) as client, trio.open_nursery() as nursery:
            await swarm.depose(strike_and_call())
        assert trio.current_time() - swarm.led_since < limit_s

    simulate(scenario)


@pytest.mark.slow
@pytest.mark.parametrize(("killed", "error"), [("n1 n2", NoLeader), ("n1 n2 n3", NoQuorum)])
def test_a_call_that_ends_before_the_election_blames_the_quorum_only_if_it_is_lost(killed, error):
    async def scenario(world: World) -> None:
        await start_quiet_swarm(world, 5, "docker")
        await world.must(f"kill --yes {killed}")
        async with connect_to(world.cluster_directory) as client:
            with pytest.raises(error):
                await client.transact(Transaction((Put("color", b"red"),)), timeout_s=1)
            with pytest.raises(error):
                await client.kv.list()

    simulate(scenario)


@pytest.mark.slow
def test_a_follower_is_suspected_until_it_reaches_the_leader_again():
    async def scenario(world: World) -> None:
        swarm = await start_quiet_swarm(world, 5, "fast")
        async with connect_to(world.cluster_directory) as client:
            await swarm.cut(["n2"], ["n1"], "--one-way")
            await client.kv.get("color", manager="n2")
            await trio.sleep(POLL_INTERVAL_MAX_S)
            assert "n2" in client.suspects
            await world.must("heal")
            await trio.sleep(2 * POLL_INTERVAL_MAX_S)
            assert "n2" not in client.suspects

    simulate(scenario)
