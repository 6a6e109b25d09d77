"""A Compose container keeps its files until `down`, `rm` or a change, on a real engine."""

import re
import signal
import tarfile

import pytest

from tests.support.real_engine.container_engine import IMAGE, OwnEngine, why_unavailable
from tests.support.waiting import PATIENCE_S, wait_for
from tests.system.cluster.containers.projects import box, compose, start_command
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

COUNTER = box("echo >> /starts; exec sleep 300")


def starts_after_up(project: RealCluster) -> int:
    """Count how often the container that now runs has started."""
    project.run("up", "-d")
    return len(project.run("exec", "app", "cat", "/starts").stdout)


def test_it_outlasts_ctrl_c_and_a_reboot_but_not_down_rm_or_a_change(project: RealCluster, engine: OwnEngine) -> None:
    compose(project, {"app": COUNTER})
    with start_command(project, "up", "--foreground") as foreground:
        wait_for(lambda: project.run("exec", "app", "cat", "/starts", expect=None).stdout == "\n", "the first start")
        foreground.send_signal(signal.SIGINT)
        foreground.communicate(timeout=PATIENCE_S)
    (stopped_name,) = engine.names("status=exited")
    assert starts_after_up(project) == 2
    (name,) = engine.names()
    assert stopped_name.startswith(f"{name}-"), "Compose could have used the name meanwhile"

    engine.stop()
    project.kill_everything()
    engine.start()
    assert starts_after_up(project) == 3

    compose(project, {"app": {**COUNTER, "environment": {"MODE": "other"}}})
    assert starts_after_up(project) == 1
    project.run("rm", "--stop", "--force", "app")
    assert starts_after_up(project) == 1

    project.kill_everything()
    project.run("down")
    assert engine.names() == []
    assert starts_after_up(project) == 1


def set_aside_starts(project: RealCluster, engine: OwnEngine) -> list[int]:
    """Run `up`, and count the starts of each container that it names as kept, with the command that it prints."""
    counts = []
    for file, name in re.findall(r"docker export --output (\S+) (\S+)", project.run("up", "-d").stderr):
        engine.docker("export", "--output", str(project.directory / file), name)
        with tarfile.open(project.directory / file) as archive:
            counts.append(archive.getmember("starts").size)
    return counts


@pytest.mark.parametrize("is_running", [False, True], ids=["stopped", "running"])
def test_a_renamed_project_reuses_a_container_or_sets_it_aside(
    project: RealCluster, engine: OwnEngine, is_running: bool
) -> None:
    project.directory /= "shop"
    (project.directory / "src").mkdir(parents=True)
    compose(project, {"app": COUNTER, "mounting": {**COUNTER, "volumes": ["./src:/src"]}})
    assert starts_after_up(project) == 1
    if not is_running:
        project.kill_everything()
    project.directory = project.directory.rename(project.directory.with_name("renamed"))
    if is_running:
        wait_for(lambda: not project.everything(), "the renamed cluster to stop")
    assert set_aside_starts(project, engine) == [1]
    assert starts_after_up(project) == 2

    project.run("restart", "mounting")
    assert set_aside_starts(project, engine) == [1]
    project.run("down")
    assert engine.names() == []


def test_it_is_set_aside_if_its_network_is_pruned_or_its_node_is_drained(
    project: RealCluster, engine: OwnEngine
) -> None:
    compose(project, {"app": COUNTER}, **{"x-swarmtui": {"managers": 1, "workers": 1}})
    assert starts_after_up(project) == 1
    project.run("restart", "app")
    project.run("stop", "app")
    engine.docker("network", "prune", "--force")
    assert set_aside_starts(project, engine) == [2]

    node = project.run("ps", "--format", "{{.Node}}").stdout.split()[0]
    project.run("drain", "--yes", "--detach=false", node)
    assert set_aside_starts(project, engine) == [1, 2]

    compose(project, {"app": {**COUNTER, "environment": {"MODE": "other"}}}, **{"x-swarmtui": {"workers": 1}})
    assert set_aside_starts(project, engine) == [1, 2], "the user's change deletes only the current container"
    assert len(engine.names()) == 3


def test_after_down_only_a_new_image_renews_a_volume_inside_a_bind_mount(
    project: RealCluster, engine: OwnEngine
) -> None:
    def versions_after(version: int) -> list[str]:
        steps = f"RUN for d in /app/node_modules /data; do mkdir -p $d; echo {version} > $d/version; done"
        (project.directory / "image/Dockerfile").write_text(f"FROM {IMAGE}\n{steps}\n")
        project.run("up", "-d", "--build")
        found = project.run("exec", "app", "cat", "/app/node_modules/version", "/data/version").stdout.split()
        project.run("exec", "app", "sh", "-c", "echo used > /app/node_modules/version")
        project.run("down")
        return found

    earlier_volumes = engine.docker("volume", "ls", "--quiet").stdout
    (project.directory / "image").mkdir()
    volumes = ["./image:/app", "/app/node_modules", "/data"]
    compose(project, {"app": box(image="renewed", build="image", volumes=volumes)})
    (project.directory / "image/.dockerignore").write_text("node_modules\n")
    assert versions_after(1) == ["1", "1"]
    assert versions_after(1) == ["used", "1"]
    assert versions_after(2) == ["2", "1"]
    assert len(engine.docker("volume", "ls", "--quiet").stdout.split()) == len(earlier_volumes.split()) + 3
    project.run("down", "--volumes", "--yes", "--rmi", "all")
    assert engine.docker("volume", "ls", "--quiet").stdout == earlier_volumes
