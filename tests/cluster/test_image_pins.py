"""A service keeps its image when the image's tag moves to a newer one, on a real engine."""

from __future__ import annotations

import pytest

from tests.cluster.conftest import RealCluster
from tests.cluster.test_containers import compose
from tests.container_engine import IMAGE, OwnEngine, why_unavailable
from tests.waiting import wait_for

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

WEB = {
    "image": "app:latest",
    "container_name": "front",
    "command": ["sh", "-c", 'test "$$WORD" != bad && exec sleep 999'],
    "restart": "always",
    "stop_grace_period": "0s",
    "deploy": {"update_config": {"failure_action": "rollback", "monitor": "1s"}, "rollback_config": {"monitor": "1s"}},
}


def test_restarts_and_rollbacks_keep_the_image_and_only_an_update_takes_a_newer_one(
    cluster: RealCluster, engine: OwnEngine
) -> None:
    def move_name(word: str) -> None:
        """Point app:latest at a new image, as a pull would."""
        container = engine.docker("create", IMAGE, "true").stdout.decode().strip()
        engine.docker("commit", "--change", f"ENV WORD={word}", container, "app:latest")
        engine.docker("rm", container)

    def word() -> str:
        return engine.docker("exec", "front", "sh", "-c", "echo -n $WORD", check=False).stdout.decode()

    cluster.environment["DOCKER_HOST"] = engine.address
    compose(cluster, {"web": WEB})
    move_name("one")
    cluster.run("up", "-d")
    move_name("bad")
    assert "rolled back" in cluster.run("up", "-d", expect=1).stderr
    wait_for("the first image", lambda: word() == "one")
    assert b"app:latest" in engine.docker("inspect", "front").stdout

    move_name("two")
    cluster.run("restart", "web")
    assert word() == "one"
    cluster.run("service", "update", "--image", "app:latest", "web")
    assert word() == "two"
    cluster.run("service", "rollback", "web")
    assert word() == "one"

    cluster.run("down")
    move_name("three")
    cluster.run("up", "-d")
    assert word() == "three"
