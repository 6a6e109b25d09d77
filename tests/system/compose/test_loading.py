"""Docker Compose and swarmtui must make the same project of several files.

`docker-compose config` resolves each case in `loading*.yaml` into one flat file. swarmtui must read the same services
from that file as from the original ones. No container engine is needed.
"""

import json
import os
import shutil
import subprocess
from pathlib import Path
from typing import Any

import attrs
import pytest
from ruamel.yaml import YAML

from swarmtui.commands.workspace.loading.cluster_files import Choice, read_project_files
from swarmtui.commands.workspace.selection.resolved import ResolvedProject
from swarmtui.commands.workspace.selection.variables import EnvFiles
from swarmtui.objects.project_paths import rewrite_service
from swarmtui.objects.secret_references import service_references, target_path
from swarmtui.project.compose.watch import watch_rules

CASES = {
    name: files
    for path in sorted(Path(__file__).parent.glob("loading*.yaml"))
    for name, files in YAML(typ="safe").load(path).items()
}
PROJECT = "shop"
FLAT = "flat.yaml"


def flatten(directory: Path, files: list[str], shell: dict[str, str]) -> str:
    """Return the output of `docker-compose config`, without the names that it generates."""
    command = ["docker-compose", "--profile=*", *(f"--file={name}" for name in files), "config", "--format=json"]
    done = subprocess.run(command, cwd=directory, env=shell, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    model = json.loads(done.stdout)
    for kind in ("networks", "volumes", "secrets", "configs"):
        for key, declared in model.get(kind, {}).items():
            if declared["name"] == f"{PROJECT}_{key}":
                del declared["name"]
    return json.dumps(model)


def observe(directory: Path, files: list[str], shell: dict[str, str]) -> dict[str, Any]:
    """Return what swarmtui would run, with absolute paths and with unordered lists sorted."""
    project = ResolvedProject(tuple(directory / name for name in files), EnvFiles((), directory, shell), ("*",))
    file = read_project_files(project, Choice(), PROJECT)

    def absolute(path: str) -> str:
        return os.path.normpath(directory / os.path.expanduser(path))

    seen: dict[str, Any] = {"profiles": file.service_profiles}
    values = {(one.kind, one.name): one.file or one.content for one in file.sources}
    for name, spec in file.services.items():
        fields = attrs.asdict(rewrite_service(spec, absolute))
        container = fields["task_template"].pop("container_spec")
        del container["secrets"], container["configs"]
        container["files"] = {target_path(kind, one): values[kind, one.name] for kind, one in service_references(spec)}
        container["env"] = sorted(container["env"])
        container["engine_options"].get("HostConfig.ExtraHosts", []).sort()
        fields["depends_on"] = {one["service"]: one for one in fields["depends_on"]}
        seen |= {f"{name}.{key}": value for key, value in (fields | container).items()}
    for name, build in file.builds.items():
        flags = sorted((flag.name, flag.value, flag.path and absolute(flag.path)) for flag in build.flags)
        args = {key: build.variables.get(key) if value is None else value for key, value in build.args.items()}
        seen[f"{name}.build"] = absolute(build.context), build.dockerfile or "Dockerfile", build.target, args, flags
    for name, rules in watch_rules(file.tables).items():
        seen[f"{name}.watch"] = [attrs.evolve(rule, path=absolute(rule.path)) for rule in rules]
    return seen


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("docker-compose"), reason="not installed: docker-compose")
@pytest.mark.parametrize("case", CASES)
def test_swarmtui_and_compose_read_the_same_project(case: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    directory = tmp_path / PROJECT
    for name, text in CASES[case].items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)
    monkeypatch.setenv("HOME", str(tmp_path))
    shell = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "HERE": str(directory), "SET": "set", "EMPTY": ""}
    files = [name for name in CASES[case] if name[0].isdigit()]
    (directory / FLAT).write_text(flatten(directory, files, shell))
    assert observe(directory, files, shell) == observe(directory, [FLAT], shell)
