"""Builds a node's environment for its tasks."""

import os
from pathlib import Path

from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.objects.manifest import Manifest
from tests.agent.fakes import NODE


def task_environment(root: Path, **environment: str) -> TaskEnvironment:
    directory = root / ".swarmtui" / "nodes" / NODE.name
    directory.mkdir(parents=True, exist_ok=True)
    manifest = Manifest(id="c1", name="dev", profile="fast", created_at=0.0, nodes=(NODE,), cluster_file="cluster.toml")
    return TaskEnvironment(manifest, NODE, directory, {"PATH": os.environ["PATH"], **environment})
