"""An anonymous volume that hides the files of a newly built image is named, and only `up -V` discards it."""

import subprocess

import pytest

from tests.support.real_engine.container_engine import IMAGE, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import box, compose

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

NOTE = (
    "web has a new image, but keeps the old files in its anonymous volume at /modules; "
    "to discard all anonymous volumes of web, run: swarmtui up -V web"
)


@pytest.fixture
def package(project):
    """Write the project, and return the file that its image has in the volume."""
    (project.directory / "Dockerfile").write_text(f"FROM {IMAGE}\nVOLUME /store\nCOPY package /modules/\n")
    web = box(image="with-modules", build=".", volumes=["/modules", "data:/data"])
    web["develop"] = {"watch": [{"path": "package", "action": "rebuild"}]}
    web["deploy"] = {"update_config": {"monitor": "1ms"}}
    compose(project, {"web": web}, volumes={"data": None})
    file = project.directory / "package"
    file.write_text("one")
    return file


def test_up_names_the_volume_only_when_it_outlasts_a_new_image(project, package):
    def up(*options):
        has_note = NOTE in project.run("up", "-d", *options).stderr
        return has_note, project.run("exec", "web", "cat", "/modules/package").stdout

    assert up("--build") == (False, "one")
    assert up("--build") == (False, "one")
    package.write_text("two")
    assert up("--build") == (True, "one")
    assert up("-V", "web") == (False, "two")
    package.write_text("three")
    assert up("--build", "-V") == (False, "three")

    project.run("down")
    package.write_text("four")
    project.run("build")
    assert up() == (True, "three")


def test_watch_names_the_volume_after_a_rebuild(project, package, tmp_path):
    output = tmp_path / "output"

    def is_named():
        package.write_text("two")  # repeatedly, because nothing says when the first scan of the files has ended
        return NOTE in output.read_text()

    project.run("up", "-d", "--build")
    command = [*project.command, "watch"]
    with output.open("w") as file:
        watch = subprocess.Popen(command, cwd=project.directory, env=project.environment, stdout=file, stderr=file)
    with watch:
        try:
            wait_for(is_named, "the note", interval_max_s=3.0)
        finally:
            watch.terminate()
