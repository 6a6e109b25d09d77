"""`COMPOSE_FILE`, set in the shell or in `.env`, selects a project's files."""

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line


@pytest.fixture
def project(machine, tmp_path):
    """Three Compose files, each with one service named after the file."""
    machine.cluster = None
    for name in ("compose", "dev", "compose.override"):
        (tmp_path / f"{name}.yaml").write_text(f"services: {{{name.replace('.', '-')}: {{command: x}}}}")
    return tmp_path


async def services(run_command, **changes) -> list[str]:
    return [item.text for item in (await run_command("config --services", **changes)).items if isinstance(item, Line)]


async def test_compose_file_selects_the_project_files(run_command, project):
    assert await services(run_command) == ["compose", "compose-override"]
    (project / ".env").write_text("COMPOSE_FILE=compose.yaml:dev.yaml\n")
    assert await services(run_command) == ["compose", "dev"]
    (project / "src").mkdir()
    assert await services(run_command, start=project / "src") == ["compose", "dev"]
    run_command.environment |= {"COMPOSE_FILE": "dev.yaml;compose.yaml", "COMPOSE_PATH_SEPARATOR": ";"}
    assert await services(run_command) == ["dev", "compose"]
    assert (await run_command("config -f compose.yaml")).items[0].text == "using compose.yaml"
    (project / "compose.yaml").unlink()
    with pytest.raises(CommandFailed, match=r"COMPOSE_FILE: no such file: compose.yaml"):
        await run_command("config")


async def test_compose_file_works_without_a_default_file(run_command, project):
    (project / "compose.yaml").unlink()
    (project / ".env").write_text("COMPOSE_FILE=dev.yaml\n")
    assert await services(run_command) == ["dev"]


async def test_a_cluster_toml_takes_precedence_over_compose_file(run_command, project):
    (project / ".env").write_text("COMPOSE_FILE=dev.yaml\n")
    (project / "cluster.toml").write_text('[services.own]\ncommand = "x"\n')
    assert await services(run_command) == ["own"]
