"""The build context excludes the cluster's directory. `test_cluster_images` checks the same cases against Docker."""

import tarfile
from pathlib import Path

import pytest

from swarmtui.commands.local.images.build_context import BuildContext, copy_additional_context
from swarmtui.commands.machine.docker_command import docker_argv_for_shell
from swarmtui.project.compose.build import Build
from tests.commands.local.images.build_contexts import FILES, IGNORED, make_files

"""The files that each `.dockerignore` excludes."""


@pytest.mark.parametrize("ignored", IGNORED)
def test_the_archive_excludes_cluster_keys_and_ignored_files(tmp_path: Path, ignored: str) -> None:
    top = make_files(tmp_path / "top", ignored, ".swarmtui/admin.pem", "src/.swarmtui/admin.pem")
    assert BuildContext.of(Build("app", "."), top).pack(tmp_path / "archive") == "Dockerfile"
    with tarfile.open(tmp_path / "archive") as tar:
        packed = {entry.name for entry in tar if entry.isfile()}
    assert packed == (FILES - set(IGNORED[ignored].split())) | {"Dockerfile", ".dockerignore"}


@pytest.mark.parametrize(
    ("ignored", "left_out"),
    [("", ""), ("src/deep", "src/deep/c.py"), ("src\n!src/a.log", "src/deep/c.py"), ("src\n!**/*.p*", "")],
)
def test_a_copied_context_has_all_that_a_builder_may_take(tmp_path: Path, ignored: str, left_out: str) -> None:
    top, copy = make_files(tmp_path / "top", ignored, ".swarmtui/admin.pem", "src/.swarmtui/a.pem"), tmp_path / "copy"
    (top / "b.py").chmod(0o750)
    (top / "keys").symlink_to(".swarmtui")
    copy_additional_context(top, copy)
    copied = {str(path.relative_to(copy)) for path in copy.rglob("*") if path.is_file()}
    assert copied == (FILES - {left_out}) | {"Dockerfile", ".dockerignore"}
    assert (copy / "b.py").stat().st_mode == (top / "b.py").stat().st_mode
    assert (copy / "keys").readlink() == Path(".swarmtui")


@pytest.mark.parametrize("name", [".dockerignore", "Dockerfile.dockerignore"])
def test_buildkit_gets_the_users_patterns_and_ours_last(tmp_path: Path, name: str) -> None:
    top = make_files(tmp_path / "top", "other")
    (top / name).write_text("!**/*.pem")
    copy = BuildContext.of(Build("app", "."), top).copy_dockerfile(tmp_path)
    assert Path(f"{copy}.dockerignore").read_text() == "!**/*.pem\n**/.swarmtui\n"
    assert (top / name).read_text() == "!**/*.pem"


def test_podman_stands_in_for_a_missing_docker_command(tmp_path: Path) -> None:
    address = f"unix://{tmp_path}/podman/podman.sock"
    for program, option in (("podman", "--url"), ("docker", "--host")):
        (tmp_path / program).touch(0o755)
        assert docker_argv_for_shell({"PATH": str(tmp_path), "DOCKER_HOST": address}) == (program, option, address)
