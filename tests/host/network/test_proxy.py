"""Network faults apply to published ports.

The callers are real processes, found with `sock_diag` and with psutil. The test process itself serves `web`, and also
acts as the caller from outside the cluster.
"""

import math
import socket
import sys

import attrs
import pytest
import trio

from swarmtui.host.ports import forwarding
from swarmtui.objects.faults.traffic import OUTSIDE, Delay, TrafficRule
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ContainerSpec, PortConfig, Runtime, ServiceSpec, TaskSpec
from swarmtui.wire.host_calls import Bypass
from tests.host.network.proxy_scene import QUIET_S, Scene, send_and_close
from tests.host.network.proxy_scene import scene as scene
from tests.objects.traffic_samples import sides
from tests.support.waiting import until


@pytest.mark.parametrize("sign", ["mark", "session", *["label"] * (sys.platform == "linux")])
async def test_a_cut_holds_only_the_open_and_new_connections_of_its_service(scene: Scene, sign: str) -> None:
    app, worker = await scene.start("app", sign), await scene.start("worker", sign)
    await scene.call(app, "before")
    await scene.until_received(b"before")

    await scene.cut("app", "web")
    assert scene.fault.held == 1
    await app.do("send('held')")
    await scene.call(app, "held")
    await scene.until_held(2)
    await scene.call(worker, "worker")
    await scene.until_received(b"before", b"worker")
    await scene.web.get(b"outside")  # this caller half-closes at once
    await scene.until_received(b"before", b"worker", b"outside")

    await scene.heal()
    await scene.until_received(b"before", b"worker", b"outside", b"held", b"held")


async def test_an_unmarked_child_belongs_to_its_parents_task(scene: Scene) -> None:
    app = await scene.start("app")
    await scene.cut("app", "web")
    child = f"import socket; s = socket.create_connection(('127.0.0.1', {scene.web.port})); s.send(b'x'); s.recv(1)"
    await app.do(f"__import__('subprocess').Popen([sys.executable, '-c', {child!r}], env={{}}, start_new_session=True)")
    await scene.until_held(1)
    assert not scene.received
    await scene.set(scene.table.heal().add_traffic_fault(TrafficRule(sides("worker", "web")), 0.0))
    await scene.until_received(b"x")  # an unknown caller would still be held


@pytest.mark.slow
@pytest.mark.any_user
async def test_none_of_200_calls_that_send_and_close_crosses_a_cut(scene: Scene) -> None:
    app = await scene.start("app")
    await scene.cut("app", "web")
    await app.do(f"send_and_close({scene.web.port}, 200)")
    await scene.until_held(200)
    assert not scene.received


async def test_the_data_of_a_caller_that_may_not_have_been_cut_off_is_delivered_after_healing(scene: Scene) -> None:
    await scene.start("app")
    await scene.cut("app", "web")
    send_and_close(scene.web.port, b"note")
    await scene.until_held(1)
    await scene.heal()
    await scene.until_received(b"note")


@pytest.mark.parametrize("effect", [{}, {"refuses": True}, {"delay": Delay(60_000.0)}], ids=["cut", "refuse", "delay"])
async def test_an_unidentified_caller_is_counted_separately_and_its_data_is_delivered(scene: Scene, effect) -> None:
    await scene.start("app")
    await scene.add(TrafficRule(sides("app", "web"), **effect))
    send_and_close(scene.web.port, b"note")
    await until(lambda: scene.fault.unidentified == 1, "the fault meets the connection", 30)
    assert (scene.fault.connections, scene.fault.warnings, scene.received) == (0, (), [])
    assert "could not be identified" in scene.miss
    await scene.web.network.survey()
    assert sum("could not be identified" in text for text in scene.web.event_texts) == 1
    scene.web.network.proxy.reset_held_connections()
    await scene.heal()
    await scene.until_received(b"note")


async def test_a_reset_spares_an_unidentified_caller_that_may_be_outside_the_fault(scene: Scene) -> None:
    await scene.start("app")
    await scene.add(TrafficRule(sides("app", "web"), Delay(60_000.0)))
    send_and_close(scene.web.port, b"note")
    await until(lambda: scene.fault.unidentified == 1, "the data is delayed", 30)
    await scene.add(TrafficRule(sides("app", "web"), resets=True))
    assert (scene.fault.connections, scene.fault.unidentified) == (0, 1)
    await scene.heal()
    await scene.until_received(b"note")


async def test_an_unidentified_process_passes_a_fault_that_names_only_containers(scene: Scene) -> None:
    template = TaskSpec(ContainerSpec("image"), runtime=Runtime.CONTAINER)
    scene.web.view.services["app"] = Service(id="app", spec=ServiceSpec("app", task_template=template))
    scene.web.network.proxy.set_rules({1: TrafficRule(sides("app", "web"))})
    send_and_close(scene.web.port, b"note")
    await scene.until_received(b"note")


async def test_a_call_that_closes_at_once_is_dropped_if_every_possible_caller_is_refused(scene: Scene) -> None:
    await scene.add(TrafficRule(sides(OUTSIDE, "web"), refuses=True))
    send_and_close(scene.web.port, b"refused")
    await until(lambda: scene.fault.unidentified == 1, "the fault meets the connection", 30)
    await scene.until_no_connections()
    assert not scene.received


async def test_a_call_that_closes_at_once_is_dropped_if_every_possible_caller_is_cut_off(scene: Scene) -> None:
    await scene.cut(OUTSIDE, "web")
    send_and_close(scene.web.port, b"abandoned")
    await scene.until_held(1)
    await scene.heal()
    await scene.until_no_connections()
    assert not scene.received


async def test_only_a_connection_that_was_both_opened_and_closed_during_a_cut_is_dropped(scene: Scene) -> None:
    app = await scene.start("app")
    await scene.call(app, "before")
    await scene.until_received(b"before")
    await scene.cut("app", "web")
    await app.do("send('established')")
    await scene.call(app, "abandoned")
    await scene.call(app, "half-closed")
    await scene.until_held(3)
    await app.do("[connections[0].close(), connections[1].close(), connections[2].shutdown(socket.SHUT_WR)]")
    await scene.heal()
    await scene.until_no_connections()
    assert sorted(data for _, data in scene.received) == [b"before", b"established", b"half-closed"]


@pytest.mark.slow
@pytest.mark.any_user
async def test_the_outside_is_cut_off_only_by_name(scene: Scene) -> None:
    app = await scene.start("app")
    await scene.set(scene.table.add_traffic_fault(TrafficRule((*sides("web"), ()), has_rest=True), 0.0))
    await scene.web.get(b"unnamed")
    await scene.heal()
    await scene.cut(OUTSIDE, "web")
    async with await trio.open_tcp_stream("127.0.0.1", scene.web.port) as outside:
        await outside.send_all(b"named")
        await scene.until_held(1)
        await scene.call(app, "task")
        await scene.until_received(b"unnamed", b"task")
        assert scene.fault.connections == 1
        await scene.heal()
        await scene.until_received(b"unnamed", b"task", b"named")


async def test_a_held_connection_is_idle_until_it_sends(scene: Scene) -> None:
    app = await scene.start("app")
    await scene.call(app, "before")
    await scene.until_received(b"before")
    await scene.cut("app", "web")
    await until(lambda: (scene.fault.connections, scene.fault.idle) == (1, 1), "its last data is acknowledged")
    assert "had nothing to send" in scene.miss
    await app.do("[send('x'), connections[0].close()]")
    await until(lambda: (scene.fault.connections, scene.fault.idle) == (1, 0), "it has something to send")
    assert not scene.miss


@pytest.mark.parametrize("ending", ["close", "reset", "heal"])
async def test_a_connection_that_leaves_a_cut_without_having_sent_stays_idle(scene: Scene, ending: str) -> None:
    app = await scene.start("app")
    await scene.call(app, "before")
    await scene.until_received(b"before")
    await scene.add(TrafficRule(sides("app other", "web"), has_rest=True))
    if ending == "close":
        await app.do("connections[0].close()")
    elif ending == "reset":
        await scene.add(TrafficRule(sides("app", "web"), resets=True))
        await scene.until_no_connections()
        await scene.set(scene.table.undo())
    else:
        await scene.set(scene.table.heal_services(sides("app")[0], ()))
    assert "had nothing to send" in scene.miss


async def test_a_delay_does_not_count_an_end_of_file(scene: Scene) -> None:
    app = await scene.start("app")
    await scene.call(app, "before")
    await scene.until_received(b"before")
    await scene.add(TrafficRule(sides("app", "web"), Delay(1.0)))
    await app.do("connections[0].close()")
    await scene.until_no_connections()
    assert "affected no connection" in scene.miss


@pytest.mark.parametrize(("later", "is_missed"), [(("app", "web"), True), (("web", "app"), False)])
async def test_a_delay_counts_only_where_no_later_one_replaces_it(scene: Scene, later, is_missed: bool) -> None:
    app = await scene.start("app")
    await scene.add(TrafficRule(sides("app", "web"), Delay(2.0)))
    await scene.add(TrafficRule(sides(*later), Delay(1.0), one_way=True))
    await scene.call(app, "call")
    await scene.until_received(b"call")
    assert scene.fault.connections == is_missed
    await scene.set(scene.table.undo())
    assert ("another fault took precedence" in scene.miss, scene.fault.connections) == (is_missed, not is_missed)


@pytest.mark.parametrize("gives_up", [False, True])
async def test_a_refusal_behind_a_cut_counts_only_if_its_caller_outlasts_the_cut(scene: Scene, gives_up: bool) -> None:
    app = await scene.start("app")
    await scene.add(TrafficRule(sides("app", "web"), refuses=True))
    await scene.cut("app", "web")
    await scene.call(app, "held")
    await scene.until_held(1)
    if gives_up:
        await app.do("connections[0].close()")
    await scene.set(scene.table.undo())
    await scene.until_no_connections()
    assert ("another fault took precedence" in scene.miss, scene.fault.connections) == (gives_up, not gives_up)


async def test_a_delay_counts_each_connection_once_and_only_if_it_carries_data(scene: Scene) -> None:
    app, worker = await scene.start("app"), await scene.start("worker")
    await scene.call(app, "idle")
    await scene.until_received(b"idle")
    await scene.add(TrafficRule(sides("app", "web"), Delay(1.0)))
    await scene.call(worker, "other")
    await scene.until_received(b"idle", b"other")
    assert scene.fault.connections == 0
    await scene.call(app, "one")
    await scene.until_received(b"idle", b"other", b"one")
    await app.do("send('two')")
    await scene.until_received(b"idle", b"other", b"one", b"two")
    assert scene.fault.connections == 1


async def test_a_reset_ends_only_the_open_connections_of_its_caller(scene: Scene) -> None:
    app, worker = await scene.start("app"), await scene.start("worker")
    await scene.call(app, "app")
    await scene.until_received(b"app")
    await scene.call(worker, "worker")
    await scene.until_received(b"app", b"worker")
    await scene.add(TrafficRule(sides("app", "web"), resets=True))
    assert await app.do("receive()") == "ConnectionResetError"
    await worker.do("send('still open')")
    await scene.until_received(b"app", b"worker", b"still open")
    await scene.call(app, "new")
    await scene.until_received(b"app", b"worker", b"still open", b"new")
    assert scene.fault.connections == 1


async def test_a_refusal_ends_only_new_connections(scene: Scene) -> None:
    app = await scene.start("app")
    await scene.call(app, "before")
    await scene.until_received(b"before")
    await scene.add(TrafficRule(sides("app", "web"), refuses=True))
    assert scene.fault.connections == 0
    await app.do("send('still open')")
    await scene.until_received(b"before", b"still open")
    assert await app.do(f"receive({scene.web.port})") == "ConnectionResetError"
    await scene.web.get(b"outside")
    await scene.until_received(b"before", b"still open", b"outside")
    assert scene.fault.connections == 1


async def test_a_caller_that_one_replica_refuses_reaches_the_other(scene: Scene) -> None:
    app = await scene.start("app")
    await scene.serve(2)
    await scene.add(TrafficRule(sides("app", "web.1"), refuses=True))
    for _ in range(3):
        await scene.call(app, "call")
    await scene.until_received(*[b"call"] * 3)
    assert {slot for slot, _ in scene.received} == {2}


async def test_a_cut_hides_a_kill_from_its_own_callers_only(scene: Scene) -> None:
    app = await scene.start("app")
    await scene.cut("app", "web")
    scene.web.kill(1)
    await scene.call(app, "held")
    await scene.until_held(1)
    assert await scene.web.outcome() == "reset"
    await scene.heal()
    assert await app.do("receive()") == "ConnectionResetError"


async def test_a_call_from_an_unknown_task_is_held_until_the_host_learns_of_the_task(scene: Scene) -> None:
    await scene.start("app")
    worker = await scene.start("worker")
    del scene.web.view.tasks["worker"]
    await scene.cut("app", "web")
    await scene.call(worker, "early")
    await scene.until_held(1)
    scene.web.view.tasks["worker"] = worker.task
    scene.web.network.on_change()
    await scene.until_received(b"early")


async def test_a_new_connection_goes_to_a_replica_that_its_caller_reaches(scene: Scene) -> None:
    app = await scene.start("app")
    await scene.set(scene.table.partition([["N1"]], 0.0))
    await scene.call(app, "first")
    await scene.until_held(1)
    await scene.serve(2)  # on the caller's node
    for _ in range(3):
        await scene.call(app, "later")
    await until(lambda: len(scene.received) == 4, "all arrive")
    assert {slot for slot, _ in scene.received} == {2}


async def test_a_held_connection_outlasts_the_time_limit_and_its_targets_restart(scene: Scene, monkeypatch) -> None:
    monkeypatch.setattr(forwarding, "TARGET_TIMEOUT_S", QUIET_S)
    app = await scene.start("app")
    await scene.cut("app", "web")
    await scene.call(app, "patient")
    await scene.until_held(1)
    scene.web.crash(1)
    del scene.web.view.tasks["t1"]
    scene.web.ports.on_change()
    await trio.sleep(3 * QUIET_S)
    await scene.serve(1)
    assert scene.fault.held == 1
    await scene.heal()
    await scene.until_received(b"patient")


async def test_a_cut_hides_that_the_targets_node_was_killed(scene: Scene) -> None:
    app = await scene.start("app")
    await scene.call(app, "before")
    await scene.until_received(b"before")
    await scene.cut("app", "web")
    scene.web.dead.add("N1")
    scene.web.ports.on_change()
    assert await app.do(f"__import__('select').select(connections, [], [], {QUIET_S})[0]") == "[]"
    await scene.heal()
    assert await app.do("connections[0].recv(1)") == "b''"


async def test_a_delay_applies_only_to_the_named_caller(scene: Scene) -> None:
    app = await scene.start("app")
    await scene.set(scene.table.add_traffic_fault(TrafficRule(sides("app", "web"), Delay(60_000.0)), 0.0))
    await scene.call(app, "slow")
    await scene.web.get(b"outside")
    await scene.until_received(b"outside")
    await scene.heal()
    await scene.until_received(b"outside", b"slow")


async def test_shutting_down_releases_held_connections(scene: Scene) -> None:
    app = await scene.start("app")
    await scene.cut("app", "web")
    await scene.call(app, "held")
    await scene.until_held(1)
    scene.web.network.release()
    await scene.until_received(b"held")


async def test_no_caller_is_looked_up_unless_a_fault_concerns_the_target(scene: Scene, monkeypatch) -> None:
    monkeypatch.setattr(
        "swarmtui.host.network.callers.find_socket_owners", lambda *_: pytest.fail("a caller was looked up")
    )
    await scene.web.get(b"one")
    await scene.cut("app", "db")
    await scene.web.get(b"two")
    await scene.until_received(b"one", b"two")


@pytest.mark.slow
@pytest.mark.any_user
async def test_a_direct_connection_from_outside_is_reported_once_it_outlasts_a_probe(scene: Scene, monkeypatch) -> None:
    outsider, db = await scene.start("other", "none"), await scene.start("db")
    del scene.web.view.tasks["other"], scene.web.view.services["other"]
    port = int(await db.do("listen()"))
    await outsider.do(f"connect({port})")
    await db.do("accept()")
    with socket.create_connection(("127.0.0.1", port)):  # as the host does when it forwards a port
        await db.do("connections.append(connections[0].accept()[0])")
        await scene.cut(OUTSIDE, "web")
        monkeypatch.setattr("swarmtui.host.network.task_network.PROBE_MAX_S", math.inf)
        await scene.cut(OUTSIDE, "db")
        assert not scene.fault.bypasses
        monkeypatch.setattr("swarmtui.host.network.task_network.PROBE_MAX_S", 0.0)
        await scene.web.network.survey()
        assert scene.fault.bypasses == (Bypass(OUTSIDE, "db.1", port),)

        await outsider.do("connections.pop().close()")
        await scene.heal()
        await scene.cut("db", OUTSIDE)
        assert not scene.fault.bypasses


async def test_a_direct_connection_across_a_fault_is_reported_with_its_remedy(scene: Scene) -> None:
    app, db = await scene.start("app"), await scene.start("db")
    port = int(await db.do("listen()"))
    await app.do(f"connect({port})")
    await db.do("accept()")
    await scene.cut("app", "web")
    assert not scene.fault.warnings

    await scene.cut("app", "db")
    assert scene.fault.bypasses == (Bypass("app.1", "db.1", port),)
    assert scene.fault.gaps[0].startswith("db has no port that swarmtui forwards")

    scene.web.view.tasks["db"] = attrs.evolve(db.task, ports=(PortConfig(6202, port),))
    await scene.cut("db", "app")
    warning = (
        f"app.1 connects to db.1 directly on port {port}, which this fault does not affect; "
        "connect to its published port 6202"
    )
    assert scene.fault.warnings[0] == warning
    assert f"warning: {warning}" in scene.web.event_texts
