"""DOCKER_DEFAULT_PLATFORM is the platform of a container that names none."""

import pytest

from swarmtui.project.cluster_file import ClusterFile, parse_project
from swarmtui.project.file_text import FileText
from tests.objects.project_files import project, refusal

ARM = {"DOCKER_DEFAULT_PLATFORM": "linux/arm64"}


def platform_of(file: ClusterFile) -> str:
    return file.services["web"].task_template.container_spec.platform


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ("image: a", "linux/arm64"),
        ("image: a, platform: ''", "linux/arm64"),
        ("image: a, platform: linux/amd64", "linux/amd64"),
        ("build: .", "linux/arm64"),
        ("build: {platforms: [linux/amd64, linux/arm64]}", "linux/arm64"),
        ("build: {platforms: [linux/amd64]}", ""),
        ("command: a", ""),
        ("image: a, x-swarmtui: {command: a}", ""),
    ],
)
def test_the_file_overrides_the_variable(keys: str, expected: str) -> None:
    file = project(f"services: {{web: {{{keys}}}}}", **ARM)
    assert (platform_of(file), file.notes) == (expected, ())


def test_the_image_is_built_for_it() -> None:
    flags = project("services: {web: {build: .}}", **ARM).builds["web"].flags
    assert [(flag.name, flag.value) for flag in flags] == [("--platform", "linux/arm64")]


def test_it_applies_to_a_cluster_file_but_not_to_a_stack() -> None:
    text = '[services.web]\nruntime = "container"\nimage = "a"'
    assert platform_of(project(text, names=("cluster.toml",), **ARM)) == "linux/arm64"
    stack = [FileText("stack.yaml", "services: {web: {image: a}}")]
    assert platform_of(parse_project(stack, environment=ARM, name="shop", is_stack=True)) == ""


def test_an_invalid_value_is_named_only_if_a_container_would_get_it() -> None:
    invalid = {"DOCKER_DEFAULT_PLATFORM": "linux, arm"}
    assert "DOCKER_DEFAULT_PLATFORM: invalid value" in refusal("services: {web: {image: a}}", **invalid)
    assert platform_of(project("services: {web: {command: a}}", **invalid)) == ""
