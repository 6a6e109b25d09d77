"""Which files a cluster keeps, and how it switches back to the directory's default files."""

import re

import attrs
import pytest

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import CollectedOutput, Document, Line
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.up.bring_up import bring_up
from swarmtui.datadir.markers.given.file import read_given

PRODUCTION = "using compose.yaml with prod.yaml"
DEFAULT = "using compose.yaml with compose.override.yaml"


@pytest.fixture(autouse=True)
def files(machine, tmp_path, autojump_clock):
    machine.cluster = None
    for name in ("compose", "compose.override", "prod"):
        (tmp_path / f"{name}.yaml").write_text(f"services: {{web: {{command: {name}}}}}")


@pytest.fixture
def up_again(run_command):
    """Run `down` and `up`, and return the line that names the files."""

    async def run(options: str = "") -> str:
        await run_command("down")
        items = (await run_command(f"up -d {options}", confirm=pytest.fail)).items
        return next(item.text for item in items if isinstance(item, Line))

    return run


async def refusal_of(run_command, line: str) -> list[str]:
    with pytest.raises(CommandFailed) as raised:
        await run_command(line, confirm=pytest.fail)
    return str(raised.value).splitlines()


def command_in(line: str) -> str:
    return line.rpartition(": swarmtui ")[2]


@pytest.mark.parametrize("line", ["up -d", "run web true", "down -v"])
async def test_a_plain_command_is_refused_with_a_command_for_each_choice(run_command, line):
    await run_command("up -d -f compose.yaml -f prod.yaml")
    _, own, default, variable = await refusal_of(run_command, line)
    assert command_in(own) == f"-f compose.yaml -f prod.yaml {line}"
    assert command_in(default) == f"-f compose.yaml -f compose.override.yaml {line}"
    assert variable.endswith("into .env: COMPOSE_FILE=compose.yaml:prod.yaml")


async def test_each_way_out_of_the_refusal_works(run_command, up_again, tmp_path):
    await run_command("up -d -f compose.yaml -f prod.yaml")
    _, own, default, variable = await refusal_of(run_command, "up -d")
    await run_command(command_in(own))
    (tmp_path / ".env").write_text(variable.rpartition(" ")[2])
    assert await up_again() == PRODUCTION
    (tmp_path / ".env").unlink()
    await run_command(command_in(default))
    assert await up_again() == DEFAULT


async def test_compose_file_is_advised_for_the_env_file_that_replaces_dot_env(run_command, up_again, tmp_path):
    (tmp_path / ".env").write_text("COMPOSE_FILE=compose.yaml:prod.yaml")
    (tmp_path / "other.env").touch()
    await run_command("up -d")
    assert "COMPOSE_FILE" not in "".join(await refusal_of(run_command, "--env-file /dev/null up -d"))
    *_, variable = await refusal_of(run_command, "--env-file other.env up -d")
    assert variable.endswith("into other.env: COMPOSE_FILE=compose.yaml:prod.yaml")
    (tmp_path / "other.env").write_text(variable.rpartition(" ")[2])
    assert await up_again("--env-file other.env") == PRODUCTION


async def test_without_default_files_the_clusters_own_apply(run_command, up_again, tmp_path):
    await run_command("up -d -f prod.yaml")
    for name in ("compose.yaml", "compose.override.yaml"):
        (tmp_path / name).unlink()
    assert await up_again() == "using prod.yaml"


async def test_files_named_with_f_apply_only_to_that_up(run_command, up_again):
    await run_command("up -d")
    assert await up_again("-f compose.yaml -f prod.yaml") == PRODUCTION
    assert await up_again() == DEFAULT


async def test_a_plain_up_after_down_means_the_default_files(run_command, up_again):
    await run_command("up -d -f compose.yaml -f prod.yaml")
    assert await up_again() == DEFAULT
    await run_command("up -d")


async def test_compose_file_in_the_shell_applies_once(run_command, up_again):
    await run_command("up -d")
    run_command.environment["COMPOSE_FILE"] = "compose.yaml:prod.yaml"
    assert await up_again() == PRODUCTION
    del run_command.environment["COMPOSE_FILE"]
    assert await up_again() == DEFAULT


async def test_compose_file_in_dot_env_counts_as_the_default(run_command, up_again, tmp_path):
    await run_command("up -d")
    (tmp_path / ".env").write_text("COMPOSE_FILE=compose.yaml:prod.yaml")
    _, _, default, _ = await refusal_of(run_command, "up -d")
    await run_command(command_in(default))
    assert await up_again() == PRODUCTION


async def test_defaults_with_another_project_name_are_not_offered(run_command, up_again, machine, tmp_path):
    await run_command("up -d -f prod.yaml")
    machine.cluster.manifest = attrs.evolve(machine.cluster.manifest, compose_project="prod")
    (tmp_path / "compose.yaml").write_text("name: shop")
    _, _, default, _ = await refusal_of(run_command, "up -d")
    assert re.search(r"swarmtui -p \S+ down --volumes$", default)


@pytest.mark.parametrize(("options", "kept"), [("", DEFAULT), ("-f compose.yaml -f prod.yaml", PRODUCTION)])
async def test_the_first_up_replaces_the_files_of_a_run(machine, up_again, tmp_path, options, kept):
    (tmp_path / "test.yaml").write_text("services: {mock: {command: mock}}")
    context = Context(out=CollectedOutput(), place=Place(None, tmp_path, {}), machine=machine)
    await bring_up(context, UpOptions(file=("test.yaml",), names=("mock",), detach=True, for_run=True))
    assert await up_again(options) == kept
    assert "test.yaml" not in read_given(tmp_path / ".swarmtui").kept_files.names


async def test_a_cluster_keeps_the_latest_file_from_standard_input(run_command, up_again):
    for command in ("first", "second"):
        await run_command("up -d -f -", read_input=f"services: {{web: {{command: {command}}}}}".encode())
        (shown,) = [item for item in (await run_command("config")).items if isinstance(item, Document)]
        assert command in shown.text
    _, own, default = await refusal_of(run_command, "up -d")
    assert command_in(own) == "--cluster . up -d"
    assert command_in(default) == "-f compose.yaml -f compose.override.yaml up -d"


@pytest.mark.parametrize("line", ["up -d", "run web true", "down -v"])
async def test_a_run_does_not_give_its_name_to_commands_without_one(run_command, machine, tmp_path, line):
    context = Context(out=CollectedOutput(), place=Place(None, tmp_path, {}), machine=machine)
    await bring_up(context, UpOptions(project_name="ci", names=("web",), detach=True, for_run=True))
    machine.cluster.manifest = attrs.evolve(machine.cluster.manifest, compose_project="ci")
    with pytest.raises(CommandFailed, match=r"named ci after the `run`.* swarmtui -p ci down --volumes"):
        await run_command(line)
    await run_command("-p ci up -d")
    await run_command("up -d")


async def test_a_cluster_keeps_the_latest_files_from_process_substitutions(run_command, pipe):
    for command in ("first", "second"):
        web, db = (pipe(f"services: {{{name}: {{command: {command}-{name}}}}}") for name in ("web", "db"))
        await run_command(f"up -d -f compose.yaml -f {web} -f {db}")
        (shown,) = [item for item in (await run_command("config")).items if isinstance(item, Document)]
        assert f"{command}-web" in shown.text
        assert f"{command}-db" in shown.text
