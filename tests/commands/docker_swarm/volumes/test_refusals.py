"""Each command that could move a task away from its local volume is refused, unless the risk is accepted."""

import copy

import pytest

from swarmtui.commands.docker_swarm.volumes.rules import DISPOSABLE_LABEL
from swarmtui.docker_swarm.client import connect
from swarmtui.interpreter.captured_run import run_captured_on_docker
from tests.commands.docker_swarm.shell import Shell, writes
from tests.commands.docker_swarm.stack_files import DRY_RUN, WEB, as_deployed_from_file, write
from tests.commands.docker_swarm.stack_files import shell as shell

pytestmark = pytest.mark.slow

DB = WEB | {"volumes": ["data:/data"], "deploy": {"replicas": 1}}
PROBLEM = "without its data in volume shop_data on n1"
CONSTRAINT = 'the placement constraint "node.hostname == n1"'
CHANGES = [
    "restart shop_db",
    "service update -d --force shop_db",
    "service update -d --env-add A=1 shop_db",
    "service update -d --replicas 2 shop_db",
    "service update -d --rollback shop_db",
    "service rollback -d shop_db",
    "service scale -d shop_db=2",
    "scale -d shop_db=2",
    "drain n1",
    "node update --availability drain n1",
    "node update --label-add retired=yes n1",
    "node demote -d n1",
]


@pytest.fixture(autouse=True)
def database(shell, fake_swarm):
    """shop_db runs on n1 with the volume shop_data, and may run on any manager. Its previous image is box:0."""
    service = fake_swarm.add_service("shop_db", stack="shop")
    as_deployed_from_file(fake_swarm, "shop_db")
    options = {"Labels": {"com.docker.stack.namespace": "shop"}}
    mount = {"Type": "volume", "Source": "shop_data", "Target": "/data", "VolumeOptions": options}
    for template in (service["Spec"]["TaskTemplate"], fake_swarm.tasks_of("shop_db")[0]["Spec"]):
        template["ContainerSpec"]["Mounts"] = [mount]
    constrain(service, "node.role==manager", "node.labels.retired!=yes")
    fake_swarm.networks.append({"Id": "n", "Name": "shop_default", "Scope": "local"})
    fake_swarm.intercept = lambda request: (200, fake_swarm.networks[0]) if "/networks/" in request.path else None
    return service


def constrain(service, *constraints):
    service["Spec"]["TaskTemplate"]["Placement"] = {"Constraints": list(constraints)}
    service["PreviousSpec"] = copy.deepcopy(service["Spec"])
    service["PreviousSpec"]["TaskTemplate"]["ContainerSpec"]["Image"] = "box:0"


@pytest.fixture(autouse=True)
def no_waiting(monkeypatch):
    async def skip(*arguments, **options):
        return None

    monkeypatch.setattr("swarmtui.commands.docker_swarm.services.wait_until_converged", skip)


@pytest.mark.parametrize("line", CHANGES)
def test_a_change_is_refused_even_with_yes_and_goes_ahead_with_the_flag(shell, fake_swarm, line):
    said = shell(f"--write {line} --yes", expect=1).err
    assert PROBLEM in said
    assert CONSTRAINT in said
    assert said.endswith("or go ahead with --accept-risk\n")
    assert not writes(fake_swarm)
    assert PROBLEM in shell(f"--write {line} --accept-risk").err
    assert writes(fake_swarm)


@pytest.mark.parametrize("line", CHANGES)
def test_a_service_that_is_kept_on_its_node_passes(shell, database, line):
    constrain(database, "node.hostname==n1")
    assert "volume" not in shell(f"--write {line}").err


@pytest.mark.parametrize(
    "line",
    [
        "service update -d --label-add team=shop shop_db",
        f"service update -d --force --label-add {DISPOSABLE_LABEL}=true shop_db",
        "service scale -d shop_db=0",
        "restart shop_web",
        "drain n2",
        "node update --availability pause n1",
    ],
)
def test_a_change_that_moves_no_data_passes(shell, line):
    assert "volume shop_data" not in shell(f"--write {line}").err


def test_resuming_a_paused_update_counts_as_replacing_its_old_task(shell, database):
    database["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"] = "box:2"
    database["UpdateStatus"] = {"State": "paused"}
    assert PROBLEM in shell("--write service update shop_db", expect=1).err


def test_after_a_scale_to_zero_a_context_shows_the_node_with_the_data(shell, fake_swarm, fake_nodes, monkeypatch):
    shell("--write scale -d shop_db=0")
    fake_nodes[1].volumes.append({"Name": "shop_data", "Driver": "local"})
    said = Shell("n1,n2,n4", monkeypatch)("--write scale -d shop_db=1", expect=1).err
    assert "service update --detach --constraint-add node.hostname==n2 shop_db" in said


@pytest.mark.parametrize(("owners", "code"), [((), 0), ((1,), 1), ((0,), 0), ((0, 1), 0)])
def test_without_tasks_a_constraint_must_still_lead_to_the_data(shell, database, fake_nodes, monkeypatch, owners, code):
    shell("--write scale -d shop_db=0")
    constrain(fake_nodes[0].services[database["ID"]], "node.hostname==n1")
    for owner in owners:
        fake_nodes[owner].volumes.append({"Name": "shop_data", "Driver": "local"})
    said = Shell("n1,n2,n4", monkeypatch)("--write scale -d shop_db=1", expect=code).err
    assert ("may start on n1, without its data in volume shop_data on n2" in said) == bool(code)


def test_a_terminal_is_refused_without_a_question(shell):
    shell.on_terminal(lambda: True)
    assert PROBLEM in shell("--write drain n1", expect=1).err
    assert not shell.questions


@pytest.mark.parametrize("line", ["drain n1", "restart shop_db", "service rollback shop_db"])
async def test_the_console_asks_instead(fake_swarm, line):
    async with connect("prod", write=True) as swarm:
        assert PROBLEM in (await run_captured_on_docker(swarm, [*line.split(), "--yes"])).error
        question = (await run_captured_on_docker(swarm, line.split())).question
        assert PROBLEM in question
        assert not writes(fake_swarm)
        assert (await run_captured_on_docker(swarm, line.split(), question)).exit_code == 0
    assert len(writes(fake_swarm)) == 1


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        ({"image": "box:2"}, PROBLEM),
        ({"deploy": {"replicas": 2}}, PROBLEM),
        ({"deploy": {"replicas": 1, "placement": {"constraints": ["node.hostname==n2"]}}}, PROBLEM),
        ({"volumes": ["outside:/data"]}, "would leave the data in volume outside behind"),
    ],
)
def test_a_deploy_that_starts_a_task_is_refused(shell, fake_swarm, change, problem):
    write({"db": DB | change}, volumes={"data": {}, "outside": {"external": True}})
    said = shell("--write stack deploy --yes --resolve-image never", expect=1).err
    (refusal,) = (line for line in said.splitlines() if problem in line)
    assert CONSTRAINT in refusal
    assert refusal.endswith(f'{DISPOSABLE_LABEL}: "true" to its deploy.labels; or go ahead with --accept-risk')
    assert not writes(fake_swarm)
    assert problem in shell(f"{DRY_RUN} --accept-risk").err


@pytest.mark.parametrize(
    "change",
    [
        {"deploy": {"placement": {"constraints": ["node.hostname == n1"]}}},
        {"deploy": {"labels": {DISPOSABLE_LABEL: "true"}}},
        {"deploy": {"replicas": 0}},
        {"volumes": ["outside:/data"]},
    ],
)
def test_a_deploy_that_leaves_no_data_behind_passes(shell, fake_swarm, change):
    fake_swarm.volumes.append({"Name": "outside", "Driver": "local", "Options": {"type": "nfs"}})
    write({"db": DB | {"image": "box:2"} | change}, volumes={"data": {}, "outside": {"external": True}})
    assert "placement constraint" not in shell(DRY_RUN).err


def test_a_deploy_that_replaces_no_task_only_warns(shell):
    write({"db": DB}, volumes={"data": {}})
    said = shell(DRY_RUN).err
    assert PROBLEM in said
    assert CONSTRAINT in said


def test_a_constraint_that_dockers_own_rollback_would_undo_must_be_deployed_first(shell, database):
    settings = {"placement": {"constraints": ["node.hostname==n1"]}, "update_config": {"failure_action": "rollback"}}
    write({"db": DB | {"deploy": settings}}, volumes={"data": {}})
    shell(DRY_RUN)
    write({"db": DB | {"deploy": settings, "image": "box:2"}}, volumes={"data": {}})
    said = shell(DRY_RUN, expect=1).err
    assert "if its update fails, Docker returns to the present placement of shop_db" in said
    assert "with: docker --context prod service update --detach --constraint-add node.hostname==n1 shop_db;" in said
    constrain(database, "node.hostname==n1")
    shell(DRY_RUN)
