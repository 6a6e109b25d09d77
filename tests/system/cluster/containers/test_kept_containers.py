"""A Compose container keeps its files until `down`, `rm` or a change, on a real engine."""

import signal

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
    assert len(engine.names("status=exited")) == 1
    assert starts_after_up(project) == 2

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
