"""A database keeps its data if the operator follows each refusal, and the runbooks move and restore it."""

import re
from pathlib import Path

import pytest

from swarmtui.objects.volume_pins import pin_of
from tests.docker_swarm.advice.following import Operator, eventually
from tests.docker_swarm.projects import box
from tests.docker_swarm.real_swarm import real_swarm
from tests.support.real_engine.container_engine import why_unavailable

pytestmark = [pytest.mark.release, pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())]

RUNBOOKS = Path(__file__).parents[3] / "docs/guides/swarm-runbooks.md"
DATA = "/var/lib/postgresql/data"
ROWS = f"{DATA}/rows"


@pytest.fixture(scope="module")
def swarm():
    with real_swarm(workers=2) as swarm:
        yield swarm


@pytest.fixture
def operator(swarm, tmp_path):
    yield Operator(tmp_path, swarm, "n1,n2,n3")
    swarm.clear()
    for node in swarm.nodes:
        swarm.docker("node", "update", "--availability=active", node.name)
        eventually(lambda node=node: not node.docker("ps", "--all", "--quiet"), "the containers to be removed")
        node.run("volume", "rm", "shop_db")


def deploy(operator, mount=f"db:{DATA}", expect=0, volume=None, **keys):
    operator.write({"db": box(volumes=[mount], **keys)}, volumes={"db": volume or {}})
    return operator.deploy("--resolve-image=never", "shop", expect=expect)


def deploy_on_n3(operator, mount=f"db:{DATA}"):
    """Start a database that writes its row only as it stops, without a constraint in its file."""
    for name in ("n1", "n2"):
        operator.swarm.docker("node", "update", "--availability=pause", name)
    writes_as_it_stops = f"trap 'sleep 3; echo order-1 > {ROWS}; exit' TERM; sleep 1000 & wait"
    deploy(operator, mount, command=writes_as_it_stops, stop_grace_period="30s")
    for name in ("n1", "n2"):
        operator.swarm.docker("node", "update", "--availability=active", name)


def follow_runbook(operator, title, number=0, expect=0, **replacements):
    section = RUNBOOKS.read_text().partition(f"## {title}\n")[2].partition("\n## ")[0]
    script = re.findall(r"```sh\n(.*?)```", section, re.DOTALL)[number]
    names = replacements | {"m1,m2,m3": "n1,n2,n3", "m2": "n2", "m3": "n3", "postgres:17-alpine": box()["image"]}
    for name, replacement in names.items():
        script = script.replace(name, replacement)
    return operator.paste(f"exec </dev/null\n{script}", expect=expect)


def assert_serves_row(operator, node):
    assert operator.type(f"--write exec shop_db cat {ROWS}") == "order-1\n"
    listing = ("service", "ps", "--filter=desired-state=running", "--format={{.Node}}", "shop_db")
    assert operator.swarm.docker(*listing) == node


def test_the_runbook_moves_a_volume_and_stops_at_one_that_has_files(operator, swarm):
    deploy_on_n3(operator)
    operator.type("--write restart shop_db")
    follow_runbook(operator, "Move a volume")
    deploy(operator)
    assert_serves_row(operator, "n2")
    back = {"context m3": "context n2", "context m2": "context n3"}
    assert "the volume has files" in follow_runbook(operator, "Move a volume", expect=1, **back)
    operator.type("--write scale shop_db=1")
    assert_serves_row(operator, "n2")
    follow_runbook(operator, "Move a volume", 1)
    assert "shop_db" not in swarm.nodes[2].docker("volume", "ls")


def test_the_runbook_restores_the_last_good_backup_on_another_node(operator, swarm):
    deploy_on_n3(operator)
    follow_runbook(operator, "Back up and restore a volume")
    follow_runbook(operator, "Back up and restore a volume", expect=1, **{"context m3": "context n1"})
    swarm.nodes[2].kill()
    try:
        assert 'the runbook "Back up and restore a volume"' in operator.wait_for_status("shop_db: waits for n3")
        follow_runbook(operator, "Back up and restore a volume", 1)
    finally:
        swarm.nodes[2].start()
    assert_serves_row(operator, "n2")


def test_the_runbook_restores_on_the_same_node_after_an_update(operator):
    deploy_on_n3(operator)
    follow_runbook(operator, "Back up and restore a volume")
    operator.type("--write restart shop_db")
    operator.type(f"--write exec shop_db touch {DATA}/.later")
    follow_runbook(operator, "Back up and restore a volume", 2)
    assert operator.type(f"--write exec shop_db ls -A {DATA}") == "rows\n"
    assert_serves_row(operator, "n3")


@pytest.mark.parametrize("is_returned", [True, False])
def test_either_copy_can_be_chosen_after_docker_has_moved_a_database(operator, swarm, is_returned):
    deploy_on_n3(operator)
    swarm.docker("service", "update", "--detach", f"--constraint-rm={pin_of('shop_db')}", "shop_db")
    swarm.docker("node", "update", "--availability=pause", "n1")
    swarm.docker("node", "update", "--availability=drain", "n3")
    status = operator.wait_for_status("shop_db WRONG NODE")
    swarm.docker("node", "update", "--availability=active", "n3")
    if is_returned:
        operator.follow(status, "and keep both copies, use:")
        assert_serves_row(operator, "n3")
    else:
        operator.follow(status, "label it with:")
        operator.follow(status, "remove the other label with:")
        operator.follow(operator.type("status"), "to pin it, use:")
    operator.wait_for_status("HEALTHY")
    assert all("shop_db" in node.docker("volume", "ls") for node in swarm.nodes[1:])


def test_the_runbook_saves_the_data_of_an_anonymous_volume(operator):
    deploy_on_n3(operator, DATA)
    assert 'the runbook "Give data a named volume"' in deploy(operator, expect=1)
    follow_runbook(operator, "Give data a named volume")
    deploy(operator)
    assert_serves_row(operator, "n3")


def test_the_advised_label_lets_a_cache_restart(operator, swarm):
    swarm.create_service("cache", "--mount=target=/data", "--update-monitor=1s")
    eventually(lambda: swarm.running_tasks("cache"), "its task")
    operator.follow(operator.type("--write restart cache", expect=1), "or label it with:")
    operator.type("--write restart cache")


def test_an_external_volume_is_found_by_the_advised_label_and_waits_for_its_node(swarm, operator, tmp_path):
    swarm.nodes[1].docker(
        "run", "--rm", "--network=none", "-v", f"shop_db:{DATA}", box()["image"], "sh", "-c", f"echo order-1 > {ROWS}"
    )
    with_manager_only = Operator(tmp_path, swarm, "n1")
    external = {"external": True, "name": "shop_db"}
    with_manager_only.follow(
        deploy(with_manager_only, volume=external, expect=1), "or that gets a new volume, with:", NODE="n2"
    )
    deploy(with_manager_only, volume=external)
    operator.type("--write drain n2")
    operator.follow(operator.wait_for_status("waits for n2"), "allow its tasks with:")
    eventually(lambda: swarm.running_tasks("shop_db"), "the task to return")
    assert_serves_row(operator, "n2")


def test_a_deploy_pins_a_directory_to_the_node_on_which_docker_has_found_it(operator, swarm, tmp_path):
    (tmp_path / "n3").mkdir()
    said = deploy(operator, f"{tmp_path}/{{{{.Node.Hostname}}}}:{DATA}")
    assert ":ro" in said
    assert "label n3 with" in said
    operator.type("--write drain --detach=false n3")
    operator.wait_for_status("shop_db: waits for n3")


def test_a_deploy_fails_once_every_node_has_lacked_the_directory(operator, tmp_path):
    assert "keeps failing" in deploy(operator, f"{tmp_path}/missing:{DATA}", expect=1)


def test_a_drain_keeps_a_service_with_its_directory_until_that_is_shared(operator, swarm, tmp_path):
    swarm.create_service("web", f"--mount=type=bind,source={tmp_path},target=/data")
    eventually(lambda: swarm.running_tasks("web"), "its task")
    node = swarm.docker("service", "ps", "--format={{.Node}}", "web")
    operator.type(f"--write drain --detach=false {node}")
    operator.wait_for_status(f"web: waits for {node}")
    operator.type("--write service update --label-add swarmtui.shared-volumes=/data web")
    eventually(lambda: swarm.running_tasks("web"), "its new task")
