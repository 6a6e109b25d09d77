"""`up` and `run` refuse a process that would not reach the service that it names, and their advice works."""

import json

import pytest
from ruamel.yaml import YAML

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.workspace.loading.cluster_files import Choice, read_project_files
from swarmtui.commands.workspace.selection.resolved import ResolvedProject
from swarmtui.commands.workspace.selection.variables import EnvFiles
from swarmtui.inspection.port_holder import UNKNOWN_HOLDER
from swarmtui.objects.programs import main_program
from swarmtui.objects.service_calls import find_unsafe_call


def write(tmp_path, variables, db={"image": "postgres"}, on_host={}):  # noqa: B006
    web = {
        "image": "app",
        "environment": variables,
        "depends_on": ["db"],
        "x-swarmtui": {"command": "serve", **on_host},
    }
    (tmp_path / "compose.yaml").write_text(json.dumps({"services": {"db": db, "web": web}}))


def read(tmp_path, **choice):
    resolved = ResolvedProject((tmp_path / "compose.yaml",), EnvFiles((), tmp_path, {}))
    return read_project_files(resolved, Choice(**choice), "shop").services


@pytest.mark.parametrize("command", ["up -d", "run web true"])
@pytest.mark.parametrize(
    ("variables", "words", "port"),
    [
        ({"DB_HOST": "db"}, "if it reads DB_PORT, add to its environment: DB_PORT: 5432", "5432"),
        ({"DB_HOST": "db", "DB_PORT": 5432}, "another server listens on port 5432", "15432"),
    ],
)
async def test_the_printed_lines_lead_to_the_container(run_command, empty, tmp_path, command, variables, words, port):
    empty.holders[5432] = UNKNOWN_HOLDER
    write(tmp_path, {**variables, "USER": "ann"})
    with pytest.raises(CommandFailed, match=words) as refused:
        await run_command(command)
    assert not empty.created
    to_db, to_web = (YAML(typ="safe").load(line.partition(": ")[2]) for line in str(refused.value).splitlines()[-2:])
    write(tmp_path, {**variables, "USER": "ann"}, {"image": "postgres", **to_db}, to_web)
    services = read(tmp_path)
    container = services["web"].task_template.container_spec
    assert find_unsafe_call(container, lambda port: True) is None
    assert main_program(container).variables | {"DB_PORT": port} == {
        "DB_HOST": "127.0.0.1",
        "DB_PORT": port,
        "USER": "ann",
    }
    assert [str(config.published_port) for config in services["db"].endpoint_spec.ports] == [port]


async def test_a_procfile_is_told_to_write_the_local_address(run_command, empty, tmp_path):
    (tmp_path / "Procfile").write_text("redis: redis-server\nworker: work redis://redis:6379\n")
    with pytest.raises(CommandFailed, match=r"names port 6379, which redis lacks; write 127.0.0.1 instead of redis"):
        await run_command("up -d")


def test_a_container_has_the_same_ports_whatever_is_selected(tmp_path):
    tool = {"command": "psql postgres://db/shop", "profiles": ["tools"]}
    (tmp_path / "compose.yaml").write_text(json.dumps({"services": {"db": {"image": "postgres"}, "tool": tool}}))
    assert read(tmp_path)["db"].endpoint_spec.ports
    assert read(tmp_path)["db"] == read(tmp_path, services=("tool",))["db"]
    assert not read(tmp_path, is_stack=True)["db"].endpoint_spec.ports


async def test_a_port_that_is_published_already_is_not_advised_again(run_command, empty, tmp_path):
    write(tmp_path, {"DB_HOST": "db"}, {"image": "postgres", "ports": ["5432:5432"]})
    with pytest.raises(CommandFailed, match="otherwise add:\n  to the x-swarmtui of web: ") as refused:
        await run_command("up -d")
    assert "to db" not in str(refused.value)
