"""Every command that reads a project gets the same files, name, profiles and variables from the same options."""

import re

import pytest

from swarmtui.client.start_protocol import StartRequest
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.temporary.project import read_isolated_project
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.commands.workspace.loading import cluster_files
from tests.system.virtual.projects import compose
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow
COMMANDS = (
    "config",
    "build",
    "pull",
    "push",
    "images",
    "up -d",
    "run web true",
    "stack deploy -d",
    "kill",
    "rm -sf",
    "down -v",
)

# The options, the shell's variables and the `.env`; then the services, and the variable of `web`.
CASES = [
    ("", {}, "", "extra web", "shop-default"),
    ("-f compose.yaml", {}, "A=dot", "web", "shop-dot"),
    ("-f compose.yaml -f more.yaml", {"A": "shell"}, "A=dot", "more web", "shop-shell"),
    ("", {"COMPOSE_FILE": "compose.yaml:more.yaml"}, "", "more web", "shop-default"),
    ("--env-file named.env", {}, "A=dot\nCOMPOSE_PROFILES=tools", "extra web", "shop-named"),
    ("", {"COMPOSE_ENV_FILES": "named.env"}, "A=dot", "extra web", "shop-named"),
    ("--profile tools -p store", {"COMPOSE_PROFILES": "none"}, "", "extra tool web", "store-default"),
    ("", {}, "COMPOSE_PROFILES=tools\nCOMPOSE_PROJECT_NAME=store", "extra tool web", "store-default"),
]


@pytest.mark.parametrize(("options", "shell", "dot_env", "services", "value"), CASES)
@simulated
async def test_every_command_reads_the_same_project(
    world: World, monkeypatch, options, shell, dot_env, services, value
):
    compose(world, web={"environment": ["V=${COMPOSE_PROJECT_NAME}-${A:-default}"]}, tool={"profiles": ["tools"]})
    compose(world, "compose.override.yaml", extra="")
    compose(world, "more.yaml", more="")
    world.write("named.env", "A=named")
    world.write(".env", dot_env)
    parse = cluster_files.parse_project
    read = []

    def parse_and_record(*arguments, **keywords):
        file = parse(*arguments, **keywords)
        read.append((sorted(file.services), f"V={value}" in file.services["web"].task_template.container_spec.env))
        return file

    monkeypatch.setattr(cluster_files, "parse_project", parse_and_record)
    for command in COMMANDS:
        await world.must(f"{options} {command}", environment=shell)
        assert read[:1] == [(services.split(), True)], command
        read.clear()

    for path in world.project.glob("*.yaml"):  # Docker needs images
        path.write_text(path.read_text().replace('"command"', '"image": "box", "command"'))
    files = "-c compose.yaml -c compose.override.yaml" if "extra" in services else ""  # an override must be named
    exported = await world.must(f"{options} stack config {files}", environment=shell)
    assert (sorted(re.findall(r"(?m)^  (\w+):$", exported)), value in exported) == (services.split(), True)
    if not options:
        place = Place(None, world.project, world.environment | shell)
        read_isolated_project(place, ThisMachine(), StartRequest())
        assert read[0] == (services.split(), True)
        assert read[-1] == (sorted({*services.split(), "tool"}), True)  # it also needs the ports of other profiles
