"""After `down`, nothing starts before `up` has brought it up to date, on a real engine."""

import pytest

from tests.support.real_engine.container_engine import IMAGE, OwnEngine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import compose
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

DB = {
    "image": "store:latest",
    "command": ["sh", "-c", "echo $$WORD >> /data/opened; exec sleep 999"],
    "volumes": ["./data:/data"],
    "stop_grace_period": "0s",
    "restart": "always",
}
OTHER = {"image": IMAGE, "command": ["sleep", "999"], "stop_grace_period": "0s"}


@pytest.mark.parametrize("case", ["ordinary", "left out", "without a quorum", "after a power cut"])
def test_up_after_down_never_starts_an_outdated_image_on_a_services_data(
    project: RealCluster, engine: OwnEngine, case: str
) -> None:
    def move_tag(word: str) -> None:
        container = engine.docker("create", IMAGE, "true").stdout.decode().strip()
        engine.docker("commit", "--change", f"ENV WORD={word}", container, "store:latest")
        engine.docker("rm", container)

    def opened_until(word: str) -> list[str]:
        file = project.directory / "data/opened"
        wait_for(lambda: file.exists() and file.read_text().endswith(f"{word}\n"), f"version {word}")
        return file.read_text().split()

    compose(project, {"db": DB, "other": OTHER}, **{"x-swarmtui": {"managers": 3 if "quorum" in case else 1}})
    move_tag("one")
    project.run("up", "-d")
    assert opened_until("one") == ["one"]
    if case == "without a quorum":
        project.run("kill", *(name for name in ("n1", "n2", "n3") if name != project.running("db")["db.1"].node))
    elif case == "after a power cut":
        project.kill_everything()
    project.run("down")
    move_tag("two")
    if case == "left out":
        project.run("up", "-d", "other")
    project.run("up", "-d")
    assert opened_until("two") == ["one", "two"]
    assert len(project.tasks("db")) == 2  # A task of the old image could have been stopped before it wrote.
    project.run("service", "rollback", "db")
    assert opened_until("one") == ["one", "two", "one"]
