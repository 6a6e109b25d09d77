"""The digest by which a node recognizes its containers must be the same in every release."""

from pathlib import Path
from unittest.mock import Mock

from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.containers.reuse_labels import settings_digest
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
