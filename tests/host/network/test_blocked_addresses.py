"""The addresses that containers block as containers and cuts come and go, with a fake engine and virtual time."""

import struct
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager

import attrs
import pytest
import trio

from swarmtui.agent.task.executor import TaskRejected
from swarmtui.engine import delay_program
from swarmtui.engine.api import EngineRefused
from swarmtui.engine.delayed_peers import DELAY_IMAGE
from swarmtui.host.faults import InvalidFault
from swarmtui.host.network.between_containers import cuts, faults
from swarmtui.host.network.between_containers.faults import POLL_INTERVAL_S, RETRY_S, ContainerFaults
from swarmtui.host.network.between_containers.peers import Sender
from swarmtui.host.network.containers import Address, Container
from swarmtui.host.network.coverage import Coverage
from swarmtui.objects.faults.traffic import Delay, End, EndKind, TaskPlace, TrafficRule
from swarmtui.objects.networks import NetworkAttachment, NetworkSpec
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ContainerSpec, ServiceSpec, TaskSpec
from swarmtui.objects.states import Runtime
from tests.agent.fakes import make_task


def cut(*sides: str, **more: object) -> TrafficRule:
    return TrafficRule(tuple(tuple(End(EndKind.SERVICE, name) for name in side.split()) for side in sides), **more)


class FakeContainers:
    """Fake containers, whose IDs are a service name and a number. `blocked` holds each one's blocked addresses."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.containers: dict[str, Container] = {}
        self.blocked: dict[str, set[str]] = {}
        self.broken: set[str] = set()
        self.has_image = True
        self.pulls = self.refusals = 0
        self.events: list[str] = []
        self.cuts = ContainerFaults("cluster", self._list, lambda task: TaskPlace.of(task, "n1"), self.events.append)
        monkeypatch.setattr(cuts, "set_blocked_peers", self._set)
        monkeypatch.setattr(faults, "ensure_images", self._have_image)
        for number, name in enumerate(("web", "db", "third"), start=2):
            self.start(f"{name}1", f".{number}")

    def start(self, id: str, ip: str, *, network: str = "net", is_task: bool = True) -> None:
        task = make_task(id, service_name=id[:-1]) if is_task else None
        self.containers[id] = Container(id, "unix:///nowhere", task, {network: ip}, (Address(network, ip),), id)

    def stop(self, id: str) -> None:
        del self.containers[id]
        self.blocked.pop(id, None)

    def set_paused(self, id: str, is_paused: bool) -> None:
        self.containers[id] = attrs.evolve(self.containers[id], is_paused=is_paused)

    async def set_rules(self, *rules: TrafficRule) -> None:
        self.cuts.set_rules(rules)
        await self.cuts.wait_settled()

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self.cuts.run)
            yield
            nursery.cancel_scope.cancel()

    async def _list(self) -> list[Container]:
        await trio.lowlevel.checkpoint()
        return list(self.containers.values())

    async def _set(self, engine: object, id: str, addresses: Iterable[str], cluster_id: str) -> None:
        await trio.sleep(0.1)
        if id in self.containers and self.containers[id].is_paused:  # as on Podman
            self.refusals += 1
            raise EngineRefused(500, "some dependencies are not started")
        if id in self.broken and addresses:
            raise EngineRefused(500, "operation not permitted")
        self.blocked[id] = set(addresses)
        if not addresses:
            del self.blocked[id]

    async def _have_image(self, engine: object, spec: ContainerSpec, *_: object) -> None:
        await trio.lowlevel.checkpoint()
        if not self.has_image or spec.image == DELAY_IMAGE:
            self.pulls += spec.pull_policy != "never"
            raise TaskRejected("no such image")


@pytest.fixture
def containers(monkeypatch: pytest.MonkeyPatch) -> FakeContainers:
    return FakeContainers(monkeypatch)


async def test_a_stopped_containers_address_stays_blocked_until_another_gets_it(
    containers: FakeContainers, autojump_clock
) -> None:
    async with containers.running():
        await containers.set_rules(cut("web", "db"))
        assert containers.blocked == {"web1": {".3"}, "db1": {".2"}}
        containers.stop("db1")
        await trio.sleep(2 * POLL_INTERVAL_S)
        assert containers.blocked == {"web1": {".3"}}
        containers.start("other1", ".3", is_task=False)
        containers.start("db2", ".5")
        await trio.sleep(2 * POLL_INTERVAL_S)
        assert containers.blocked == {"web1": {".5"}, "db2": {".2"}}
        assert containers.events == ["the cut now applies to db.1; packets may have passed while it started"]
        await containers.set_rules()
        assert containers.blocked == {}


@pytest.mark.parametrize(
    ("id", "ip", "one_way", "has_missed"),
    [
        ("db2", ".3", False, False),
        ("db2", ".5", False, True),
        ("db2", ".5", True, True),
        ("third2", ".5", False, False),
    ],
)
async def test_a_cut_warns_of_a_container_that_started_before_its_peers_blocked_it(
    containers: FakeContainers, autojump_clock, id: str, ip: str, one_way: bool, has_missed: bool
) -> None:
    rule = cut("web", "db", one_way=one_way)
    async with containers.running():
        await containers.set_rules(rule)
        assert containers.cuts.gaps(rule) == []
        containers.stop(f"{id[:-1]}1")
        containers.start(id, ip)
        await trio.sleep(3 * POLL_INTERVAL_S)
        assert [gap.partition(",")[0] for gap in containers.cuts.gaps(rule)] == [
            "db.1 started during this fault"
        ] * has_missed
        await containers.set_rules()
        await containers.set_rules(rule)
        assert containers.cuts.gaps(rule) == []


async def test_a_one_way_cut_blocks_only_the_sender_and_only_on_its_networks(
    containers: FakeContainers, autojump_clock
) -> None:
    containers.start("db2", ".9", network="other")
    async with containers.running():
        await containers.set_rules(cut("web", "db", one_way=True), cut("web", "third", refuses=True))
        assert containers.blocked == {"web1": {".3"}}


async def test_a_cut_that_fails_on_one_side_is_refused_and_reverted(containers: FakeContainers, autojump_clock) -> None:
    containers.broken = {"db1"}
    async with containers.running():
        with pytest.raises(InvalidFault, match="operation not permitted"):
            await containers.cuts.prepare(cut("web", "db"))
        assert (containers.blocked, containers.cuts.failure) == ({}, "")


async def test_a_heal_while_the_helpers_run_is_not_lost(containers: FakeContainers, autojump_clock) -> None:
    async with containers.running():
        containers.cuts.set_rules([cut("web", "db")])
        await trio.sleep(0.05)
        await containers.set_rules()
        await trio.sleep(POLL_INTERVAL_S)
        assert containers.blocked == {}


async def test_a_missing_helper_is_pulled_once_and_used_when_it_appears(
    containers: FakeContainers, autojump_clock
) -> None:
    containers.has_image = False
    async with containers.running():
        await containers.set_rules(cut("web", "db"))
        await trio.sleep(3 * RETRY_S)
        assert "docker pull busybox" in containers.cuts.failure
        assert (containers.pulls, containers.events) == (1, [f"warning: {containers.cuts.failure}"])
        containers.has_image = True
        await trio.sleep(2 * RETRY_S)
        assert (containers.blocked.keys(), containers.cuts.failure) == ({"web1", "db1"}, "")


async def test_a_missing_delay_image_does_not_prevent_applying_or_healing_a_cut(
    containers: FakeContainers, autojump_clock
) -> None:
    delay = cut("web", "third", delay=Delay(5))
    async with containers.running():
        await containers.set_rules(delay, cut("web", "db"))
        assert containers.blocked == {"web1": {".3"}, "db1": {".2"}}
        await containers.set_rules(delay)
        assert containers.blocked == {}
        assert containers.cuts.failure.startswith("cannot delay the traffic between containers: the helper image py")


def test_the_latest_delay_applies_to_each_direction() -> None:
    web, db, third = (TaskPlace("n1", name, "1") for name in ("web", "db", "third"))
    rules = [cut("web", "db", delay=Delay(5)), cut("db", "web", delay=Delay(9), one_way=True), cut("web", "third")]
    container = Container("id", "", None, {})
    assert Sender(container, web, {".3": db, ".4": third}).delayed(rules) == {".3": Delay(5)}
    assert Sender(container, db, {".2": web, ".4": third}).delayed(rules) == {".2": Delay(9)}
    assert Sender(container, web, {".3": db}).delayed([*rules, cut("web", "db")]) == {}
    assert Sender(container, None, {".2": web, ".3": db}).delayed(rules) == {}


def coverage() -> Coverage:
    specs = {
        "web": ContainerSpec(),
        "db": ContainerSpec(),
        "apart": ContainerSpec(networks=(NetworkAttachment(NetworkSpec("back")),)),
        "sidecar": ContainerSpec(network_mode="service:web"),
        "native": ContainerSpec(network_mode="host"),
    }
    services = {
        name: Service(id=name, spec=ServiceSpec(name, task_template=TaskSpec(spec, runtime=Runtime.CONTAINER)))
        for name, spec in specs.items()
    }
    return Coverage(services, {""})


@pytest.mark.parametrize(
    ("rule", "refusal"),
    [
        (cut("web", "db", resets=True), "cannot be reset: db and web"),
        (cut("web", "apart", delay=Delay(5)), "apart and web share no network"),
        (cut("sidecar", "db", delay=Delay(5)), "sidecar shares the network of web"),
        (cut("web", "apart"), "apart and web share no network"),
        (cut("sidecar", "db"), "sidecar shares the network of web"),
        (cut("native", "db"), "native has network_mode host"),
    ],
)
def test_a_fault_that_no_helper_could_apply_is_refused(rule: TrafficRule, refusal: str) -> None:
    assert refusal in coverage().why_refused(rule)


def test_a_partition_warns_only_of_a_sidecar_on_another_side_than_its_service() -> None:
    places = [TaskPlace("n1", name, "1") for name in ("web", "db", "sidecar")]
    for side, count in (("web", 1), ("web sidecar", 0)):
        rule = cut(side, "", has_rest=True)
        assert coverage().why_refused(rule) == ""
        assert len(list(coverage().gap_warnings(rule, places, ()))) == count


async def test_a_paused_container_that_cannot_be_changed_is_cut_or_healed_when_it_resumes(
    containers: FakeContainers, autojump_clock
) -> None:
    async def resume_later() -> None:
        await trio.sleep(2 * RETRY_S)
        containers.set_paused("db1", False)
        await trio.sleep(2 * POLL_INTERVAL_S)

    async with containers.running():
        containers.set_paused("db1", True)
        await containers.cuts.prepare(cut("web", "db"))
        await containers.set_rules(cut("web", "db"))
        assert containers.blocked == {"web1": {".3"}}
        await resume_later()
        assert containers.blocked == {"web1": {".3"}, "db1": {".2"}}
        containers.set_paused("db1", True)
        await containers.set_rules()
        assert (containers.blocked, containers.cuts.failure) == ({"db1": {".2"}}, "")
        await resume_later()
    assert (containers.blocked, containers.events, containers.refusals) == ({}, [], 2)


@pytest.mark.parametrize(
    "ip_header", [b"\x45" + bytes(8) + b"\x06" + bytes(10), b"\x60" + bytes(5) + b"\x06" + bytes(33)]
)
@pytest.mark.parametrize(
    ("flags", "data", "counts"),
    [(0x02, b"", True), (0x18, b"x", True), (0x10, b"", False), (0x11, b"", False), (0x04, b"", False)],
    ids=["connect", "data", "keepalive", "close", "reset"],
)
def test_a_delayed_packet_counts_only_if_it_connects_or_has_data(ip_header, flags, data, counts) -> None:
    tcp_header = struct.pack("!HH8xBB18x", 4000, 80, 8 << 4, flags)  # with 12 bytes of options
    assert delay_program._tcp_ports(ip_header + tcp_header + data) == ((4000, 80) if counts else None)
