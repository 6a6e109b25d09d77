"""Parsing of secrets and configs, and their paths inside tasks."""

import re
from pathlib import Path

import pytest

from swarmtui.objects.secret_references import task_files
from swarmtui.project.cluster_file import parse_cluster_file
from swarmtui.project.compose.secrets import with_stack_prefix
from swarmtui.project.export.cluster_toml import as_toml
from tests.objects.project_files import env, project, refusal


def text(service: str = "secrets: [a]", top: str = "secrets: {a: {file: a.txt}}") -> str:
    return f"services: {{web: {{command: run, {service}}}}}\n{top}"


def places(spec) -> list[tuple[str, str]]:
    return [(file.name, file.target) for file in task_files(spec.task_template.container_spec)]


def test_the_manuals_example_round_trips_without_revealing_a_value() -> None:
    page = (Path(__file__).parents[3] / "docs/guides/secrets.md").read_text()
    file = project(re.findall(r"```yaml\n(.*?)```", page, flags=re.DOTALL)[0], API_TOKEN="hunter2")
    assert [one.mode for one in file.services["db"].task_template.container_spec.secrets] == [None, 0o440]
    assert "hunter2" not in as_toml(file) + repr(file)
    again = parse_cluster_file(as_toml(file), environment={"API_TOKEN": "hunter2"}, name="shop")
    assert (again.services, again.sources) == (file.services, file.sources)


def test_every_secret_file_gets_a_unique_name_inside_the_task_directory() -> None:
    service = "secrets: [a, {source: a, target: tls/key}, {source: a, target: ../../../x}], configs: [a]"
    file = project(text(service, "secrets: {a: {file: a}}\nconfigs: {a: {content: b}}"))
    assert places(file.services["web"]) == [
        ("a", "/run/secrets/a"),
        ("tls/key", "/run/secrets/tls/key"),
        ("a.secret", "/x"),
        ("a.config", "/a"),
    ]


def test_an_included_files_secret_paths_are_relative_to_that_file() -> None:
    file = project("include: [sub/other.yaml]", files={"sub/other.yaml": text()})
    assert [source.file for source in file.sources] == ["sub/a.txt"]


def test_a_secret_variable_in_an_env_file_stays_out_of_the_spec() -> None:
    file = project(text("env_file: .env", "secrets: {a: {environment: A}}"), files={".env": "A=1\nB=2"})
    assert env(file) == {"B": "2"}


def test_a_stack_prefixes_its_own_secrets_but_keeps_their_paths_in_tasks() -> None:
    top = "secrets: {a: {file: a}, b: {external: true}, c: {file: c, name: d}}\nconfigs: {e: {file: e}}"
    file = project(text("secrets: [a, b, c], configs: [{source: e, target: /etc/x}]", top))
    services, sources = with_stack_prefix(file.services, file.sources, "shop_", {})
    assert [source.name for source in sources] == ["shop_a", "b", "d", "shop_e"]
    assert [name for name, _ in places(services["web"])] == ["a", "b", "c", "e"]


@pytest.mark.parametrize(
    ("written", "message"),
    [
        (text("secrets: [aa]"), "undefined secret 'aa'; did you mean a?"),
        (text("configs: [a]"), "declare it under the top-level configs key"),
        (text("secrets: [{target: a}]"), "source: is missing"),
        (text("secrets: [{source: a, target: ..}]"), "must name a file"),
        (text("secrets: [a, {source: a, target: a/b}]"), "the same target"),
        (text("secrets: [{source: a, mode: 04755}]"), "such as 0440"),
        (text(top="secrets: {a: hunter2}"), "needs exactly one of file, environment, external"),
        (text(top="secrets: {a: {content: hunter2}}"), "unknown key"),
        (text(top="secrets: {a: {file: a, external: true}}"), "exactly one"),
        (text(top="secrets: {a: {file: a}, A: {file: b}}"), "secrets.A"),
        (text(top="secrets: {a: {file: a, name: x/y}}"), "invalid name"),
    ],
)
def test_errors_name_the_mistake_but_never_the_secret_value(written: str, message: str) -> None:
    assert message in refusal(written)
    assert "hunter2" not in refusal(written)
