"""The project's name in a deploy to a Docker swarm and in `stack config`."""

import pytest

from swarmtui.commands.machine.machine import ThisMachine
from tests.commands.docker_swarm.shell import Shell
from tests.commands.docker_swarm.stack_files import DRY_RUN, WEB, templates, write, write_text
from tests.commands.docker_swarm.stack_files import shell as shell

DATA = {"web": WEB | {"volumes": ["db:/db"]}}
NAMED = {"db": {"name": "db-${COMPOSE_PROJECT_NAME}"}}


@pytest.mark.slow
@pytest.mark.parametrize("source", ["shell", ".env", "link"])
def test_the_stack_is_named_after_the_project_and_the_directorys_stack_is_left_alone(
    shell, monkeypatch, tmp_path, source
):
    if source == "shell":
        monkeypatch.setenv("COMPOSE_PROJECT_NAME", "staging")
    elif source == ".env":
        write_text("compose.yaml", "name: shop\nservices: {web: {image: box}}")
        write_text(".env", "COMPOSE_PROJECT_NAME=staging\n")
    else:
        (tmp_path / "staging").symlink_to("shop")
        monkeypatch.setenv("PWD", str(tmp_path / "staging"))
    result = shell(f"--env-file .env {DRY_RUN}" if source == ".env" else DRY_RUN)
    assert "create service staging_web" in result.out
    assert "to update the stack shop instead, run: stack deploy shop" in result.err


def test_a_stack_on_the_command_line_is_the_projects_name(shell, fake_swarm):
    next(iter(fake_swarm.nodes.values()))["Spec"]["Labels"]["swarmtui.volume.db-staging"] = "yes"
    write(DATA, volumes=NAMED)
    result = shell(f"{DRY_RUN} staging")
    assert "Mounts[/db].Source: db-staging\n" in result.out
    assert "stack deploy shop" not in result.err


@pytest.mark.slow
def test_a_volume_that_was_deployed_without_the_projects_name_is_not_exchanged(shell, fake_swarm):
    for template in templates(fake_swarm):
        template["ContainerSpec"]["Mounts"] = [{"Type": "volume", "Source": "db-", "Target": "/db"}]
    write(DATA, volumes=NAMED)
    assert "would get db-shop at /db, but its data is in db-" in shell(DRY_RUN, expect=1).err
    assert "db- -> db-shop" in shell(f"{DRY_RUN} --accept-risk").out


@pytest.mark.parametrize(
    ("name", "variable", "project"),
    [
        ("", "", "my_app"),
        ("name: shop", "", "shop"),
        ("name: shop", "staging", "staging"),
        ("name: ${COMPOSE_PROJECT_NAME:-shop}-dev", "", "shop-dev"),
    ],
)
def test_an_export_names_images_and_fills_in_the_name_as_up_does(tmp_path, monkeypatch, name, variable, project):
    (tmp_path / "my_app").mkdir()
    monkeypatch.chdir(tmp_path / "my_app")
    write_text(".env", variable and f"COMPOSE_PROJECT_NAME={variable}")
    write_text("compose.yaml", name + "\nservices: {web: {build: ., hostname: '${COMPOSE_PROJECT_NAME}'}}")
    shell = Shell("unused", monkeypatch, machine=ThisMachine())
    web = shell("stack config --format json").json[0]["services"]["web"]
    assert (web["image"], web["hostname"]) == (f"{project}-web", project)
