"""A task's credentials directory has the task certificate, and never the admin's."""

from pathlib import Path

import attrs

from swarmtui.agent.task.credentials import make_task_credentials
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.client.discovery import find_cluster, read_manifest
from swarmtui.objects.encoding.codec import encode_json
from swarmtui.objects.manifest import Manifest
from tests.agent.fakes import NODE

MANIFEST = Manifest(id="c1", name="dev", profile="fast", created_at=0.0, nodes=(NODE,))


def private(root: Path) -> tuple[TaskEnvironment, Path]:
    directory = root / ".swarmtui" / "nodes" / NODE.name
    place = directory / "tasks" / "t1" / "private"
    place.mkdir(parents=True)
    (directory / "task.pem").write_text("for tasks")
    (root / ".swarmtui" / "ca").mkdir()
    (root / ".swarmtui" / "ca" / "ca.pem").write_text("the authority")
    (root / ".swarmtui" / "admin.pem").write_text("for the admin")
    return TaskEnvironment(MANIFEST, NODE, directory, {}), place


def test_a_task_finds_the_managers_and_the_certificate_for_tasks(tmp_path: Path) -> None:
    task_env, place = private(tmp_path)
    (tmp_path / ".swarmtui" / "cluster.json").write_text(encode_json(MANIFEST))
    make_task_credentials(task_env, place)
    found = find_cluster(str(place / "cluster"))
    assert read_manifest(found) == MANIFEST
    assert (found / "task.pem").read_text() == "for tasks"
    assert (found / "ca" / "ca.pem").read_text() == "the authority"
    assert sorted(path.name for path in found.iterdir()) == ["ca", "cluster.json", "task.pem"]
    (task_env.directory / "task.pem").write_text("renewed")
    assert (found / "task.pem").read_text() == "renewed"  # A running task sees the renewal.
    assert found.stat().st_mode & 0o777 == 0o700


def test_managers_that_join_later_are_found_too(tmp_path: Path) -> None:
    task_env, place = private(tmp_path)
    manifest = tmp_path / ".swarmtui" / "cluster.json"
    manifest.write_text(encode_json(MANIFEST))
    make_task_credentials(task_env, place)
    later = attrs.evolve(MANIFEST, nodes=(NODE, attrs.evolve(NODE, id="x" * 25, name="n9")))
    manifest.write_text(encode_json(later))
    assert read_manifest(place / "cluster") == later


def test_refreshing_credentials_follows_a_renewed_or_missing_certificate(tmp_path: Path) -> None:
    task_env, place = private(tmp_path)
    make_task_credentials(task_env, place)
    assert read_manifest(place / "cluster") == MANIFEST, "what the node was born with, where there is nothing newer"
    (task_env.directory / "task.pem").write_text("renewed")
    make_task_credentials(task_env, place)
    assert (place / "cluster" / "task.pem").read_text() == "renewed"
    (task_env.directory / "task.pem").unlink()
    (place / "cluster" / "task.pem").unlink()
    make_task_credentials(task_env, place)
    assert not (place / "cluster" / "task.pem").exists()
