"""`stats` on a Docker swarm: which context measures a task, and what is shown if none can."""

import pytest

from swarmtui.docker_swarm import usage
from tests.commands.docker_swarm.shell import Shell
from tests.docker_swarm.fake_containers import MIB, container_of, limit_memory, report_usage, samples
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

FIGURES = ("CPUPerc", "MemUsage", "MemPerc", "BlockIO", "NetIO", "PIDs")
STATS = "stats --no-stream --format json"


@pytest.fixture
def nodes(fake_swarm, fake_nodes, monkeypatch):
    """The nodes n1 to n4, each of which runs the task of `web` with its number."""
    monkeypatch.setattr(usage, "FIRST_INTERVAL_S", 0)
    fake_swarm.add_service("web", 4)
    for number, engine in enumerate(fake_nodes, start=1):
        report_usage(engine, cores=number / 10, memory_bytes=number * 16 * MIB)
    return fake_nodes


def unmeasured(result):
    return [row["Name"] for row in result.json if {row[name] for name in FIGURES} == {"–"}]


def test_each_task_is_measured_by_two_samples_through_its_nodes_context(fake_swarm, nodes, monkeypatch):
    limit_memory(fake_swarm, "web", 128 * MIB)
    result = Shell("n1,n2,n3,n4", monkeypatch)(STATS)
    assert [(row["Name"], row["Node"], row["CPUPerc"], row["MemUsage"], row["MemPerc"]) for row in result.json] == [
        ("web.1", "n1", "10.00%", "16MiB / 128MiB", "12.50%"),
        ("web.2", "n2", "20.00%", "32MiB / 128MiB", "25.00%"),
        ("web.3", "n3", "30.00%", "48MiB / 128MiB", "37.50%"),
        ("web.4", "n4", "40.00%", "64MiB / 128MiB", "50.00%"),
    ]
    assert result.json[0].keys() == {*FIGURES, "Container", "ID", "Name", "Node", "Restarts"}
    assert not result.err
    for engine, task in zip(nodes, fake_swarm.tasks_of("web"), strict=True):
        assert samples(engine) == {container_of(task): 2}
    assert nodes[3].requests[-1].query == {"stream": "false", "one-shot": "true"}


def test_only_the_targets_are_measured_and_the_default_limit_is_the_nodes_memory(fake_swarm, nodes, monkeypatch):
    shell = Shell("n1,n2,n4", monkeypatch)
    result = shell(f"{STATS} --no-trunc web.1 n4")
    first, *_, last = fake_swarm.tasks_of("web")
    assert [(row["ID"], row["MemUsage"]) for row in result.json] == [
        (first["ID"], "16MiB / 4GiB"),
        (last["ID"], "64MiB / 4GiB"),
    ]
    assert not result.err
    assert not samples(nodes[1])
    assert "no such" in shell("stats nothing", expect=1).err


def test_a_task_on_an_unnamed_node_has_no_figures_and_the_context_to_add_is_named(nodes, monkeypatch):
    result = Shell("n1,n2", monkeypatch)(STATS)
    assert unmeasured(result) == ["web.3", "web.4"]
    assert "add contexts for n3, n4, as in: --docker n1,n2,CONTEXT" in result.err
    assert not nodes[2].requests


def test_a_dead_node_is_called_down_and_its_task_has_no_figures(fake_swarm, nodes, monkeypatch):
    fake_swarm.kill_node("n4")
    nodes[3].disconnect()
    result = Shell("n1,n2,n3,n4", monkeypatch)(STATS)
    assert unmeasured(result) == ["web.4"]
    assert "no figures for n4, which is down" in result.err
    assert "add a context" not in result.err


@pytest.mark.parametrize(
    ("answer", "note"),
    [
        ((404, {"message": "No such container"}), ""),
        ((200, {"read": "0001-01-01T00:00:00Z", "memory_stats": {}, "cpu_stats": {"cpu_usage": {}}}), ""),
        ((500, {"message": "cgroups are not mounted"}), "no figures for n4: cgroups are not mounted"),
    ],
    ids=["removed", "ended", "failing"],
)
def test_a_container_that_cannot_be_measured_never_shows_zero(nodes, monkeypatch, answer, note):
    nodes[3].intercept = lambda request: answer if request.path.endswith("/stats") else None
    result = Shell("n1,n2,n3,n4", monkeypatch)(STATS)
    assert unmeasured(result) == ["web.4"]
    assert result.err.strip() == note


def test_a_real_tasks_memory_is_what_docker_reports(one_node_swarm, real_shell):
    one_node_swarm.create_service("hog", "--limit-memory=64m", command="dd if=/dev/zero bs=32M count=1 | sleep 1000")
    wait_for(lambda: one_node_swarm.running_tasks("hog"), "its task")

    # The containers of earlier tests may still be stopping.
    (container,) = one_node_swarm.docker("ps", "--quiet", "--filter=label=com.docker.swarm.service.name=hog").split()

    def by_docker():
        return one_node_swarm.docker("stats", "--no-stream", "--format", "{{.MemUsage}} {{.PIDs}}", container)

    def agrees():
        expected = by_docker()
        shown = real_shell("stats --no-stream --format '{{.MemUsage}} {{.PIDs}}' hog").out.strip()
        return shown == expected and float(shown.partition("MiB")[0]) >= 32

    wait_for(agrees, "the same figures")


def test_a_stack_stands_for_its_services(fake_swarm, nodes, monkeypatch):
    for name in ("shop_api", "shop_db"):
        fake_swarm.add_service(name, stack="shop")
    assert [row["Name"] for row in Shell("n1", monkeypatch)(f"{STATS} shop").json] == ["shop_api.1", "shop_db.1"]


def test_a_node_that_accounts_no_memory_still_shows_cpu_and_processes(nodes, monkeypatch):
    with_memory = nodes[0].intercept

    def without_memory(request):
        answer = with_memory(request)
        return answer and (200, answer[1] | {"memory_stats": {}})

    nodes[0].intercept = without_memory
    (row,) = Shell("n1", monkeypatch)(f"{STATS} web.1").json
    assert (row["CPUPerc"], row["PIDs"], row["MemUsage"], row["MemPerc"]) == ("10.00%", "3", "–", "–")
