"""`service rollback` and the advice know what the previous spec needs, and what it would run."""

import copy

import pytest

from swarmtui.objects.migrations import MIGRATION_LABEL
from swarmtui.objects.stacks import STACK_LABEL
from tests.commands.docker_swarm.shell import writes

KINDS = ("secret", "config")
MIGRATION_WARNING = "solo is a migration, so a rollback runs the previous one again"


def rotate(swarm, kind):
    """Give solo the value `token`, and then `token.v2`. Return the function that removes the first."""
    for name in ("token", "token.v2"):
        swarm.add_value(kind, name)
        swarm.use_value("solo", kind, name)
    old_id = swarm.find(f"{kind}s", "token")["ID"]
    return lambda: getattr(swarm, f"{kind}s").pop(old_id, None)


def update(swarm, name, **template):
    service = swarm.find("services", name)
    spec = copy.deepcopy(service["Spec"])
    spec["TaskTemplate"] |= template
    swarm.update_service(service, spec)


@pytest.mark.parametrize("command", ["service rollback", "service update --rollback"])
@pytest.mark.parametrize("kind", KINDS)
def test_a_rollback_to_a_removed_value_is_refused(shell, fake_swarm, kind, command):
    remove = rotate(fake_swarm, kind)
    remove()
    fake_swarm.add_value(kind, "token")  # it has another ID
    said = shell(f"--write {command} --yes solo", expect=1).err
    assert f"the previous spec uses {kind} token, which has been removed" in said
    assert "swarmtui --docker prod --write stack deploy" in said
    assert not writes(fake_swarm)


def test_a_refused_rollback_names_the_stack_to_deploy(shell, fake_swarm):
    rotate(fake_swarm, "secret")()
    fake_swarm.find("services", "solo")["Spec"]["Labels"] = {STACK_LABEL: "shop"}
    assert shell("--write service rollback solo", expect=1).err.endswith("--write stack deploy shop\n")


@pytest.mark.parametrize("kind", KINDS)
def test_a_rollback_to_a_value_that_exists_has_no_warning(shell, fake_swarm, kind):
    rotate(fake_swarm, kind)
    assert shell("--write service rollback --detach --quiet solo") == ("solo\n", "")


def test_a_value_that_is_removed_during_the_question_is_noticed(shell, fake_swarm):
    remove = rotate(fake_swarm, "secret")
    shell.on_terminal(lambda: bool(remove()))
    assert "has been removed" in shell("--write service rollback solo", expect=1).err
    assert not writes(fake_swarm)


def test_a_rollback_is_not_refused_if_docker_does_not_list_its_secrets(shell, fake_swarm):
    rotate(fake_swarm, "secret")
    fake_swarm.intercept = lambda request: (403, {"message": "denied"}) if request.path == "/secrets" else None
    shell("--write service rollback --detach solo")


@pytest.mark.parametrize("exists", [True, False])
def test_a_rollback_needs_its_network(shell, fake_swarm, exists):
    update(fake_swarm, "solo", Networks=[{"Target": "back"}])
    update(fake_swarm, "solo", Networks=[])
    if exists:
        fake_swarm.intercept = lambda request: (200, {"Name": "back"}) if request.path == "/networks/back" else None
    said = shell("--write service rollback --detach solo", expect=0 if exists else 1).err
    assert ("uses network back, which has been removed" in said) is not exists


def test_status_stops_advising_a_rollback_once_its_secret_is_removed(shell, fake_swarm):
    remove = rotate(fake_swarm, "secret")
    fake_swarm.find("services", "solo")["UpdateStatus"] |= {"State": "paused", "Message": "update paused"}
    fake_swarm.set_task(fake_swarm.tasks_of("solo")[-1], "failed", "task: non-zero exit (1)")
    assert "service rollback solo" in shell("status").out
    remove()
    said = " ".join(shell("status").out.split())
    assert "service rollback" not in said
    assert "do not roll back, because the previous spec uses secret token, which has been removed" in said


def test_no_values_are_read_while_the_current_spec_uses_all_of_them(shell, fake_swarm):
    fake_swarm.add_value("secret", "token")
    for _ in range(2):
        fake_swarm.use_value("solo", "secret", "token")
    shell("status")
    assert "/secrets" not in {request.path for request in fake_swarm.requests}


@pytest.mark.parametrize("command", ["service rollback", "service update --rollback"])
def test_the_rollback_of_a_migration_is_refused_unless_its_risk_is_accepted(shell, fake_swarm, command):
    update(fake_swarm, "solo", ContainerSpec={"Image": "box:2"})
    fake_swarm.find("services", "solo")["Spec"]["Labels"][MIGRATION_LABEL] = "true"
    said = shell(f"--write {command} --yes solo", expect=1).err
    assert MIGRATION_WARNING in said
    assert said.endswith("deploy a corrected release instead; or go ahead with --accept-risk\n")
    assert not writes(fake_swarm)
    assert MIGRATION_WARNING in shell(f"--write {command} --detach --accept-risk solo").err
    assert len(writes(fake_swarm)) == 1


def test_a_worker_that_only_resembles_a_migration_is_rolled_back_without_a_warning(shell, fake_swarm):
    for image in ("box:2", "box:3"):
        update(fake_swarm, "solo", RestartPolicy={"Condition": "on-failure"}, ContainerSpec={"Image": image})
    assert shell("--write service rollback --detach --quiet solo") == ("solo\n", "")
