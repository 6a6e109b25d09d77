"""Parsing of secrets and configs, and their paths inside tasks."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from swarmtui.objects.secret_references import task_files
from swarmtui.project.cluster_file import parse_cluster_file
from swarmtui.project.compose.secrets import in_namespace
from swarmtui.project.export.cluster_toml import as_toml
from tests.objects.project_files import env, project, refusal


def text(service: str = "secrets: [a]", top: str = "secrets: {a: {file: a.txt}}") -> str:
    return f"services: {{web: {{command: run, {service}}}}}\n{top}"


def places(spec) -> list[tuple[str, str]]:
    return [(file.name, file.target) for file in task_files(spec.task_template.container_spec)]


def test_the_manuals_example_is_read_and_written_again_without_a_value() -> None:
    page = (Path(__file__).parents[3] / "docs/guides/secrets.md").read_text()
    file = project(re.findall(r"```yaml\n(.*?)```", page, flags=re.DOTALL)[0], API_TOKEN="hunter2")
    assert [one.mode for one in file.services["db"].task_template.container_spec.secrets] == [None, 0o440]
    assert "hunter2" not in as_toml(file) + repr(file)
    again = parse_cluster_file(as_toml(file), environment={"API_TOKEN": "hunter2"}, name="shop")
    assert (again.services, again.sources) == (file.services, file.sources)


def test_every_file_lies_inside_the_directory_under_a_name_of_its_own() -> None:
    service = "secrets: [a, {source: a, target: tls/key}, {source: a, target: ../../../x}], configs: [a]"
    file = project(text(service, "secrets: {a: {file: a}}\nconfigs: {a: {content: b}}"))
    assert places(file.services["web"]) == [
        ("a", "/run/secrets/a"),
        ("tls/key", "/run/secrets/tls/key"),
        ("a.secret", "/x"),
        ("a.config", "/a"),
    ]


def test_an_included_file_brings_its_secrets_with_their_paths() -> None:
    file = project("include: [sub/other.yaml]", files={"sub/other.yaml": text()})
    assert [source.file for source in file.sources] == ["sub/a.txt"]


def test_an_env_file_does_not_bring_a_secret_into_a_spec() -> None:
    file = project(text("env_file: .env", "secrets: {a: {environment: A}}"), files={".env": "A=1\nB=2"})
    assert env(file) == {"B": "2"}


def test_a_stack_renames_its_own_and_tasks_find_them_as_before() -> None:
    top = "secrets: {a: {file: a}, b: {external: true}, c: {file: c, name: d}}\nconfigs: {e: {file: e}}"
    file = project(text("secrets: [a, b, c], configs: [{source: e, target: /etc/x}]", top))
    services, sources = in_namespace(file.services, file.sources, "shop_", {})
    assert [source.name for source in sources] == ["shop_a", "b", "d", "shop_e"]
    assert [name for name, _ in places(services["web"])] == ["a", "b", "c", "e"]


@pytest.mark.parametrize(
    ("written", "said"),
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
def test_mistakes_are_named_and_no_value_is(written: str, said: str) -> None:
    assert said in refusal(written)
    assert "hunter2" not in refusal(written)
