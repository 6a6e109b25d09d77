"""Which project files `up` and `config` read, and which services they select."""

import subprocess
import sys
from pathlib import Path

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import CollectedOutput, Document, Line, Note

COMPOSE = (
    "services: {web: {command: serve, depends_on: [db]}, db: {command: store}, "
    "look: {command: look, profiles: [debug]}}\n"
)


def first_line(out: CollectedOutput) -> str:
    return next(item.text for item in out.items if isinstance(item, Line))


def lines(out: CollectedOutput) -> list[str]:
    return [item.text for item in out.items if isinstance(item, (Line, Note))]


NAMES = (
    "Procfile.dev",
    "Procfile",
    "docker-compose.yml",
    "docker-compose.yaml",
    "compose.yml",
    "compose.yaml",
    "cluster.toml",
)


async def test_project_files_are_chosen_in_a_fixed_order(run_command, empty, tmp_path):
    for name in NAMES:
        text = {
            "Procfile.dev": "web: x\n",
            "Procfile": "web: x\n",
            "cluster.toml": "[services.web]\ncommand = 'x'\n",
        }.get(name, COMPOSE)
        (tmp_path / name).write_text(text)
        out = await run_command("config --services")
        assert lines(out)[0] == f"using {name}"


async def test_up_first_prints_the_files_it_uses(run_command, empty, tmp_path, autojump_clock):
    """The override file is included, and full paths are shown from a subdirectory."""
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    (tmp_path / "compose.override.yaml").write_text("services: {web: {environment: {A: 1}}}")
    assert first_line(await run_command("up -d")) == "using compose.yaml with compose.override.yaml"
    assert empty.created[0].services["web"].task_template.container_spec.env == ("A=1",)
    below = tmp_path / "src"
    below.mkdir()
    out = await run_command("up -d", start=below)
    assert first_line(out) == f"using {tmp_path / 'compose.yaml'} with {tmp_path / 'compose.override.yaml'}"
    assert "updated web" not in lines(out)


async def test_a_cluster_keeps_the_files_it_was_created_from(run_command, empty, tmp_path, autojump_clock):
    (tmp_path / "cluster.toml").write_text("[services.other]\ncommand = 'x'\n")
    (tmp_path / "dev.yaml").write_text(COMPOSE)
    (tmp_path / "mine.yaml").write_text("services: {db: {command: mine}}")
    await run_command("up -d -f dev.yaml -f mine.yaml")
    with pytest.raises(CommandFailed, match=r"dev\.yaml with mine\.yaml, but the default is cluster\.toml"):
        await run_command("up -d")
    assert first_line(await run_command("up -d -f cluster.toml")) == "using cluster.toml"
    (tmp_path / "mine.yaml").unlink()
    assert first_line(await run_command("up -d")) == "using cluster.toml"


async def test_a_cluster_without_a_file_does_not_adopt_a_compose_file(run_command, empty, tmp_path, autojump_clock):
    """The file may be meant for another tool."""
    await run_command("up -d --managers 3")
    path = tmp_path / "compose.yaml"
    path.write_text("services: {db: {image: postgres}}")
    assert first_line(await run_command("up -d")) == (
        f"using the cluster in {tmp_path}, which was created without a file; to use {path}: swarmtui up -f compose.yaml"
    )
    (tmp_path / "cluster.toml").write_text("[services.web]\ncommand = 'x'\n")
    assert "created web" in lines(await run_command("up -d"))


async def test_naming_a_service_also_starts_its_dependencies(run_command, empty, tmp_path, autojump_clock):
    (tmp_path / "compose.yaml").write_text(COMPOSE + "  \n")
    assert {"created web", "created db"} <= set(lines(await run_command("up -d web")))
    assert not any("no longer in the file" in line for line in lines(await run_command("up -d db")))
    assert "created look" in lines(await run_command("up -d look"))  # naming a service enables its profile


@pytest.mark.parametrize(
    ("words", "services"),
    [
        ("", ["web", "db"]),
        ("--profile debug", ["web", "db", "look"]),
        ("-f compose.yaml --profile nobody", ["web", "db"]),
    ],
)
async def test_profiles_select_services(run_command, empty, tmp_path, words, services):
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    out = await run_command(f"config --services {words}")
    assert [item.text for item in out.items if isinstance(item, Line)] == services
    run_command.environment["COMPOSE_PROFILES"] = "other,debug"
    out = await run_command("config --services")
    assert [item.text for item in out.items if isinstance(item, Line)] == ["web", "db", "look"]


@pytest.mark.parametrize(
    ("profile", "more"), [("debgu", ""), ("classroom", '; timings are set by profile = "classroom" in [cluster]')]
)
async def test_an_unknown_profile_causes_a_note(run_command, empty, tmp_path, profile, more):
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    assert lines(await run_command(f"config -q --profile {profile} --profile debug")) == [
        f"no service has the profile {profile}{more}"
    ]


async def test_no_deps_keeps_the_dependencies_but_neither_starts_nor_awaits_them(
    run_command, empty, tmp_path, autojump_clock
):
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    await run_command("up -d --no-deps web")
    (web,) = empty.created[0].services.values()
    assert (web.name, [one.service for one in web.depends_on]) == ("web", ["db"])
    assert (empty.cluster.service("web").spec.depends_on, empty.cluster.service("web").awaited) == (web.depends_on, ())


@pytest.mark.parametrize("words", ["up -d", "up -d --no-deps db web"])
async def test_no_deps_causes_no_update_at_the_next_up(run_command, empty, tmp_path, autojump_clock, words):
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    await run_command("up -d")
    first = empty.cluster.service("web").spec
    (tmp_path / "compose.yaml").write_text(COMPOSE.replace("serve,", "serve2,"))
    assert "updated web" in lines(await run_command("up -d --no-deps web"))
    assert "updated web" not in lines(await run_command(words))
    web = empty.cluster.service("web")
    assert (web.previous_spec, web.awaited) == (first, first.depends_on)


@pytest.mark.parametrize(
    ("words", "why"),
    [
        ("up -d wbe", "no such service: wbe; did you mean web?"),
        ("up -d --env-file no.env", "cannot read --env-file no.env: No such file or directory"),
    ],
)
async def test_an_unknown_service_or_env_file_creates_nothing(run_command, empty, tmp_path, words, why):
    (tmp_path / "compose.yaml").write_text("services: {web: {command: x}}")
    with pytest.raises(CommandFailed) as refused:
        await run_command(words)
    assert str(refused.value).startswith(why)
    assert empty.created == []


async def test_env_file_option_replaces_the_projects_env_file(run_command, empty, tmp_path, autojump_clock):
    (tmp_path / "compose.yaml").write_text('services: {web: {command: "serve ${A} ${B:-none}"}}')
    (tmp_path / ".env").write_text("A=1\nB=1\n")
    (tmp_path / "test.env").write_text("A=2\n")
    await run_command("up -d --env-file test.env")
    container = empty.created[0].services["web"].task_template.container_spec
    assert (container.args, container.env) == (("serve", "2", "none"), ("A=2",))


async def test_config_prints_an_equivalent_cluster_toml(run_command, empty, tmp_path):
    (tmp_path / "Procfile").write_text("web: serve\n")
    out = await run_command("config")
    (shown,) = [item for item in out.items if isinstance(item, Document)]
    assert shown.text.startswith(f'[cluster]\nname = "{tmp_path.name}'.replace("_", "-")[:20])
    assert shown.value["services"]["web"]["command"] == ["sh", "-c", "serve"]
    assert not any(isinstance(item, Document) for item in (await run_command("config -q")).items)


async def test_config_fails_without_a_project(run_command, empty):
    with pytest.raises(
        CommandFailed,
        match=r"^no cluster\.toml, Compose file or Procfile in this directory or its parents; specify one with -f$",
    ):
        await run_command("config")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le"])
@pytest.mark.parametrize(("name", "text"), [("compose.yaml", COMPOSE), ("Procfile", "web: serve\ndb: store\n")])
async def test_files_with_crlf_a_bom_or_utf_16_are_read(run_command, empty, tmp_path: Path, name, text, encoding):
    (tmp_path / name).write_bytes(text.replace("\n", "\r\n").encode(encoding))
    out = await run_command("config --services")
    assert [item.text for item in out.items if isinstance(item, Line)] == ["web", "db"]


@pytest.mark.slow
def test_config_does_not_read_its_own_output_file(tmp_path):
    """With `config > cluster.toml`, the shell creates an empty file that would hide the real project."""
    (tmp_path / "Procfile").write_text("web: serve\n")
    with (tmp_path / "cluster.toml").open("w") as output:
        words = [sys.executable, "-m", "swarmtui", "config"]
        done = subprocess.run(words, cwd=tmp_path, stdout=output, stderr=subprocess.PIPE, text=True, check=False)
    assert done.returncode == 1
    assert "specify the input file: swarmtui config -f Procfile > cluster.toml" in done.stderr


async def test_of_two_services_with_one_port_only_one_can_be_started(run_command, empty, tmp_path):
    one = "{command: x, ports: ['3306:3306']}"
    (tmp_path / "compose.yaml").write_text(f"services: {{mysql: {one}, mariadb: {one}}}")
    await run_command("config -q")
    with pytest.raises(CommandFailed, match="mysql and mariadb cannot run together: both need port 3306"):
        await run_command("up -d")
    assert not (tmp_path / ".swarmtui").exists()
    await run_command("up -d mariadb")


@pytest.mark.parametrize(
    ("variable", "options", "services"),
    [("other, debug", "", ["web", "db", "look"]), ("debug", "--profile other", ["web", "db"])],
)
async def test_the_profile_option_replaces_the_variable(run_command, empty, tmp_path, variable, options, services):
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    (tmp_path / ".env").write_text(f"COMPOSE_PROFILES={variable}")
    out = await run_command(f"config --services {options}")
    assert [item.text for item in out.items if isinstance(item, Line)] == services


async def test_compose_ignore_orphans_turns_off_the_warning_and_keeps_the_service(
    run_command, empty, tmp_path, autojump_clock
):
    (tmp_path / "compose.yaml").write_text("services: {web: {command: serve}, old: {command: serve}}")
    await run_command("up -d")
    (tmp_path / "compose.yaml").write_text("services: {web: {command: serve}}")
    (tmp_path / ".env").write_text("COMPOSE_IGNORE_ORPHANS=True")
    assert not any("no longer in the file" in line for line in lines(await run_command("up -d")))
    run_command.environment |= {"COMPOSE_IGNORE_ORPHANS": "0", "COMPOSE_REMOVE_ORPHANS": "1"}
    assert any("old is no longer in the file" in line for line in lines(await run_command("up -d")))
