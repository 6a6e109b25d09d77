"""The digest by which a node recognizes its containers must be the same in every release."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.containers.reuse_labels import Change, compare_container, reuse_labels, settings_digest
from swarmtui.engine.labels import DIRECTORY
from swarmtui.objects.records import Task
from tests.objects.project_files import project

FILE = """
services:
  db:
    image: postgres:16
    environment: {POSTGRES_PASSWORD: dev}
    ports: ["5432:5432"]
    volumes: ["./init:/init:ro", "data:/data"]
    healthcheck: {test: pg_isready, interval: 5s}
    mem_limit: 1g
volumes: {data: {}}
"""


def test_the_digest_never_changes_since_that_would_delete_the_files_of_all_containers():
    spec = project(FILE).services["db"]
    task = Task(id="t1", service_id="s1", service_name="db", spec=spec.task_template, ports=spec.endpoint_spec.ports)
    config = {"Env": ["A=1"], "HostConfig": {"Mounts": [{"Type": "bind", "Source": "/shop/init"}]}}
    plan = ContainerPlan(task, "shop-db-1", config, Path("/shop/tasks/t1"), (), None, image_id="sha256:1")
    digest = settings_digest(plan, Mock(state_directory=Path("/shop/.swarmtui")))
    assert digest == "f659a0e672fe552959ee4f02400b1f6f654e9a6526419ef2fd07a8ad2dabb27f"


def planned(directory="/shop", state="/state", image="sha256:1", mounts=()):
    """Return a plan and its node's environment. A mount is a source in the `project` or among the `task`'s files."""
    spec = project(FILE).services["db"]
    task = Task(id="t1", service_id="s1", service_name="db", spec=spec.task_template)
    sources = {"project": f"{directory}/init", "task": f"{state}/tasks/t1/secrets/password"}
    binds = [{"Type": "bind", "Source": sources[mount]} for mount in mounts]
    config = {"Labels": {DIRECTORY: directory}, "HostConfig": {"Mounts": binds}}
    plan = ContainerPlan(task, "shop-db-1", config, Path(state, "tasks/t1"), (), None, image_id=image)
    return plan, Mock(state_directory=Path(directory, ".swarmtui"))


@pytest.mark.parametrize(
    ("mounts", "now", "expected"),
    [
        (("project", "task"), {}, Change.NONE),
        (("project", "task"), {"image": "sha256:2"}, Change.BY_USER),
        (("task",), {"directory": "/renamed"}, Change.NONE),
        (("project",), {"directory": "/renamed"}, Change.OTHER),
        (("project",), {"state": "/new"}, Change.NONE),
        (("task",), {"state": "/new"}, Change.OTHER),
        (("task",), {"state": "/new", "image": "sha256:2"}, Change.BY_USER),
        ((), {"directory": "/renamed", "image": "sha256:2"}, Change.OTHER),  # nothing proves who has changed it
    ],
)
def test_only_a_change_by_the_user_deletes_a_container(mounts, now, expected):
    plan, env = planned(mounts=mounts)
    labels = plan.config["Labels"] | reuse_labels(plan, settings_digest(plan, env), Path("/state/containers/t1"))
    assert compare_container(labels, *planned(mounts=mounts, **now)) is expected
