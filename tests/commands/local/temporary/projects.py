"""Builds the projects that the tests of temporary clusters use."""

from pathlib import Path

from swarmtui.objects.specs import ContainerSpec
from swarmtui.project.cluster_file import ClusterFile, parse_project
from swarmtui.project.file_text import FileText


def read(text: str, name: str = "compose.yaml") -> ClusterFile:
    return parse_project([FileText(name, text)], environment={}, name="shop")


def create(directory: Path, *paths: str) -> None:
    for path in paths:
        (directory / path).parent.mkdir(parents=True, exist_ok=True)
        (directory / path).touch()


def container(file: ClusterFile, service: str) -> ContainerSpec:
    return file.services[service].task_template.container_spec
