"""Helpers that parse a project from several Compose files, as `up` does."""

from collections.abc import Collection, Mapping

import pytest

from swarmtui.project.cluster_file import ClusterFile, InvalidClusterFile, parse_project
from swarmtui.project.file_text import FileText


def project(
    *texts: str,
    names: tuple[str, ...] = (),
    files: Mapping[str, str] | None = None,
    profiles: Collection[str] = (),
    **environment: str,
) -> ClusterFile:
    """Parse these Compose files, each overriding the previous. `files` are other files in the same directory."""

    def read_file(name: str) -> str:
        if files is None or name not in files:
            raise FileNotFoundError(2, "No such file or directory")
        return files[name]

    names = names or tuple(f"{number}.yaml" for number in range(1, len(texts) + 1))
    chosen = [FileText(name, text) for name, text in zip(names, texts, strict=True)]
    return parse_project(chosen, environment=environment, name="shop", profiles=profiles, read_file=read_file)


def refusal(*texts: str, **more: object) -> str:
    with pytest.raises(InvalidClusterFile) as refused:
        project(*texts, **more)  # type: ignore[arg-type]
    return str(refused.value)


def args(file: ClusterFile, name: str = "web") -> tuple[str, ...]:
    return file.services[name].task_template.container_spec.args


def env(file: ClusterFile, name: str = "web") -> dict[str, str]:
    return dict(entry.split("=", 1) for entry in file.services[name].task_template.container_spec.env)
