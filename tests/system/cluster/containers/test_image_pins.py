"""A service keeps its image when the image's tag moves to a newer one, on a real engine."""

import json
import shutil
import time

import pytest

from swarmtui.client.changes import change_service
from swarmtui.objects.updates import apply_rollback
from tests.support.real_engine.container_engine import IMAGE, OwnEngine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import compose
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

WEB = {
    "image": "app:latest",
    "container_name": "front",
    "command": ["sleep", "999"],
    "restart": "always",
    "stop_grace_period": "0s",
    "deploy": {"update_config": {"failure_action": "rollback", "monitor": "1s"}, "rollback_config": {"monitor": "1s"}},
}


def instructions(word: str) -> list[str]:
    """With the word `bad`, a container cannot start. A busy engine could report an exit too late for `up -d`."""
    return [f"ENV WORD={word}", *(['ENTRYPOINT ["/missing"]'] if word == "bad" else [])]


def test_restarts_and_rollbacks_keep_the_image_and_only_an_update_takes_a_newer_one(
    cluster: RealCluster, engine: OwnEngine
) -> None:
    def move_name(word: str) -> None:
        """Point app:latest at a new image, as a pull would."""
        container = engine.docker("create", IMAGE, "true").stdout.decode().strip()
        engine.docker("commit", *(f"--change={line}" for line in instructions(word)), container, "app:latest")
        engine.docker("rm", container)

    def word() -> str:
        return engine.docker("exec", "front", "sh", "-c", "echo -n $WORD", check=False).stdout.decode()

    cluster.environment["DOCKER_HOST"] = engine.address
    compose(cluster, {"web": WEB})
    move_name("one")
    cluster.run("up", "-d")
    move_name("bad")
    assert "rolled back" in cluster.run("up", "-d", expect=1).stderr
    wait_for(lambda: word() == "one", "the first image")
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


class BuiltProject:
    """A service whose image is built from a word."""

    def __init__(self, cluster: RealCluster, engine: OwnEngine) -> None:
        self.run, self._directory, self._engine = cluster.run, cluster.directory, engine
        self._name = cluster.directory.name
        web = {key: value for key, value in WEB.items() if key != "image"}
        compose(cluster, {"web": web | {"build": "."}})

    def set_word(self, word: str) -> None:
        lines = [f"FROM {IMAGE}", *instructions(word), f"ENV TEST={self._name}"]
        (self._directory / "Dockerfile").write_text("\n".join(lines))

    def up(self, word: str, expect: int = 0) -> str:
        self.set_word(word)
        errors = self.run("up", "-d", "--build", expect=expect).stderr
        self._engine.docker("image", "prune", "--force")  # as the containerd store does by itself
        return errors

    def word(self) -> str:
        return self._engine.docker("exec", "front", "sh", "-c", "echo -n $WORD", check=False).stdout.decode()

    def wait_until_settled(self) -> None:
        wait_for(lambda: 'completed"' in self.run("service", "inspect", "web").stdout, "the end of the update")

    def tags(self) -> dict[str, str]:
        """Return the cluster's tags by the word of their image."""
        cluster_id = json.loads((self._directory / ".swarmtui/cluster.json").read_text())["id"]
        listed = self._engine.docker("images", "--format", "{{.Repository}}:{{.Tag}}").stdout.decode().split()
        tags = [tag for tag in listed if f"{cluster_id[:8]}:web-" in tag]
        found = {tag: self._engine.docker("inspect", tag, check=False).stdout.decode() for tag in tags}
        return {text.partition("WORD=")[2].partition('"')[0]: tag for tag, text in found.items()}


def test_a_rebuild_leaves_the_images_that_a_restart_and_a_rollback_need(
    project: RealCluster, engine: OwnEngine
) -> None:
    built = BuiltProject(project, engine)
    built.up("one")
    assert "rolled back" in built.up("bad", expect=1)
    wait_for(lambda: built.word() == "one", "the first image")
    built.wait_until_settled()

    engine.docker("exec", "front", "touch", "/tmp/kept")
    built.set_word("two")
    built.run("build")
    built.run("restart", "web")
    engine.docker("exec", "front", "test", "-e", "/tmp/kept")

    built.up("two")
    built.wait_until_settled()
    built.run("down")
    engine.docker("image", "prune", "--force")
    built.run("up", "-d")
    built.run("service", "rollback", "web")
    assert built.word() == built.run("run", "web", "sh", "-c", "echo -n $WORD").stdout == "one"

    other = project.directory.parent / "other checkout" / project.directory.name
    shutil.copytree(project.directory, other, ignore=lambda *_: [".swarmtui"])
    (other / "Dockerfile").write_text(f"FROM {IMAGE}\nENV WORD=other\n")
    built.run("-f", str(other), "build")
    assert f"was built in {other}" in built.run("service", "update", "--force", "web", expect=1).stderr
    assert "another checkout has built" in built.run("up", "-d", "--no-build", expect=1).stderr
    built.run("build")
    built.run("up", "-d", "--no-build")
    built.run("service", "update", "-d", "--force", "web")


@pytest.mark.parametrize("flags", [("--volumes",), ("--rmi", "local")], ids=["volumes", "rmi"])
def test_a_tag_is_removed_when_no_spec_needs_it_or_down_deletes_volumes_or_images(
    project: RealCluster, engine: OwnEngine, flags: tuple[str, ...]
) -> None:
    built = BuiltProject(project, engine)
    built.up("one")
    for word in ("two", "three"):
        built.up(word)
        built.wait_until_settled()
    wait_for(lambda: built.tags().keys() == {"two", "three"}, "only the last two images")
    tags = built.tags().values()
    built.run("down", *flags)
    assert all(engine.docker("image", "inspect", tag, check=False).returncode for tag in tags)


def test_a_rollback_whose_image_is_gone_is_refused_and_changes_nothing(project: RealCluster, engine: OwnEngine) -> None:
    built = BuiltProject(project, engine)
    built.up("one")
    built.up("two")
    built.wait_until_settled()
    engine.docker("rmi", built.tags()["one"])
    tasks = project.running("web")
    assert "is no longer on the engine" in built.run("service", "rollback", "web", expect=1).stderr
    assert (project.running("web"), built.word()) == (tasks, "two")


def test_a_rollback_that_was_not_refused_pauses_instead_of_running_the_newer_image(
    project: RealCluster, engine: OwnEngine
) -> None:
    built = BuiltProject(project, engine)
    built.up("one")
    built.up("two")
    built.wait_until_settled()
    engine.docker("rmi", built.tags()["one"])
    web = project.ask(lambda cluster: cluster.services.inspect("web"))
    project.ask(lambda cluster: change_service(cluster, web, lambda service: apply_rollback(service, time.time())))
    wait_for(lambda: "rollback_paused" in built.run("service", "inspect", "web").stdout, "a pause")
    assert "is no longer on the engine" in built.run("service", "ps", "--no-trunc", "web").stdout
    built.up("three")
    assert built.word() == "three"


def test_up_replaces_a_container_whose_image_has_lost_every_name(project: RealCluster, engine: OwnEngine) -> None:
    built = BuiltProject(project, engine)
    compose(project, {"web": WEB})
    for word in ("one", "two"):
        built.set_word(word)
        engine.docker("build", "--tag", "app:latest", str(project.directory))
        built.run("up", "-d")
        assert built.word() == word
        engine.docker("rmi", wait_for(built.tags, "the tag")[word])  # as if an earlier release had started it
