"""What a swarm would not do is refused, not dropped."""

import pytest

from tests.commands.docker_swarm.shell import writes
from tests.commands.docker_swarm.stack_files import DRY_RUN, WEB, templates, write
from tests.commands.docker_swarm.stack_files import shell as shell

pytestmark = pytest.mark.slow

DEPLOY = "--write stack deploy --resolve-image never"
STEPS = {"pre_start": [{"command": ["migrate"]}]}
NIGHTLY = {"image": "box:1", "triggers": {"schedule": [{"cron": "0 3 * * *"}]}}
OLD = {"device": ":/old", "o": "password=hunter2"}
NEW = {"device": ":/new"}


@pytest.mark.parametrize(
    ("table", "definition", "refusal", "note"),
    [
        ("services", WEB | STEPS, "its pre_start steps", "pre_start is left out"),
        ("services", WEB | {"x-swarmtui": STEPS}, "its pre_start steps", "pre_start is left out"),
        ("services", WEB | {"x-swarmtui": {"schedule": "@daily"}}, "it on its schedule", "Docker has no schedules"),
        ("services", {"command": ["work"]}, "a process", "it is a process"),
        ("jobs", NIGHTLY, "it on its schedule", "does not run Compose's jobs"),
    ],
)
def test_steps_schedules_and_processes_are_refused_but_exported(shell, fake_swarm, table, definition, refusal, note):
    def write_extra(**keys):
        tables = {"services": {"web": WEB | {"pre_start": []}}, "jobs": {}}
        tables[table]["extra"] = definition | keys
        write(**tables)

    write_extra()
    said = shell(f"{DEPLOY} --accept-risk", expect=1).err
    assert f"extra: Docker Swarm would not run {refusal}" in said
    assert "with a profile" in said
    assert "web:" not in said
    assert not writes(fake_swarm)
    assert note in shell("stack config").err
    write_extra(profiles=["laptop"])
    shell(DRY_RUN)


def test_a_job_that_is_run_by_hand_is_only_left_out(shell):
    write({"web": WEB}, jobs={"seed": {"image": "box:1", "triggers": {"manual": True}}})
    assert "seed is left out" in shell(DRY_RUN).err


@pytest.mark.parametrize("command", [DRY_RUN, "stack config"])
def test_a_restriction_is_refused_although_the_service_runs_without_it(shell, command):
    write({"web": WEB | {"security_opt": ["no-new-privileges:true"]}})
    problem = "web: security_opt is not supported by Docker Swarm"
    refused = shell(command, expect=1)
    assert not refused.out
    assert any(problem in line and line.endswith("--accept-risk") for line in refused.err.splitlines())
    assert problem in shell(f"{command} --accept-risk").err


@pytest.mark.parametrize(
    ("deployed", "on_node", "volume", "problem"),
    [
        (OLD, None, {"driver_opts": NEW}, "has a new driver or new options"),
        (OLD, None, {}, "has a new driver or new options"),
        ({}, None, {"driver": "plugin"}, "has a new driver or new options"),
        (NEW, OLD, {"driver_opts": NEW}, "has another driver or other options on n1"),
        (OLD, OLD, {"driver_opts": OLD}, ""),
        ({}, OLD, {}, "has another driver or other options on n1"),
        (OLD, OLD, {"external": True, "name": "shop_data"}, ""),
    ],
)
def test_options_that_a_volume_would_not_get_are_refused(shell, fake_swarm, deployed, on_node, volume, problem):
    options = {"Labels": {"com.docker.stack.namespace": "shop"}, "DriverConfig": {"Options": deployed}}
    for template in templates(fake_swarm):
        mount = {"Type": "volume", "Source": "shop_data", "Target": "/data", "VolumeOptions": options}
        template["ContainerSpec"]["Mounts"] = [mount]
    if on_node:
        fake_swarm.volumes.append({"Name": "shop_data", "Driver": "local", "Options": on_node})
    write({"web": WEB | {"volumes": ["data:/data"]}}, volumes={"data": volume})
    said = shell(DRY_RUN, expect=1 if problem else 0).err
    assert "hunter2" not in said
    if problem:
        assert f"volume shop_data {problem}" in said
        assert problem in shell(f"{DRY_RUN} --accept-risk").err
