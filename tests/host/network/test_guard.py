"""Which callers count as tasks of a temporary cluster."""

import pytest

from swarmtui.datadir.markers.own_ports import OwnPort
from swarmtui.datadir.old_port_uses import OldPortReader, OldPortUse, create_use_file
from swarmtui.datadir.port_watchers import ToldCaller, run_watcher_name
from swarmtui.datadir.temporary_clusters import TemporaryCluster, is_test_of
from swarmtui.engine.api import EngineRefused
from swarmtui.host.network import guard
from swarmtui.host.network.guard import BridgePeer, CallerProcess, Match, Unseen, _running_containers, match_caller
from swarmtui.platforms.task_labels import label_for
from tests.host.network.proxy_scene import Scene, send_and_close
from tests.host.published import published_service

NO, PERHAPS, YES = Match.NO, Match.PERHAPS, Match.YES
ON_BRIDGE = {"Id": "a", "NetworkSettings": {"Networks": {"shared": {"IPAddress": "10.0.0.2"}}}}
ON_HOST = {"Id": "b", "HostConfig": {"NetworkMode": "host"}, "NetworkSettings": {"Networks": {"host": {}}}}
CONTAINERS = ([], [ON_BRIDGE], [ON_BRIDGE, ON_HOST], None)
"""The cluster's containers in each column below. With None, its engine does not answer."""


@pytest.mark.parametrize(
    ("origin", "expected"),
    [
        (CallerProcess(), (NO, NO, NO, NO)),
        (CallerProcess(["dev/n1/t1"], [label_for("dev/n1/t1")]), (NO, NO, NO, NO)),
        (CallerProcess(["", "test/n1/t1"]), (YES, YES, YES, YES)),
        (CallerProcess(["dev/n1/t1", "test/n1/t1.health"]), (YES, YES, YES, YES)),
        (CallerProcess([""], [label_for("test/n1/t1")]), (YES, YES, YES, YES)),
        (CallerProcess(container_id="b"), (NO, NO, YES, PERHAPS)),
        (CallerProcess(container_id="of development"), (NO, NO, NO, PERHAPS)),
        (BridgePeer("10.0.0.2"), (NO, YES, YES, PERHAPS)),
        (BridgePeer("10.0.0.3"), (NO, NO, NO, PERHAPS)),
        (Unseen.HIDDEN, (NO, NO, PERHAPS, PERHAPS)),
        (Unseen.GONE, (PERHAPS, PERHAPS, PERHAPS, PERHAPS)),
    ],
)
def test_a_caller_is_matched_against_the_tasks_of_a_temporary_cluster(origin, expected):
    assert tuple(match_caller(origin, "test", containers) for containers in CONTAINERS) == expected


async def test_a_container_counts_even_before_the_engine_lists_it_as_running():
    class Engine:
        async def list_containers(self, labels):
            states = {"listed": "running", "starting": "created", "reused": "exited", "ended": "exited", "gone": "dead"}
            return [{"Id": id, "State": state} for id, state in states.items()]

        async def inspect(self, id):
            if id == "gone":
                raise EngineRefused(404, "no such container")
            return {"Id": id, "State": {"Running": id != "ended"}}

    assert [one["Id"] for one in await _running_containers(Engine(), "test")] == ["listed", "starting", "reused"]


@pytest.mark.parametrize(
    ("project", "files", "started_in", "belongs"),
    [
        ("shop", "shop", "blog", True),
        ("shop", "shop/tests", "shop/tests", True),
        ("shop/deploy", "shop/tests", "shop", True),
        ("shop", "blog", "shop", True),
        ("shop", "link", "link", True),
        ("shop", "blog", "blog", False),
        ("shop/deploy", "shop/tests", "shop/tests", False),
    ],
)
def test_a_test_belongs_to_the_projects_above_and_below_it(tmp_path, project, files, started_in, belongs):
    for name in ("shop/tests", "shop/deploy", "blog"):
        (tmp_path / name).mkdir(parents=True)
    (tmp_path / "link").symlink_to("shop/tests")
    assert is_test_of(tmp_path / project, tmp_path / files, tmp_path / started_in) is belongs


async def test_a_caller_that_is_gone_is_served_and_the_test_is_warned(monkeypatch, tmp_path):
    test = TemporaryCluster("test", "shop-test", tmp_path / ".swarmtui")
    create_use_file(tmp_path)
    monkeypatch.setattr(guard, "running_temporary_clusters", lambda *_: [test])
    async with published_service() as web:
        scene = Scene(web)
        await scene.serve(1)
        await web.listening()
        for _ in range(20):
            send_and_close(web.port, b"metric")
        await scene.until_received(*[b"metric"] * 20)
    assert OldPortReader(test.directory).take() == [OldPortUse(web.port, is_task=False, count=20)]


@pytest.mark.parametrize(
    ("process", "to_cluster", "to_run"),
    [
        (CallerProcess([""], [0], pids=[9, 8]), None, None),
        (CallerProcess(["first/n1/t1"], [label_for("first/n1/t1")]), None, None),
        (CallerProcess(["", "second/n1/t1"]), ToldCaller(80, label_for("second/n1/t1")), None),
        (CallerProcess(["second/n1/t1.health"]), ToldCaller(80, label_for("second/n1/t1")), None),
        (CallerProcess([""], [label_for("second/n1/t1")]), ToldCaller(80, label_for("second/n1/t1")), None),
        (CallerProcess(container_id="b"), None, None),
        (CallerProcess(pids=[9, 7]), None, ToldCaller(80)),
    ],
)
def test_a_watcher_is_told_only_of_its_own_processes(process, to_cluster, to_run):
    assert guard.caller_for_watcher(process, "second", 80) == to_cluster
    assert guard.caller_for_watcher(process, run_watcher_name(7), 80) == to_run


@pytest.mark.parametrize(
    ("own", "service", "without_dependencies", "is_meant"),
    [
        (OwnPort(5432, "db"), "web", (), False),
        (OwnPort(5432, "db"), "", (), False),
        (None, "web", (), True),  # db is scaled to 0
        (OwnPort(5432, "db"), "web", ("web",), True),
        (OwnPort(5432, "db"), "worker", ("web",), False),
        (OwnPort(5432, "db"), "", ("web",), True),
        (OwnPort(5432, "db", is_served=True), "web", ("web",), False),
    ],
)
def test_a_checkout_gets_through_only_if_it_has_asked_for_the_server(own, service, without_dependencies, is_meant):
    assert guard.is_meant(own, service, without_dependencies) == is_meant
