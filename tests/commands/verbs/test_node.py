"""The `node` commands, `status` and `ps`."""

import attrs
import pytest

from swarmtui.commands.framework.errors import CommandFailed, SomeFailed, WrongUsage
from swarmtui.commands.framework.output import Document, Inspection, Line, Listing
from swarmtui.health.managers.assessment import Quorum
from swarmtui.objects.states import Availability
from swarmtui.wire.host_calls import PublishedPort
from tests.commands.fakes import FakeCluster


async def test_ls_shows_dockers_columns(run_command, cluster):
    cluster.states = {"n3": "down"}
    (listing,) = (await run_command("node ls")).items
    assert isinstance(listing, Listing)
    assert [column.heading for column in listing.columns] == [
        "ID",
        "HOSTNAME",
        "STATUS",
        "AVAILABILITY",
        "MANAGER STATUS",
        "ENGINE VERSION",
    ]
    assert [row.values["ManagerStatus"] for row in listing.rows] == ["Leader", "Reachable", "Unreachable", ""]
    assert listing.rows[0].values == {
        "ID": cluster.manifest.nodes[0].id,
        "Hostname": "n1",
        "Status": "Ready",
        "Availability": "Active",
        "ManagerStatus": "Leader",
        "Self": True,
        "EngineVersion": "0.1.0",
    }


async def test_self_means_the_manager_that_responded(run_command, cluster):
    cluster.leader = "n2"
    (listing,) = (await run_command("node ls")).items
    assert [row.values["Self"] for row in listing.rows] == [False, True, False, False]
    ids = [node.id for node in cluster.manifest.nodes]
    assert [row.cell("ID") for row in listing.rows] == [ids[0], f"{ids[1]} *", ids[2], ids[3]]
    (inspection,) = (await run_command("node inspect self")).items
    assert [found["ID"] for found in inspection.objects] == [ids[1]]
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web --replicas 4 -- sleep 1")
    (listing,) = (await run_command("node ps self")).items
    assert [row.values["Name"] for row in listing.rows] == ["web.2"]


@pytest.mark.parametrize(
    ("words", "sentence"),
    [
        ("node ls --filter role=maneger", "invalid filter 'role=maneger'; did you mean manager?"),
        ("node ls --filter membership=x", "invalid filter 'membership=x'; valid: accepted, pending"),
        ("service ls --filter mode=globl", "invalid filter 'mode=globl'; did you mean global?"),
        ("ps --filter desired-state=x", "invalid filter 'desired-state=x'; valid: running, shutdown"),
    ],
)
async def test_a_filter_that_can_match_nothing_is_refused(run_command, words, sentence):
    with pytest.raises(WrongUsage) as wrong:
        await run_command(words)
    assert str(wrong.value).startswith(sentence)


async def test_ls_filters_by_role_label_name_and_membership(run_command):
    for words, count in (("role=worker", 1), ("node.label=zone=b", 1), ("name=n2", 1), ("membership=accepted", 4)):
        (listing,) = (await run_command(f"node ls --filter {words}")).items
        assert len(listing.rows) == count, words


async def test_node_inspect_prints_the_engine_apis_json(run_command):
    (inspection,) = (await run_command("node inspect leader n4")).items
    assert isinstance(inspection, Inspection)
    first, second = inspection.objects
    assert first["Description"]["Hostname"] == "n1"
    assert first["ManagerStatus"] == {"Leader": True, "Reachability": "reachable", "Addr": "127.0.0.1:7101"}
    assert "ManagerStatus" not in second
    (pretty,) = (await run_command("node inspect --pretty n1")).items
    assert "Reachability:" in pretty.pretty
    with pytest.raises(SomeFailed):
        await run_command("node inspect n1 n9")


async def test_update_changes_labels_and_availability(run_command, cluster):
    out = await run_command("node update --label-add disk=ssd --label-rm zone --availability pause n2")
    assert out.items == [Line("n2")]
    spec = cluster.find_node("n2").spec
    assert (spec.labels, spec.availability) == ({"disk": "ssd"}, Availability.PAUSE)
    with pytest.raises(CommandFailed, match="key 'zone' doesn't exist in node's labels"):
        await run_command("node update --label-rm zone n2")


async def test_drain_and_activate_are_idempotent(run_command, cluster):
    assert (await run_command("drain n2 leader")).items == [Line("n2"), Line("n1")]
    assert cluster.find_node("n2").spec.availability is Availability.DRAIN
    written = len(cluster.transactions)
    await run_command("drain n2")
    assert len(cluster.transactions) == written
    await run_command("activate n2")
    assert cluster.find_node("n2").spec.availability is Availability.ACTIVE
    with pytest.raises(CommandFailed, match="no such node: n9"):
        await run_command("drain n9")
    with pytest.raises(SomeFailed):
        await run_command("drain n9 n3")
    assert cluster.find_node("n3").spec.availability is Availability.DRAIN


async def test_ps_selects_tasks_by_node_service_and_slot(run_command, cluster):
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web --replicas 4 -- sleep 1")
    (listing,) = (await run_command("node ps n2 n3")).items
    assert [row.values["Name"] for row in listing.rows] == ["web.2", "web.3"]
    (listing,) = (await run_command("node ps")).items
    assert len(listing.rows) == 4
    for words, names in (("ps", 4), ("ps n2", 1), ("ps web", 4), ("ps web.3", 1), ("ps --filter node=n1", 1)):
        (listing,) = (await run_command(words)).items
        assert len(listing.rows) == names, words


async def test_ps_hides_replaced_tasks_without_all(run_command, cluster):
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web -- sleep 1")
    task = cluster.store.tasks()[0]
    over = attrs.evolve(task.status, state=task.status.state.COMPLETE, pid=0)
    cluster.add_task(
        attrs.evolve(task, id="old".ljust(25, "o"), status=over, desired_state=task.desired_state.SHUTDOWN)
    )
    (listing,) = (await run_command("ps")).items
    assert len(listing.rows) == 1
    (listing,) = (await run_command("ps -a --no-trunc")).items
    assert [row.cell("Name") for row in listing.rows] == [f"web.1.{task.id}", f" \\_ web.1.{'old'.ljust(25, 'o')}"]
    for words, names in (("ps -a web.1", 2), ("ps web.1", 1), (f"ps -a {task.id}", 1), (f"ps -a {task.id[:8]}", 1)):
        (listing,) = (await run_command(words)).items
        assert len(listing.rows) == names, words


async def test_status_and_raft_state_say_whose_disk_refuses_writes(run_command, cluster, monkeypatch):
    full = "n2's disk has 5 bytes free, 67108864 are kept in reserve; free some space"
    healthy = await cluster.status()
    rows = [attrs.evolve(row, disk=full if row.name == "n2" else "") for row in healthy.nodes]

    async def status():
        return attrs.evolve(healthy, nodes=rows)

    monkeypatch.setattr(cluster, "status", status)
    (document,) = (await run_command("status")).items
    assert document.value["headline"] == "n2 CANNOT WRITE"
    assert f"NOTE: {full}; see: swarmtui explain n2" in document.text.splitlines()
    assert [node["disk"] for node in document.value["nodes"]] == ["", full, "", ""]
    report = cluster._report
    monkeypatch.setattr(cluster, "_report", lambda name: attrs.evolve(report(name), disk=full if name == "n2" else ""))
    (listing,) = (await run_command("raft state")).items
    assert [row.values["disk"] for row in listing.rows] == [None, full, None]


async def test_status_starts_with_health_leader_and_fault_tolerance(run_command, cluster):
    (document,) = (await run_command("status")).items
    assert isinstance(document, Document)
    assert document.text.splitlines()[:2] == [
        "dev: HEALTHY, leader n1, term 7",
        "3 of 3 managers reachable, 2 needed: 1 may fail",
    ]
    assert max(len(line) for line in document.text.splitlines()) <= 79  # fits an 80-column terminal
    assert set(document.value) == {
        "cluster",
        "name",
        "term",
        "leader",
        "quorum",
        "stale",
        "cuts",
        "healthy",
        "headline",
        "problems",
        "notes",
        "nodes",
        "services",
        "tasks",
        "faults",
        "ports",
    }
    assert document.value["quorum"] == {"voters": 3, "needed": 2, "reachable": 3, "held": True, "known": True}


@pytest.mark.parametrize(
    ("states", "leader", "words"),
    [
        ({"n3": "down"}, "n1", "AT RISK, leader n1"),
        ({"n2": "down", "n3": "down"}, None, "NO QUORUM, no leader"),
    ],
)
async def test_status_reports_a_quorum_at_risk_or_lost(run_command, cluster, states, leader, words):
    cluster.states, cluster.leader = states, leader
    (document,) = (await run_command("status")).items
    assert words in document.text


def with_second_node(status, **changes):
    first, second, *others = status.nodes
    return (first, attrs.evolve(second, **changes), *others)


async def test_status_reports_an_unknown_quorum_as_unknown(run_command, cluster):
    """On a busy machine, slow responses must not be reported as a lost quorum."""
    plain = cluster.status

    async def status():
        known = await plain()
        quorum = Quorum(3, 2, 1, held=False, known=False)
        return attrs.evolve(known, quorum=quorum, leader=None, nodes=with_second_node(known, state="unknown"))

    cluster.status = status
    (document,) = (await run_command("status")).items
    assert document.text.splitlines()[:2] == [
        "dev: NOT KNOWN, term 7",
        "1 of 3 managers reachable, 2 needed: quorum unknown; try again",
    ]
    assert "swarmtui restart" not in document.text
    (listing,) = (await run_command("node ls")).items
    assert listing.rows[1].values["ManagerStatus"] == "Unknown"


async def test_status_shows_notes_on_nodes_and_ports(run_command, cluster):
    plain = cluster.status

    async def status():
        known = await plain()
        nodes = with_second_node(known, why="cannot listen on 127.0.0.1:7102")
        return attrs.evolve(known, nodes=nodes)

    await run_command("service create -d --name web --publish 8080:auto -- sleep 1")
    cluster.host.published = (PublishedPort(8080, "web", trouble="taken"),)
    cluster.status = status
    (document,) = (await run_command("status")).items
    assert "NOTE: n2: cannot listen on 127.0.0.1:7102\n" in document.text
    assert "port 8080 of web is not listening: taken; free it" in document.text


@pytest.mark.parametrize("line", ["drain n2", "node update --availability drain n2"])
async def test_a_drain_names_the_services_whose_tasks_are_not_replaced(run_command, cluster, line):
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web --replicas 3 -- sleep 1")
    await run_command("service create -d --name db --replicas 3 --restart-condition none -- sleep 1")
    _, note = (await run_command(line)).items
    assert note.text.startswith("db loses 1 task")
    assert note.text.endswith("swarmtui restart db")
