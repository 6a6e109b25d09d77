"""`run` starts a program in the environment of a service's tasks."""

import os
import tempfile
from pathlib import Path

import pytest

from swarmtui.client.secrets import Values
from swarmtui.commands.framework.errors import CommandFailed, FailedWith
from swarmtui.commands.framework.output import Note
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.objects.records import Config
from tests.commands.fake_machine import FakeMachine
from tests.support.ports import free_port

FILE = """
[cluster]
managers = 1
[services.web]
command = ["sh", "-c", "echo $$COLOR $$PORT $$PWD > said"]
environment = {{ COLOR = "{color}" }}
working_dir = "app"
ports = ["{port}:auto"]
[services.debug]
command = "true"
profiles = ["debug"]
"""


@pytest.fixture
def output_file(run_command, machine: FakeMachine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Run real programs in a project without a cluster, and return the file that they write."""
    real = ThisMachine()
    monkeypatch.setattr(machine, "prepare_one_off", real.prepare_one_off, raising=False)
    monkeypatch.setattr(machine, "run_program", real.run_program, raising=False)
    run_command.environment = {"PATH": os.environ["PATH"], "SHELL_SAYS": "hello"}
    machine.cluster = None
    (tmp_path / "app").mkdir()
    return tmp_path / "app" / "said"


def write_project(base: Path, port: int, color: str = "green") -> None:
    (base / "cluster.toml").write_text(FILE.format(port=port, color=color))


async def test_run_works_without_a_cluster(run_command, output_file, tmp_path):
    port = free_port()
    write_project(tmp_path, port)
    (tmp_path / ".env").write_text("BESIDE=file\n")
    out = await run_command("run web")
    assert out.items == []  # swarmtui itself prints nothing
    assert output_file.read_text() == f"green {port} {output_file.parent}\n"
    await run_command("""run web -- sh -c 'echo $SHELL_SAYS $BESIDE $COLOR "{{.Task.Slot}}" > said'""")
    assert output_file.read_text() == "hello file green {{.Task.Slot}}\n"
    assert not (tmp_path / ".swarmtui").exists()


async def test_run_returns_the_commands_exit_code_and_cleans_up(run_command, output_file, tmp_path):
    write_project(tmp_path, free_port())
    with pytest.raises(FailedWith) as failed:
        await run_command("run web -- sh -c 'test -d $SWARMTUI_TASK_DIR && echo $SWARMTUI_TASK_DIR > said; exit 7'")
    assert failed.value.exit_code == 7
    private = Path(output_file.read_text().strip())
    assert private.is_relative_to(tempfile.gettempdir())
    assert private.name not in os.listdir(tempfile.gettempdir())
    with pytest.raises(FailedWith, match="no-such-program") as failed:
        await run_command("run web -- no-such-program")
    assert failed.value.exit_code == 127


async def test_run_enables_the_profile_of_the_named_service(run_command, output_file, tmp_path):
    write_project(tmp_path, free_port())
    await run_command("run debug")
    with pytest.raises(CommandFailed, match="no such service: wep; did you mean web"):
        await run_command("run wep")


@pytest.mark.slow
async def test_run_keeps_manual_changes_unless_the_file_overrides_them(
    run_command, output_file, tmp_path, autojump_clock
):
    port = free_port()
    write_project(tmp_path, port)
    await run_command("up -d")
    await run_command("service update -d --env-add COLOR=red web")
    await run_command("service create -d --name other --env COLOR=blue -- true")
    command = "-- sh -c 'echo $COLOR > said'"
    await run_command(f"run web {command}")
    assert output_file.read_text() == "red\n"
    write_project(tmp_path, free_port())
    await run_command(f"run web {command}")
    assert output_file.read_text() == "red\n"
    write_project(tmp_path, port, "yellow")
    await run_command(f"run web {command}")
    assert output_file.read_text() == "yellow\n"
    await run_command(f"run other {command}")
    assert (tmp_path / "said").read_text() == "blue\n"


def write_service(base: Path, *lines: str) -> None:
    (base / "cluster.toml").write_text("\n".join(("[services.web]", 'working_dir = "app"', *lines)))


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("web -- sh -c 'echo $WRAPPED > said'", "web\n"),
        ("--entrypoint '' web -- sh -c 'echo $WRAPPED > said'", "\n"),
        ("--entrypoint 'sh -c' web -- 'echo $WRAPPED > said'", "\n"),
    ],
)
async def test_run_keeps_the_entrypoint_unless_it_is_replaced(run_command, output_file, tmp_path, words, said):
    write_service(tmp_path, 'entrypoint = ["env", "WRAPPED={{.Service.Name}}"]', 'command = "no-such-program"')
    await run_command(f"run {words}")
    assert output_file.read_text() == said


async def test_run_is_the_first_slot_in_templates_and_variables(run_command, output_file, tmp_path):
    write_service(tmp_path, 'command = "true"', 'environment.SLOT = "{{.Task.Slot}} {{add 10 .Task.Slot}}"')
    await run_command("run web -- sh -c 'echo $SLOT $SWARMTUI_SLOT > said'")
    assert output_file.read_text() == "1 11 1\n"


async def test_another_command_gets_the_volume_and_port_of_the_services_command(run_command, output_file, tmp_path):
    write_service(tmp_path, "command = ['no-such-program', '{{.Volume \"data\"}}', '{{.Task.Port}}']")
    await run_command("run web -- sh -c 'test $PORT -gt 0 && cd $SWARMTUI_VOLUME_DATA && pwd > $OLDPWD/said'")
    assert output_file.read_text() == f"{tmp_path}/.swarmtui/volumes/data\n"


@pytest.mark.parametrize("order", [1, -1])
async def test_run_sets_port_to_the_published_port_with_an_auto_target(run_command, output_file, tmp_path, order):
    auto, fixed = free_port(), free_port()
    write_service(tmp_path, 'command = "true"', f"ports = {[f'{auto}:auto', f'{fixed}:{fixed}'][::order]}")
    await run_command("run web -- sh -c 'echo $PORT > said'")
    assert output_file.read_text() == f"{auto}\n"


async def test_run_does_not_inherit_the_variable_of_a_secret(run_command, output_file, tmp_path):
    write_service(tmp_path, 'command = "true"', "[secrets.token]", 'environment = "TOKEN"')
    (tmp_path / ".env").write_text("TOKEN=hunter2\n")
    await run_command("run web -- sh -c 'echo [$TOKEN] > said'")
    assert output_file.read_text() == "[]\n"


@pytest.mark.slow
async def test_a_variable_is_inherited_again_once_its_secret_is_gone(
    run_command, output_file, tmp_path, autojump_clock
):
    write_service(tmp_path, 'command = "true"', "[secrets.token]", 'environment = "SHELL_SAYS"')
    await run_command("up -d")
    write_service(tmp_path, 'command = "true"')
    for said in ("[]\n", "[hello]\n"):
        await run_command("run web -- sh -c 'echo [$SHELL_SAYS] > said'")
        assert output_file.read_text() == said
        await run_command("up -d")


@pytest.mark.parametrize(
    ("option", "shell", "said"),
    [
        ("", {}, "dev 1\n"),
        ("--env-file test.env", {}, "test\n"),
        ("", {"COMPOSE_ENV_FILES": "test.env"}, "test\n"),
        ("", {"COMPOSE_DISABLE_ENV_FILE": "1"}, "\n"),
    ],
)
async def test_a_replaced_dotenv_is_not_inherited(run_command, output_file, tmp_path, option, shell, said):
    (tmp_path / "compose.yaml").write_text("services: {web: {command: [sh, -c, 'echo $$DB $$ONLY_DEV > app/said']}}")
    (tmp_path / ".env").write_text("DB=dev\nONLY_DEV=1\n")
    (tmp_path / "test.env").write_text("DB=test\n")
    run_command.environment |= shell
    await run_command(f"run {option} web")
    assert output_file.read_text() == said


@pytest.mark.slow
async def test_run_updates_a_dependency_whose_config_has_changed(
    run_command, machine, output_file, tmp_path, autojump_clock
):
    machine.after_connect = lambda cluster: setattr(cluster, "configs", Values(cluster, Config))
    db = ("[services.db]", 'command = "true"', 'configs = ["site"]', "[configs.site]", 'file = "site"')
    write_service(tmp_path, 'command = "true"', 'depends_on = ["db"]', *db)
    (tmp_path / "site").write_text("old")
    await run_command("up -d")
    assert (await run_command("run web")).items == []
    (tmp_path / "site").write_text("new")
    await run_command("run web")
    (reference,) = machine.cluster.service("db").spec.task_template.container_spec.configs
    assert machine.cluster.store.get(Config, reference.id).data == b"new"


@pytest.mark.slow
async def test_a_chosen_port_is_not_a_change_of_a_dependency(run_command, output_file, tmp_path, autojump_clock):
    def write(command: str) -> None:
        db = f"{{command: {command}, ports: ['0:auto']}}"
        (tmp_path / "compose.yaml").write_text(f"services: {{db: {db}, web: {{command: 'true', depends_on: [db]}}}}")

    write("old")
    await run_command("up -d")
    assert (await run_command("run web")).items == []
    write("new")
    assert Note("updated db") in (await run_command("run web")).items
