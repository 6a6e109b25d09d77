"""The first command that could move a service labels the node of its volume, and pins it."""

import copy

import pytest

from swarmtui.docker_swarm.client import connect
from swarmtui.interpreter.captured_run import run_captured_on_docker
from swarmtui.objects.local_volumes import DISPOSABLE_LABEL
from tests.commands.docker_swarm.shell import Shell, writes
from tests.commands.docker_swarm.stack_files import DRY_RUN, WEB, as_deployed_from_file, write
from tests.commands.docker_swarm.stack_files import shell as shell
from tests.docker_swarm.fake_state import now

pytestmark = pytest.mark.slow

DB = WEB | {"volumes": ["data:/data"], "deploy": {"replicas": 1}}
DEPLOY = "--write stack deploy --detach --resolve-image never"
LABEL = "swarmtui.volume.shop_data"
PIN = f"node.labels.{LABEL}==yes"


@pytest.fixture(autouse=True)
def database(shell, fake_swarm):
    """shop_db runs on n1 with the volume shop_data, and has no pin. Its previous image is box:0."""
    service = fake_swarm.add_service("shop_db", stack="shop")
    as_deployed_from_file(fake_swarm, "shop_db")
    options = {"Labels": {"com.docker.stack.namespace": "shop"}}
    mount(fake_swarm, {"Type": "volume", "Source": "shop_data", "Target": "/data", "VolumeOptions": options})
    service["PreviousSpec"] = copy.deepcopy(service["Spec"])
    service["PreviousSpec"]["TaskTemplate"]["ContainerSpec"]["Image"] = "box:0"
    fake_swarm.networks.append({"Id": "n", "Name": "shop_default", "Scope": "local"})

    def answer_networks(request):
        if "/networks/" in request.path:
            return 200, fake_swarm.networks[0]
        return None

    fake_swarm.intercept = answer_networks
    write({"db": DB}, volumes={"data": {}})
    return service


@pytest.fixture(autouse=True)
def no_waiting(monkeypatch):
    async def skip(*arguments, **options):
        return None

    monkeypatch.setattr("swarmtui.commands.docker_swarm.services.wait_until_converged", skip)


def mount(swarm, *mounts):
    for template in (swarm.find("services", "shop_db")["Spec"]["TaskTemplate"], swarm.tasks_of("shop_db")[0]["Spec"]):
        template["ContainerSpec"]["Mounts"] = list(mounts)


def constraints(spec):
    return spec["TaskTemplate"]["Placement"].get("Constraints") or []


def labelled(swarm):
    return [node["Description"]["Hostname"] for node in swarm.nodes.values() if LABEL in node["Spec"]["Labels"]]


def written_later(database):
    database["UpdatedAt"] = now(1)


def fail_update(database):
    database["PreviousSpec"] = copy.deepcopy(database["Spec"])
    database["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"] = "box:broken"
    database["Spec"]["Labels"]["com.docker.stack.image"] = "box:broken"
    database["UpdateStatus"] = {"State": "paused", "StartedAt": now()}


@pytest.mark.parametrize(
    "line",
    [
        "restart shop_db",
        "service update -d --env-add A=1 shop_db",
        "service update -d --label-add team=shop shop_db",
        "scale -d shop_db=0",
        "drain n1",
        "stack deploy -d --resolve-image never",
    ],
)
def test_the_label_comes_first_and_the_previous_spec_has_the_pin_too(shell, fake_swarm, database, line):
    said = shell(f"--write {line}").err
    assert f"label n1 with {LABEL}=yes, because shop_db writes to it there" in said
    assert PIN in said
    assert writes(fake_swarm)[0].path.startswith("/nodes/")
    assert labelled(fake_swarm) == ["n1"]
    assert constraints(database["Spec"]) == constraints(database["PreviousSpec"]) == [PIN]


@pytest.mark.parametrize("line", ["restart shop_web", "drain n2", "node update --availability pause n1"])
def test_a_change_that_cannot_move_the_service_leaves_it_alone(shell, fake_swarm, database, line):
    assert "shop_data" not in shell(f"--write {line}").err
    assert not labelled(fake_swarm)
    assert not constraints(database["Spec"])


@pytest.mark.parametrize(
    "line", ["service rm shop_db", "stack rm -d shop", "stack deploy -d --prune --resolve-image never"]
)
def test_a_removal_leaves_the_label(shell, fake_swarm, line):
    write({"web": WEB})
    fake_swarm.networks[0]["Spec"] = {"Name": "shop_default", "Labels": {}}
    shell(f"--write {line}")
    assert labelled(fake_swarm) == ["n1"]


def test_the_preview_of_a_first_pin_counts_on_the_label_that_the_node_will_get(shell, database):
    del database["PreviousSpec"]
    assert "update service shop_db: no task is replaced" in shell(DRY_RUN).out


def test_a_first_pin_alone_does_not_count_as_a_loss_of_an_anonymous_volume(shell, fake_swarm, database):
    mount(fake_swarm, *database["Spec"]["TaskTemplate"]["ContainerSpec"]["Mounts"], {"Type": "volume", "Target": "/x"})
    written_later(database)
    assert "may lose the data in /x" in shell("--write service update -d --label-add a=b shop_db", expect=1).err
    del database["PreviousSpec"]
    shell("--write service update -d --label-add team=shop shop_db")
    assert constraints(database["Spec"]) == [PIN]


def test_a_pin_may_restart_a_task_that_is_older_than_the_last_write(shell, fake_swarm, database):
    written_later(database)
    assert "update service shop_db: a task is replaced if the registry login" in shell(DRY_RUN).out
    assert shell(f"{DRY_RUN} --format json").json[0]["Services"][0]["Replaces"] == "maybe"
    database["UpdateStatus"] = {"State": "completed", "StartedAt": now(-3600)}  # that write has created the task
    assert "update service shop_db: no task is replaced" in shell(DRY_RUN).out


def test_a_terminal_is_asked_once_for_each_volume_that_nothing_shows(shell, fake_swarm, monkeypatch):
    fake_swarm.remove_service("shop_db")
    fake_swarm.intercept = lambda request, answer=fake_swarm.intercept: (
        (201, {"ID": "new"}) if request.path == "/services/create" else answer(request)
    )
    write({"db": DB | {"volumes": ["data:/data", "logs:/logs"]}}, volumes={"data": {}, "logs": {}})
    said = shell(DEPLOY, expect=1).err
    assert f"--label-add {LABEL}=yes --label-add swarmtui.volume.shop_logs=yes NODE;" in said

    shell.on_terminal(lambda: True)
    answers = ["", "nowhere", "n3"]
    monkeypatch.setattr("swarmtui.cli.run_command._ask", lambda question: answers.pop(0))
    shell(f"{DEPLOY} --yes", expect=1)
    shell(DEPLOY, expect=1)
    assert not writes(fake_swarm)
    shell(DEPLOY)
    assert (answers, len(shell.questions), labelled(fake_swarm)) == ([], 1, ["n3"])


def test_status_notes_a_dropped_pin_and_reports_a_task_off_its_label(shell, fake_swarm, database):
    labels = {node["Description"]["Hostname"]: node["Spec"]["Labels"] for node in fake_swarm.nodes.values()}
    labels["n1"][LABEL] = "yes"
    said = shell("status").out
    assert "HEALTHY" in said
    assert "no constraint keeps it with volume shop_data on n1" in said

    labels["n2"][LABEL] = labels["n1"].pop(LABEL)
    said = shell("status").out
    assert "shop_db WRONG NODE" in said
    assert f"--write service update --constraint-add {PIN} shop_db;" in said
    shell("--write restart shop_db", expect=1)
    shell(f"--write service update -d --constraint-add {PIN} shop_db")
    assert (constraints(database["Spec"]), labelled(fake_swarm)) == ([PIN], ["n2"])


def test_a_new_constraint_is_written_together_with_the_pin(shell, database):
    shell("--write service update -d --constraint-add node.role==manager shop_db")
    assert constraints(database["Spec"]) == ["node.role==manager", PIN]
    assert (
        "no node could run"
        in shell("--write service update -d --constraint-add node.hostname==n2 shop_db", expect=1).err
    )


def test_a_release_follows_its_pin_and_a_second_deploy_sends_nothing(shell, fake_swarm, database):
    write({"db": DB | {"image": "box:2"}}, volumes={"data": {}})
    assert f"label n1 with {LABEL}=yes" in shell(DRY_RUN).out
    assert not writes(fake_swarm)
    shell(DEPLOY)
    specs = database["PreviousSpec"], database["Spec"]
    assert [(spec["TaskTemplate"]["ContainerSpec"]["Image"], constraints(spec)) for spec in specs] == [
        ("box:1", [PIN]),
        ("box:2", [PIN]),
    ]
    fake_swarm.requests.clear()
    shell(DEPLOY)
    assert not writes(fake_swarm)


def test_a_rollback_to_a_spec_without_the_pin_gets_it_and_cannot_be_undone_by_docker(shell, fake_swarm, database):
    database["PreviousSpec"]["UpdateConfig"] = {"FailureAction": "rollback"}
    shell("--write service rollback shop_db")
    request = writes(fake_swarm)[-1]
    assert ("rollback" in request.query, request.query["registryAuthFrom"]) == (False, "previous-spec")
    assert request.body["TaskTemplate"]["ContainerSpec"]["Image"] == "box:0"
    assert (constraints(request.body), request.body["UpdateConfig"]["FailureAction"]) == ([PIN], "pause")


def test_a_rollback_to_a_pinned_spec_is_dockers_own(shell, fake_swarm):
    shell("--write restart shop_db")
    shell("--write service rollback shop_db")
    assert writes(fake_swarm)[-1].query["rollback"] == "previous"


def test_a_pin_never_resumes_a_failed_update_by_itself(shell, fake_swarm, database):
    fail_update(database)
    assert "while its update is unfinished" in shell("--write drain n1", expect=1).err
    write({"db": DB | {"image": "box:broken"}}, volumes={"data": {}})
    assert "shop_db is not kept with its data yet" in shell(DEPLOY, expect=1).err
    assert not constraints(database["Spec"])

    undoable = {"replicas": 1, "update_config": {"failure_action": "rollback"}}
    write({"db": DB | {"image": "box:2", "deploy": undoable}}, volumes={"data": {}})
    assert "Docker returns to a spec that does not keep shop_db with its data" in shell(DEPLOY, expect=1).err
    write({"db": DB | {"image": "box:2"}}, volumes={"data": {}})
    shell(DEPLOY)
    (sent,) = (request.body for request in writes(fake_swarm) if request.path.startswith("/services/"))
    assert (sent["TaskTemplate"]["ContainerSpec"]["Image"], constraints(sent)) == ("box:2", [PIN])


def test_a_service_without_tasks_needs_a_context_or_the_printed_label(shell, fake_swarm, fake_nodes, monkeypatch):
    fake_swarm.remove_service("shop_web")
    del fake_swarm.tasks[fake_swarm.tasks_of("shop_db")[0]["ID"]]
    fake_swarm.find("services", "shop_db")["Spec"]["Mode"] = {"Replicated": {"Replicas": 0}}
    said = shell("--write scale -d shop_db=1 --yes", expect=1).err
    assert f"with: swarmtui --docker prod --write node update --label-add {LABEL}=yes NODE;" in said
    assert not writes(fake_swarm)
    fake_nodes[1].volumes.append({"Name": "shop_data", "Driver": "local"})
    Shell("n1,n2,n4", monkeypatch)("--write scale -d shop_db=1")
    assert labelled(fake_swarm) == ["n2"]


def test_a_drain_says_that_the_service_will_wait_and_the_node_shows_its_volume(shell):
    said = shell("--write drain n1").err
    assert "shop_db will be down and wait for n1, which has its volume shop_data" in said
    assert "another node" not in said
    assert ["Volumes:", "shop_data"] in map(str.split, shell("node inspect --pretty n1").out.splitlines())


def test_the_label_of_a_running_service_is_not_removed(shell):
    shell("--write restart shop_db")
    assert "no node could then run shop_db" in shell(f"--write node update --label-rm {LABEL} n1", expect=1).err
    shell("--write scale shop_db=0")
    shell(f"--write node update --label-rm {LABEL} n1")


def test_a_drain_records_the_node_of_a_directory_and_the_label_removes_the_pin(shell, fake_swarm, database):
    mount(fake_swarm, {"Type": "bind", "Source": "/srv/db", "Target": "/data"})
    said = shell("--write drain n1").err
    assert "label n1 with swarmtui.volume.srv-db-" in said
    assert 'swarmtui.shared-volumes: "/data"' in said
    assert constraints(database["Spec"])
    shell("--write service update --label-add swarmtui.shared-volumes=/data shop_db")
    assert not constraints(database["Spec"])


def test_a_second_replica_lifts_the_pin_of_a_directory(shell, fake_swarm, database):
    mount(fake_swarm, {"Type": "bind", "Source": "/srv/db", "Target": "/data"})
    shell("--write restart shop_db")
    assert "shop_db may leave n1" in shell("--write scale shop_db=2").err
    assert not constraints(database["Spec"])


@pytest.mark.parametrize("line", ["restart shop_db", "drain n1", "scale shop_db=0", "service rollback shop_db"])
def test_the_volume_of_an_image_is_refused_even_with_yes_until_it_is_disposable(shell, fake_swarm, database, line):
    mount(fake_swarm)
    database["PreviousSpec"]["TaskTemplate"]["ContainerSpec"]["Mounts"] = []
    image = {"Config": {"Volumes": {"/data": {}}}}
    fake_swarm.intercept = lambda request: (200, image) if request.path == "/images/box:1/json" else None
    fake_swarm.remove_service("shop_web")
    assert "shop_db would lose the data in /data" in shell(f"--write {line} --yes", expect=1).err
    assert not writes(fake_swarm)
    for spec in (database["Spec"], database["PreviousSpec"]):
        spec["Labels"][DISPOSABLE_LABEL] = "/data"
    shell(f"--write {line}")


@pytest.mark.parametrize(
    ("script", "words"), [("echo '{config}'", "would lose the data in /x"), ("exit 1", "unchecked")]
)
def test_an_image_that_no_context_has_is_read_with_buildx(shell, fake_swarm, database, script, words):
    plugin = fake_swarm.config / "cli-plugins" / "docker-buildx"
    plugin.parent.mkdir()
    metadata = """[ "$1" = docker-cli-plugin-metadata ] && exec echo '{"SchemaVersion": "0.1.0", "Vendor": "test"}'"""
    config = '{"rootfs": {}, "config": {"Volumes": {"/x": {}}}}'
    plugin.write_text(f"#!/bin/sh\n{metadata}\n{script.format(config=config)}\n")
    plugin.chmod(0o755)
    for template in (database["Spec"]["TaskTemplate"], fake_swarm.tasks_of("shop_db")[0]["Spec"]):
        template["ContainerSpec"]["Image"] = f"127.0.0.1:5000/db:1@sha256:{'0' * 64}"
    assert "unchecked" in shell(DRY_RUN).err
    assert words in shell("--write restart shop_db", expect=int(words != "unchecked")).err


async def test_the_console_asks_instead_of_refusing(fake_swarm):
    mount(fake_swarm, {"Type": "volume", "Target": "/data"})
    async with connect("prod", write=True) as swarm:
        assert "would lose the data" in (await run_captured_on_docker(swarm, ["drain", "n1", "--yes"])).error
        question = (await run_captured_on_docker(swarm, ["drain", "n1"])).question
        assert "would lose the data" in question
        assert not writes(fake_swarm)
        assert (await run_captured_on_docker(swarm, ["drain", "n1"], question)).exit_code == 0
    assert len(writes(fake_swarm)) == 1
