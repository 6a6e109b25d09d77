"""A Compose project's name, and which of its containers follow Compose's rules."""

import json
from pathlib import Path

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.workspace.loading.cluster_files import Choice, read_project_files
from swarmtui.commands.workspace.selection.resolved import ResolvedProject
from swarmtui.commands.workspace.selection.variables import EnvFiles
from swarmtui.objects.compose_containers import is_compose_container
from swarmtui.objects.manifest import Manifest
from swarmtui.project.cluster_file import ClusterFile

WEB = {"build": ".", "environment": {"P": "${COMPOSE_PROJECT_NAME:-unset}"}}


def read(
    root: Path,
    choice: Choice,
    variable: str = "",
    existing: Manifest | None = None,
    option="",
    env_files=(),
    **top: object,
) -> ClusterFile:
    path = root / "shop" / "compose.yaml"
    path.parent.mkdir(exist_ok=True)
    path.write_text(json.dumps({"services": {"web": WEB}, **top}))
    path.with_name(".env").write_text(f"COMPOSE_PROJECT_NAME={variable}")
    project = ResolvedProject((path,), EnvFiles(env_files, root, {}), name=option)
    return read_project_files(project, choice, "shop", existing=existing)


def cluster(compose_project: str) -> Manifest:
    return Manifest(id="1", name="shop", profile="fast", created_at=0, nodes=(), compose_project=compose_project)


@pytest.mark.parametrize(
    ("option", "variable", "top", "name"),
    [
        ("a", "b", {"name": "c"}, "a"),
        ("", "b", {"name": "c"}, "b"),
        ("", "", {"name": "c"}, "c"),
        ("", "", {"name": "${COMPOSE_PROJECT_NAME:-c}-dev"}, "c-dev"),
        ("", "", {"name": "My Shop.v2"}, "myshopv2"),
        ("", "", {"name": "${UNSET}"}, "shop"),
        ("", "", {}, "shop"),
    ],
)
def test_the_name_comes_from_option_variable_file_then_directory(
    tmp_path: Path, option: str, variable: str, top: dict[str, str], name: str
) -> None:
    file = read(tmp_path, Choice(), variable, None, option, **top)
    spec = file.services["web"].task_template.container_spec
    assert (file.name, file.compose_project, spec.image, spec.env) == (name, name, f"{name}-web", (f"P={name}",))


def test_a_cluster_of_0_5_0_keeps_its_name_and_variables(tmp_path: Path) -> None:
    file = read(tmp_path, Choice(), "other", cluster(""))
    assert (file.name, file.builds["web"].image) == ("shop", "shop-web")
    assert read(tmp_path, Choice(), "", cluster("")).services["web"].task_template.container_spec.env == ("P=unset",)


def test_an_invalid_name_is_reported_with_its_source(tmp_path: Path) -> None:
    with pytest.raises(CommandFailed, match="invalid COMPOSE_PROJECT_NAME 'a/b'"):
        read(tmp_path, Choice(), "a/b")


def test_stacks_and_services_that_opt_out_keep_swarms_rules(tmp_path: Path) -> None:
    services = {"web": WEB, "out": {**WEB, "labels": ["swarmtui.compose=false"]}, "process": {"command": "true"}}
    for is_stack, expected in ((False, ["web"]), (True, [])):
        file = read(tmp_path, Choice(is_stack=is_stack), services=services)
        assert [name for name, spec in file.services.items() if is_compose_container(spec.task_template)] == expected


@pytest.mark.parametrize(
    ("source", "secret", "config"), [(0o644, 0o444, 0o444), (0o755, 0o555, 0o555), (0o700, None, 0o555)]
)
def test_modes_follow_the_source_file(tmp_path: Path, source: int, secret: int | None, config: int) -> None:
    (tmp_path / "value").touch()
    (tmp_path / "value").chmod(source)
    web = {**WEB, "secrets": ["s", {"source": "s", "target": "own", "mode": "0400"}], "configs": ["c"]}
    value = {"file": "../value"}
    file = read(tmp_path, Choice(), services={"web": web}, secrets={"s": value}, configs={"c": value})
    spec = file.services["web"].task_template.container_spec
    assert [one.mode for one in (*spec.secrets, *spec.configs)] == [secret, 0o400, config]


def test_a_later_env_file_sees_its_own_values_before_those_of_an_earlier_one(tmp_path: Path) -> None:
    (tmp_path / "a.env").write_text("A=a\nB=a\n")
    (tmp_path / "b.env").write_text("B=b\nNAME=$A$B\n")
    assert read(tmp_path, Choice(), env_files=("a.env", "b.env"), name="$NAME").name == "ab"
