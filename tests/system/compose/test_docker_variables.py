"""DOCKER_DEFAULT_PLATFORM and DOCKER_AUTH_CONFIG on a real engine, compared with Docker Compose."""

import base64
import json
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.real_engine.container_engine import OwnEngine, busybox_archive
from tests.support.real_engine.container_registry import busybox_registry
from tests.system.cluster.real_cluster import ended
from tests.system.compose.runner import Project, why_no_compose

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.skipif(bool(why_no_compose()), reason=why_no_compose()),
]

BOX = {"command": "sleep 300", "stop_signal": "SIGKILL", "deploy": {"update_config": {"monitor": "1ms"}}}
ARCHITECTURES = ("amd64", "arm64", "riscv64", "s390x")
LOGIN = "me:made-up-password"


@pytest.fixture
def project(tmp_path: Path, engine: OwnEngine) -> Iterator[Project]:
    project = Project(tmp_path, engine)
    project.environment["DOCKER_BUILDKIT"] = "0"
    yield project
    project.run("down", "--volumes", expect=None)
    ended(project)


def write(project: Project, **services: dict[str, object]) -> None:
    text = json.dumps({"services": {name: BOX | keys for name, keys in services.items()}})
    (project.directory / "compose.yaml").write_text(text)


def set_login(project: Project, registry: str, login: str) -> str:
    encoded = base64.b64encode(login.encode()).decode()
    project.environment["DOCKER_AUTH_CONFIG"] = json.dumps({"auths": {registry: {"auth": encoded}}})
    return encoded


def recording(name: str) -> dict[str, object]:
    """Return the keys of a step or hook that writes its image's architecture to a file."""
    return {"command": ["sh", "-c", f"cat /word > /out/{name}"]}


def test_the_default_platform_applies_where_the_file_names_none(project: Project, engine: OwnEngine) -> None:
    (project.directory / ".env").write_text("DOCKER_DEFAULT_PLATFORM=linux/riscv64")
    seen = []
    with busybox_registry(ARCHITECTURES) as registry:
        for tool in ("compose", "run"):
            out = project.directory / tool
            out.mkdir()
            common = {"volumes": [f"./{tool}:/out"]}
            step = {"image": f"{registry}/step", **recording("step")}
            write(
                project,
                web={**common, "image": f"{registry}/web", "pre_start": [step], "post_start": [recording("web")]},
                db={**common, "image": f"{registry}/db", "platform": "linux/s390x", "post_start": [recording("db")]},
            )
            try:
                getattr(project, tool)("up", "-d")
            finally:
                getattr(project, tool)("down")
            engine.docker("rmi", "--force", *(f"{registry}/{name}" for name in ("web", "db", "step")))
            seen.append({path.name: path.read_text().strip() for path in out.iterdir()})
    assert seen == [{"web": "riscv64", "step": "riscv64", "db": "s390x"}] * 2


def test_a_later_up_pulls_and_builds_for_a_new_default_platform(project: Project) -> None:
    def architectures() -> list[str]:
        return [project.run("exec", name, "cat", "/word").stdout.strip() for name in ("db", "web")]

    (project.directory / "box.tar").write_bytes(busybox_archive())
    (project.directory / "Dockerfile").write_text("FROM scratch\nCOPY word /\nADD box.tar /\n")
    with busybox_registry(ARCHITECTURES) as registry:
        write(project, db={"image": f"{registry}/db"}, web={"build": "."})
        for architecture in ("riscv64", "s390x", "riscv64"):
            (project.directory / "word").write_text(architecture)
            project.environment["DOCKER_DEFAULT_PLATFORM"] = f"linux/{architecture}"
            assert "building web" in project.run("up", "-d").stdout
            assert architectures() == [architecture] * 2
        assert "building web" not in project.run("up", "-d").stdout


def test_the_login_in_the_variable_is_used_and_not_stored(project: Project, engine: OwnEngine) -> None:
    with busybox_registry(ARCHITECTURES, LOGIN) as registry:
        write(project, web={"image": f"{registry}/web"})
        encoded = set_login(project, registry, LOGIN)
        project.compose("pull")
        engine.docker("rmi", f"{registry}/web")

        set_login(project, registry, "me:expired")
        runs = [project.run("up", "-d", expect=1)]
        assert "cannot pull image" in runs[0].stderr

        set_login(project, registry, LOGIN)  # The running nodes still have the expired one.
        runs.append(project.run("up", "-d"))
        (project.directory / "Dockerfile").write_text(f"FROM {registry}/base\n")
        write(project, web={"image": f"{registry}/pulled"}, built={"build": "."})
        runs += [project.run("pull"), project.run("build"), project.run("down")]

        write(project, web={"image": f"{registry}/pulled-by-a-node"})
        runs += [project.run("up", "-d", "--remove-orphans"), project.run("service", "inspect", "web")]

    written = [(run.stdout + run.stderr).encode() for run in runs]
    for directory in (project.directory, Path(project.environment.get("XDG_STATE_HOME") or os.environ["HOME"])):
        written += [path.read_bytes() for path in directory.rglob("*") if path.is_file()]
    for secret in (encoded, LOGIN.partition(":")[2]):
        assert not any(secret.encode() in content for content in written)
