"""The arguments and input of `docker build`, recorded by a fake docker command."""

import os
import tarfile
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import CollectedOutput
from swarmtui.commands.local.images.build import build_image
from swarmtui.commands.local.images.provide import provide_images
from swarmtui.commands.local.images.transfer import images_built_elsewhere
from swarmtui.objects.image_pins import BUILT_LABEL
from swarmtui.project.cluster_file import parse_project
from swarmtui.project.compose.build import Build
from swarmtui.project.compose.build_flags import CONTEXT_FLAG, BuildFlag
from swarmtui.project.file_text import FileText


async def build_with(script: str, project: Path, **fields: Any) -> None:
    (project / ".swarmtui").mkdir()
    (project / "docker").write_text(f"#!/bin/sh\n{script}\n")
    (project / "docker").chmod(0o755)
    environment = {"PATH": f"{project}:{os.defpath}", "DOCKER_HOST": os.environ["DOCKER_HOST"]}
    context = SimpleNamespace(
        is_behind_console=False, place=SimpleNamespace(environment=environment), out=CollectedOutput()
    )
    await build_image(context, "web", Build("web", ".", dockerfile_inline="FROM scratch", **fields), project)
    assert list((project / ".swarmtui").iterdir()) == []


async def test_buildkit_adds_no_provenance_and_reads_only_from_the_project(tmp_path: Path) -> None:
    await build_with(f'echo "$BUILDX_NO_DEFAULT_ATTESTATIONS $*" | tee {tmp_path}/call', tmp_path)
    call = (tmp_path / "call").read_text()
    assert call.startswith("1 build")
    assert f"--file {tmp_path}/.swarmtui/" in call


async def test_the_values_of_build_arguments_stay_off_the_command_line(tmp_path: Path) -> None:
    await build_with(
        f'echo "$TOKEN $KEY $*" > {tmp_path}/call',
        tmp_path,
        args={"TOKEN": "hunter2", "PATH": "/opt", "KEY": "of-the-argument"},
        variables={"KEY": "of-the-secret"},
        flags=(BuildFlag("--secret", "id=key,env=KEY"),),
    )
    options = "--build-arg TOKEN --build-arg PATH=/opt --build-arg KEY=of-the-argument"
    assert (tmp_path / "call").read_text().startswith(f"hunter2 of-the-secret build --tag web {options} ")


async def test_the_scratch_directory_stays_out_of_the_archive(tmp_path: Path) -> None:
    await build_with(f'[ "$1" = build ] && cat > {tmp_path}/archive', tmp_path)
    with tarfile.open(tmp_path / "archive") as archive:
        assert sorted(archive.getnames()) == [".dockerfile.outside", ".dockerignore", "docker"]


@pytest.mark.parametrize(("place", "prefix"), [(".", "."), ("..", "./app"), ("../link", ".")])
async def test_an_additional_context_lacks_the_clusters_directory(tmp_path: Path, place: str, prefix: str) -> None:
    project = tmp_path / "top" / "app"
    (project / "lib").mkdir(parents=True)
    (project / "lib" / "a.py").touch()
    (project.parent / "link").symlink_to("app")
    script = (
        f'for word; do case $word in --build-context=*) cd "${{word#*=*=}}" && find . > {tmp_path}/seen; esac; done'
    )
    await build_with(script, project, flags=(BuildFlag(CONTEXT_FLAG, "root=", place),))
    seen = (tmp_path / "seen").read_text()
    assert f"{prefix}/lib/a.py" in seen.split()
    assert ".swarmtui" not in seen


async def test_other_additional_contexts_are_not_copied(tmp_path: Path) -> None:
    (tmp_path / "lib").mkdir()
    flags = BuildFlag(CONTEXT_FLAG, "lib=", "lib"), BuildFlag(CONTEXT_FLAG, "db=docker-image://db")
    await build_with(f'echo "$*" > {tmp_path}/call', tmp_path, flags=flags)
    assert f"--build-context=lib={tmp_path}/lib --build-context=db=docker-image://db" in (tmp_path / "call").read_text()


async def test_a_checkout_does_not_use_an_image_that_another_has_built(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    tag, main, branch = tmp_path / "tag", tmp_path / "main", tmp_path / "branch"
    script = f"case $1 in build) cat Dockerfile > {tag};; image) cat {tag};; *) false;; esac"
    (tmp_path / "docker").write_text(f"#!/bin/sh\n{script}\n")
    (tmp_path / "docker").chmod(0o755)
    environment = {"PATH": f"{tmp_path}:{os.defpath}", "DOCKER_HOST": os.environ["DOCKER_HOST"]}
    context = SimpleNamespace(
        is_behind_console=False, place=SimpleNamespace(environment=environment), out=CollectedOutput()
    )
    file = parse_project([FileText("compose.yaml", "services: {web: {build: .}}")], environment={}, name="shop")

    async def image_in(directory: Path, source: str, **options: bool) -> str:
        (directory / "Dockerfile").write_text(source)
        provided = await provide_images(context, file, directory, UpOptions(**options))
        return provided.services["web"].task_template.container_spec.labels[BUILT_LABEL]

    main.mkdir()
    branch.mkdir()
    tag.write_text("earlier")
    assert await image_in(main, "main") == "earlier", "an image without a record is used"
    assert await image_in(branch, "branch", build=True) == "branch"
    with pytest.raises(CommandFailed, match="another checkout has built shop-web"):
        await image_in(main, "main", no_build=True)
    assert await images_built_elsewhere(context.place, ["shop-web:latest"], main) == {"shop-web:latest"}
    assert await image_in(main, "main") == "main"
    assert await image_in(branch, "main") == "main"
    assert await image_in(main, "edited") == "main", "both have built this image"


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("build --progress json", "rawjson: build"),
        ("--progress plain build", "plain: build"),
        ("build --progress quiet", " --quiet "),
    ],
)
async def test_the_type_of_progress_reaches_the_builder(run_command, empty, tmp_path, line, expected) -> None:
    (tmp_path / "compose.yaml").write_text("services: {web: {build: {dockerfile_inline: FROM scratch}}}")
    (tmp_path / "docker").write_text(f'#!/bin/sh\necho "$BUILDKIT_PROGRESS: $*" >> {tmp_path}/calls\n')
    (tmp_path / "docker").chmod(0o755)
    run_command.environment |= {"PATH": f"{tmp_path}:{os.defpath}", "DOCKER_HOST": os.environ["DOCKER_HOST"]}
    await run_command(line)
    assert expected in (tmp_path / "calls").read_text()
