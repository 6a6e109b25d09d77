"""Which files of the project get into images and containers, on the tests' own engine."""

import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from swarmtui.commands.local.images.build_context import BuildContext
from swarmtui.project.compose.build import Build
from tests.commands.local.images.build_contexts import IGNORED, make_files
from tests.support.real_engine.container_engine import IMAGE, OwnEngine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import box, compose, start_command
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]
COPY_ALL = f"FROM {IMAGE}\nCOPY . /app\n"


@pytest.mark.parametrize("buildkit", ["0", "1"])
def test_no_key_of_the_cluster_gets_into_an_image(project: RealCluster, buildkit: str) -> None:
    project.environment["DOCKER_BUILDKIT"] = buildkit
    # Since version 23 the docker command needs a plugin for BuildKit; an older one further down the PATH does not.
    for docker in filter(None, (shutil.which("docker", path=directory) for directory in os.get_exec_path())):
        if not subprocess.run([docker, "build", "--help"], env=project.environment, capture_output=True).returncode:
            project.environment["PATH"] = f"{os.path.dirname(docker)}{os.pathsep}{project.environment['PATH']}"
            break
    else:
        pytest.skip("not installed: docker-buildx")
    for name, text in {"Dockerfile": COPY_ALL, ".dockerignore": "private\n!**/*.pem", "private": ""}.items():
        (project.directory / name).write_text(text)
    compose(project, {"laravel.test": box(image="all", build=".")})
    project.run("up", "-d")
    project.run("up", "-d", "--build")
    inside = set(project.run("exec", "laravel.test", "ls", "-A", "/app").stdout.split())
    assert {".dockerignore", "Dockerfile", "compose.yaml"} <= inside
    assert not {".swarmtui", "private"} & inside


@pytest.mark.parametrize(
    ("ignored", "dockerfile"), [*((one, "Dockerfile") for one in IGNORED), ("*.log", "../Dockerfile")]
)
def test_building_from_an_archive_gives_the_same_image_as_docker(
    engine: OwnEngine, tmp_path, monkeypatch, ignored, dockerfile
):
    monkeypatch.setenv("DOCKER_BUILDKIT", "0")
    top, archive = make_files(tmp_path / "top", ignored), tmp_path / "archive"
    (top / dockerfile).write_text(COPY_ALL)
    (top / "link").symlink_to("src")
    inside = BuildContext.of(Build("", ".", dockerfile), top).pack(archive)
    engine.docker("build", "-t", "theirs", "-f", str(top / dockerfile), str(top))
    engine.docker("build", "-t", "ours", "-f", inside, "-", stdin=archive.read_bytes())
    listing = ("sh", "-c", "busybox stat -c '%N %a %u' $(busybox find /app) | busybox sort")
    assert (
        engine.docker("run", "--rm", "ours", *listing).stdout == engine.docker("run", "--rm", "theirs", *listing).stdout
    )


def test_synced_files_are_there_when_a_container_starts_again(project: RealCluster) -> None:
    for name in ("conf", "static"):
        (project.directory / name).mkdir()
    (project.directory / "static" / "page").write_text("page")
    rules = [
        {"path": "conf", "action": "sync+restart", "target": "/conf"},
        {"path": "static", "action": "sync", "target": "/static", "initial_sync": True},
    ]
    compose(project, {"web": box("test -e /conf/start && . /conf/start; exec sleep 300", develop={"watch": rules})})
    project.run("up", "-d")
    with start_command(project, "watch") as watch:
        try:
            wait_for(lambda: project.run("exec", "web", "cat", "/static/page", expect=None).stdout, "the first copy")
            (project.directory / "conf" / "start").write_text("echo a typo >&2; exit 1")
            wait_for(lambda: "a typo" in project.run("status").stdout, "its failure")
            (project.directory / "conf" / "start").write_text("echo mended $(cat /static/page)")
            wait_for(lambda: "mended page" in project.run("logs", "web").stdout, "both files at its start")
        finally:
            watch.terminate()
    project.run("down")
    project.run("up", "-d")
    project.run("exec", "web", "test", "-e", "/conf", expect=1)


def test_a_built_image_reaches_the_services_that_name_it_or_build_on_it(project: RealCluster) -> None:
    build = {"dockerfile_inline": f"FROM {IMAGE}\nARG V\nRUN echo $$V > /v", "args": ["V"]}
    services = {
        "child": box(image="child", build={"dockerfile_inline": "FROM parent"}, depends_on=["web"]),
        "worker": box(image="parent:latest"),
        "web": box(image="parent", build=build),
    }
    compose(project, services)
    for version in "12":
        (project.directory / ".env").write_text(f"V={version}")
        project.run("up", "-d", "--build")
        assert [project.run("exec", name, "cat", "/v").stdout for name in services] == [f"{version}\n"] * 3
    assert "updated" not in project.run("up", "-d", "worker").stdout
    project.run("service", "update", "-d", "--env-add", "BY=hand", "web")
    assert "BY=hand" in project.run("run", "web", "env").stdout


@pytest.mark.parametrize("target", ["/bin", "/closed/file"], ids=["over a directory", "into a read-only volume"])
def test_a_file_that_cannot_be_synced_does_not_keep_the_next_container_from_starting(
    project: RealCluster, target: str
) -> None:
    rules = [
        {"path": name, "action": "sync", "target": place, "initial_sync": True}
        for name, place in {"refused": target, "taken": "/taken"}.items()
    ]
    for rule in rules:
        (project.directory / rule["path"]).write_text("text")
    compose(project, {"web": box(develop={"watch": rules}, volumes=["closed:/closed:ro"])}, volumes={"closed": {}})
    project.run("up", "-d")
    with start_command(project, "watch") as watch:
        try:
            wait_for(lambda: project.run("exec", "web", "cat", "/taken", expect=None).stdout, "the second copy")
        finally:
            watch.terminate()
    project.run("service", "update", "--force", "web")
    assert project.run("exec", "web", "cat", "/taken").stdout == "text"


def test_a_sync_changes_nothing_in_a_directory_of_the_host(project: RealCluster) -> None:
    placeholders, photos = ("uploads", "media", "link/album"), ("uploads/photo", "media/photo", "media/album/photo")
    for name in (*(f"src/{name}/.keep" for name in placeholders), "src/old", *photos):
        (project.directory / name).parent.mkdir(parents=True, exist_ok=True)
        (project.directory / name).touch()
    rule = {"path": "src", "action": "sync", "target": "/app", "initial_sync": True}
    web = box(develop={"watch": [rule]}, volumes=["uploads:/app/uploads"], volumes_from=["data"])
    bound = {"driver_opts": {"type": "none", "o": "bind", "device": "./uploads"}}
    compose(project, {"web": web, "data": box(volumes=["./media:/app/media"])}, volumes={"uploads": bound})
    project.run("up", "-d")
    project.run("exec", "web", "sh", "-c", "busybox ln -s busybox /bin/rm && busybox ln -s media /app/link")
    with start_command(project, "watch") as watch:
        try:
            wait_for(lambda: "old" in project.run("exec", "web", "ls", "/app").stdout, "the first copy")
            for name in placeholders:
                shutil.rmtree(project.directory / "src" / name)
            (project.directory / "src" / "old").unlink()
            wait_for(lambda: "old" not in project.run("exec", "web", "ls", "/app").stdout, "the deletion")
        finally:
            watch.terminate()
    assert [name for name in photos if not (project.directory / name).exists()] == []
    assert [*project.directory.glob("uploads/.keep"), *project.directory.glob("media/**/.keep")] == []


def test_after_the_project_is_renamed_build_tags_the_new_name_and_up_runs_that_image(
    project: RealCluster, engine: OwnEngine
) -> None:
    services = "services: {web: {build: ., command: sleep 300, stop_signal: SIGKILL}}"
    for name, words in (("before", ["up", "-d"]), ("after", ["build"])):
        (project.directory / "Dockerfile").write_text(f"FROM {IMAGE}\nENV BUILT={name}")
        (project.directory / "compose.yaml").write_text(f"name: {name}\n{services}")
        project.run(*words)
    assert project.run("config", "--images").stdout == "after-web\n"
    assert b"BUILT=after" in engine.docker("image", "inspect", "after-web").stdout
    project.run("up", "-d")
    assert "BUILT=after" in project.run("exec", "web", "env").stdout


def test_checkouts_that_build_at_the_same_moment_each_run_their_own_image(project: RealCluster) -> None:
    def start(checkout: RealCluster) -> str:
        checkout.directory.mkdir()
        checkout.environment = project.environment
        (checkout.directory / "Dockerfile").write_text(f"FROM {IMAGE}\nCOPY who /who\n")
        (checkout.directory / "who").write_text(checkout.directory.name)
        (checkout.directory / "compose.yaml").write_text(
            "services: {web: {build: ., image: same-name, command: sleep 999, stop_signal: SIGKILL}}"
        )
        checkout.run("up", "-d")
        return checkout.run("exec", "web", "cat", "/who").stdout

    checkouts = [RealCluster(project.directory / name) for name in ("first", "second")]
    try:
        with ThreadPoolExecutor(len(checkouts)) as pool:
            assert list(pool.map(start, checkouts)) == ["first", "second"]
    finally:
        for checkout in checkouts:
            ended(checkout)


def test_after_build_only_a_service_without_a_container_runs_its_checkouts_new_image(project: RealCluster) -> None:
    def write(checkout: RealCluster, version: str) -> None:
        (checkout.directory / "Dockerfile").write_text(f"FROM {IMAGE}\nCOPY version /version\n")
        (checkout.directory / "version").write_text(version)
        (checkout.directory / "compose.yaml").write_text("""
x-box: &box {image: built-later, command: sleep 999, stop_signal: SIGKILL}
services:
  used: {<<: *box, build: .}
  unused: {<<: *box, deploy: {replicas: 0}}
""")

    write(project, "old")
    project.run("up", "-d")
    project.run("scale", "used=0")
    for version in ("between", "new"):
        write(project, version)
        project.run("build")
    other = RealCluster(project.directory.with_name(f"{project.directory.name}-other"))
    other.directory.mkdir()
    other.environment = project.environment
    write(other, "other")
    other.run("build")
    project.run("scale", "used=1", "unused=1")
    assert [project.run("exec", name, "cat", "/version").stdout for name in ("used", "unused")] == ["old", "new"]
