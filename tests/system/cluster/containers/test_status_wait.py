"""On a real engine, `status --wait` runs the health check of an image, and `up --wait` applies edits."""

import pytest

from tests.support.real_engine.container_engine import IMAGE, why_unavailable
from tests.system.cluster.containers.projects import box, compose
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]


def test_an_images_check_is_run_and_a_service_with_a_directory_as_secret_is_not_quoted(project: RealCluster) -> None:
    (project.directory / "Dockerfile").write_text(f"FROM {IMAGE}\nHEALTHCHECK --interval=10m CMD test ! -e /here/bad\n")
    (project.directory / "keys").mkdir()
    keys = {"image": "checked", "build": ".", "volumes": [".:/here:ro"]}
    web = box("echo serving; exec sleep 1000", **keys)
    vault = box("echo opened; exec sleep 1000", secrets=["keys"], **keys)
    compose(project, {"web": web, "vault": vault}, secrets={"keys": {"file": "./keys"}})
    project.run("up", "-d")
    assert project.run("status", "--wait").stdout.endswith("\nworking: vault, web\n")
    (project.directory / "bad").touch()
    said = project.run("status", "--wait", "--wait-timeout", "3s", expect=1).stderr
    assert "vault is unhealthy" in said
    assert "last output of web.1:\n  serving\n" in said
    assert "opened" not in said


@pytest.mark.release
def test_up_wait_applies_an_edit_of_an_image_or_a_mounted_file_and_nothing_else(project: RealCluster) -> None:
    def read(path: str) -> str:
        return project.run("exec", "-T", "web", "cat", path).stdout

    directory = project.directory
    (directory / "Dockerfile").write_text(f"FROM {IMAGE}\nCOPY code /code\n")
    (directory / "code").write_text("first")
    (directory / "settings").write_text("first")
    mounts = ["./settings:/settings:ro", "./late:/late:ro"]
    compose(project, {"web": box("exec sleep 1000", image="edited", build=".", volumes=mounts)})
    project.run("up", "--wait")
    assert "building" not in project.run("up", "--wait").stdout

    (directory / "new").write_text("second")
    (directory / "new").replace(directory / "settings")
    assert "its mounted settings was replaced" in project.run("status", "--wait", expect=1).stderr
    assert "restarted web" in project.run("up", "--wait").stdout
    assert read("/settings") == "second"

    (directory / "late").rmdir()  # the missing source was created as a directory
    (directory / "late").write_text("a file")
    (directory / "code").write_text("second")
    project.run("up", "--wait", "--no-build")
    assert (read("/late"), read("/code")) == ("a file", "first")
    project.run("up", "--wait")
    assert read("/code") == "second"

    (directory / "Dockerfile").write_text("FORM nothing\n")
    project.run("up", "--wait", expect=1)
    assert "the latest up could not build web" in project.run("status", "--wait", expect=1).stderr
    project.run("up", "--wait", "--no-build")
    project.run("status", "--wait")


def test_up_wait_applies_an_edit_in_place_but_not_what_the_container_writes(project: RealCluster) -> None:
    def read_at_start() -> list[str]:
        return project.run("exec", "-T", "web", "cat", "/tmp/read").stdout.split()

    directory = project.directory
    written = ["app.log", "app.sqlite"]
    for name in ("page", "realm", "generated.conf", *written):
        (directory / name).write_text("first\n")
    mounts = ["./page:/page:ro", *(f"./{name}:/{name}" for name in ("realm", "generated.conf", *written))]
    program = "echo more >> /generated.conf; cat /page /realm > /tmp/read; exec sleep 1000"
    compose(project, {"web": box(program, volumes=mounts, healthcheck={"test": "grep -q . /tmp/read"})})
    project.run("up", "--wait")

    project.run("exec", "-T", "web", "sh", "-c", f"cd /; echo more | tee -a {' '.join(written)}")
    (directory / "page").write_text("first\n")  # saved without a change
    assert "restarted" not in project.run("up", "--wait").stdout

    (directory / "page").write_text("second\n")
    assert "its mounted page was edited" in project.run("status", "--wait", expect=1).stderr
    project.run("up", "--wait")
    assert read_at_start() == ["second", "first"]

    (directory / "realm").write_text("third\n")
    project.run("status", "--wait")
    assert "restarted" not in project.run("up", "-d").stdout
    project.run("up", "--wait")
    assert read_at_start() == ["second", "third"]


def test_the_builder_decides_what_an_edit_changes(project: RealCluster) -> None:
    def read(path: str) -> str:
        return project.run("exec", "-T", "web", "cat", path).stdout

    directory = project.directory
    (directory / "base").mkdir()
    (directory / "web").mkdir()
    (directory / "base/Dockerfile").write_text(f"FROM {IMAGE}\nCOPY system /\n")
    (directory / "base/system").write_text("first")
    steps = "WORKDIR /app\nCOPY packages .\nRUN mkdir /modules && cp packages /modules/installed"
    (directory / "web/Dockerfile").write_text(f"ARG TAG=1\nFROM edited-base:${{TAG}}\n{steps}\n")
    (directory / "web/packages").write_text("first")
    web = box("exec sleep 1000", image="edited-web", build="web", volumes=["modules:/modules", "uploads:/uploads"])
    base = box("true", image="edited-base:1", build="base")
    compose(project, {"web": web, "base": base}, volumes={"modules": None, "uploads": None})
    project.run("up", "--wait")

    project.run("exec", "-T", "web", "sh", "-c", "echo kept > /own-file")
    (directory / "web/unused").write_text("new")
    assert "building web" in project.run("up", "--wait").stdout
    assert read("/own-file") == "kept\n"
    assert "building" not in project.run("up", "--wait").stdout

    (directory / "base/system").write_text("second")
    (directory / "web/packages").write_text("second")
    said = project.run("up", "--wait").stderr
    assert (read("/system"), read("/modules/installed")) == ("second", "first")
    assert "keeps the old files in the volume modules at /modules; for a new volume" in said
    assert "uploads" not in said

    web["volumes"][0] = "modules2:/modules"
    compose(project, {"web": web, "base": base}, volumes={"modules2": None, "uploads": None})
    assert "old files" not in project.run("up", "--wait").stderr
    assert read("/modules/installed") == "second"
