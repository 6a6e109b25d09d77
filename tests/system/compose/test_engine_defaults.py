"""The engine's defaults that depend on a request's API version are those that Docker Compose gets."""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.real_engine.container_engine import OwnEngine
from tests.system.cluster.real_cluster import ended
from tests.system.compose.runner import Project, why_no_compose

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.skipif(bool(why_no_compose()), reason=why_no_compose()),
]

BOX = {"image": "box:1", "command": "sleep 300", "stop_signal": "SIGKILL"}
TARGETS = ("short", "labelled", "long", "writable", "reopened")
PRINT_WRITABLE = f"for name in {' '.join(TARGETS)}; do touch /$name/disk/new 2>/dev/null && echo $name; done; true"


@pytest.fixture
def project(tmp_path: Path, engine: OwnEngine) -> Iterator[Project]:
    """A project with another file system at `media/disk`."""
    disk = tmp_path / "media/disk"
    disk.mkdir(parents=True)
    subprocess.run(["mount", "-t", "tmpfs", "none", disk], check=True)
    project = Project(tmp_path, engine)
    try:
        yield project
        project.run("down", "--volumes", expect=None)
        ended(project)
    finally:
        subprocess.run(["umount", disk], check=True)


def write(project: Project, **keys: object) -> None:
    (project.directory / "compose.yaml").write_text(json.dumps({"services": {"web": BOX | keys}}))


def has_current_defaults(engine: OwnEngine) -> bool:
    version = engine.docker("version", "--format", "{{.Server.APIVersion}}").stdout.decode()
    return int(version.partition(".")[2]) >= 44


def test_a_read_only_bind_mount_is_read_only_below_too(project: Project, engine: OwnEngine) -> None:
    bind = {"type": "bind", "source": "./media", "read_only": True}
    volumes = [
        "./media:/short:ro",
        "./media:/labelled:ro,z",
        bind | {"target": "/long"},
        bind | {"target": "/writable", "bind": {"recursive": "writable"}},
        "./media:/reopened:ro",
        "./media/disk:/reopened/disk",
    ]
    write(project, volumes=volumes)
    in_new_container = ("run", "--rm", "-T", "web", "sh", "-c", PRINT_WRITABLE)
    in_task = ("exec", "-T", "web", "sh", "-c", PRINT_WRITABLE)
    try:
        expected = project.compose(*in_new_container).split()
    finally:
        project.compose("down")
    assert expected == (["writable", "reopened"] if has_current_defaults(engine) else list(TARGETS))

    project.run("up", "-d")
    assert project.run(*in_task).stdout.split() == expected
    container = engine.docker("ps", "--quiet").stdout
    project.run("restart", "web")
    assert engine.docker("ps", "--quiet").stdout == container
    assert project.run(*in_task).stdout.split() == expected
    assert project.run(*in_new_container).stdout.split() == expected


def test_a_mac_address_does_not_conflict_with_a_network_mode(project: Project, engine: OwnEngine) -> None:
    if not has_current_defaults(engine):
        pytest.skip("an older engine refuses this for Compose too")
    write(project, network_mode="none", mac_address="02:42:ac:11:00:09")
    words = ("run", "--rm", "-T", "web", "ls", "/sys/class/net")
    assert project.run(*words).stdout == project.compose(*words)
