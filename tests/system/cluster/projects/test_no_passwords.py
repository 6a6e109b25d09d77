"""No file of a project has a password that its user has given the cluster, whatever field it is in."""

import subprocess
import sys
from pathlib import Path

import attrs
import pytest

import swarmtui
from swarmtui.objects import specs
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.operations import Create, Transaction
from swarmtui.objects.records import Config, Service
from swarmtui.objects.run_state import RunState
from tests.support.marked_records import declared_open, marked, marks_in
from tests.support.waiting import PATIENCE_S, wait_for
from tests.system.cluster.real_cluster import ROOT, RealCluster
from tests.system.promises.history import NO_HISTORY, unpack_commit

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

LAST_RELEASE_WITH_PLAIN_TEXTS = "edc38b439"  # 0.21.0
PASSWORD = "made-up-Shell.variable.end"
FILE = """
x-swarmtui: {managers: 3}
services:
  web:
    command: [sh, -c, "sleep 300", "${VALUE}"]
    environment: {SETTING: "${VALUE}"}
    labels: {setting: "${VALUE}"}
    deploy: {labels: {setting: "${VALUE}"}}
    healthcheck: {test: [CMD, "true", "${VALUE}"], interval: 1s, start_interval: 100ms}
    configs: [inline, outside]
    secrets: [token]
  notify: {command: [sh, -c, 'echo "404 for $$VALUE" >&2; exit 1'], profiles: [later]}
configs:
  inline: {content: "${VALUE}"}
  outside: {file: "${OUTSIDE}", labels: {setting: "${VALUE}"}}
secrets:
  token: {file: "${OUTSIDE}", labels: {setting: "${VALUE}"}}
"""
# It runs with the cluster's own release, as only that may write.
WRITE = """
import sys, swarmtui
from swarmtui.objects.encoding.codec import decode
from swarmtui.objects.operations import Transaction
with swarmtui.connect() as cluster:
    cluster.transact(decode(sys.stdin.buffer.read(), Transaction))
"""
CHECKED_FIELDS = {  # The cluster would refuse a mark in these, all of which are open.
    specs.ServiceSpec: ("mode", "endpoint_spec", "depends_on"),
    specs.ContainerSpec: ("secrets", "configs"),
    specs.Placement: ("constraints", "preferences"),
}


def marked_records(name: str) -> list[Service | Config]:
    spec = marked(specs.ServiceSpec, lambda cls, field: field not in CHECKED_FIELDS.get(cls, ()))
    service = Service(id=f"{name}1", spec=attrs.evolve(spec, name=name), run_state=RunState.STOPPED)
    return [service, attrs.evolve(marked(Config), id=f"{name}2", name=name)]


def use_every_field(cluster: RealCluster, name: str) -> None:
    cluster.run("up", "-d")
    assert "404 for" in cluster.run("up", "--wait", "notify", expect=1).stderr
    cluster.run("service", "create", "-d", "--name", f"run-{name}", "--env", f"A={PASSWORD}", "--", "sleep", "300")
    transaction = encode(Transaction(tuple(map(Create, marked_records(name)))))
    options = {"cwd": cluster.directory, "env": cluster.environment, "timeout": PATIENCE_S}
    subprocess.run([sys.executable, "-c", WRITE], input=transaction, check=True, **options)


def leaks(project: Path) -> set[tuple[str, str]]:
    found = set()
    for path in project.rglob("*"):
        try:
            marks = marks_in(path.read_bytes()) if path.is_file() else set()
        except FileNotFoundError:  # The upgrade has just deleted it.
            continue
        found |= {(str(path.relative_to(project)), mark) for mark in marks - declared_open()}
    return found


def assert_has_every_field(cluster: RealCluster) -> None:
    with swarmtui.connect(cluster.directory) as client:
        for name in ("before", "after"):
            service, config = marked_records(name)
            spec = client.services.inspect(name).spec
            task = attrs.evolve(spec.task_template, force_update=1)  # `up` runs a stopped service again
            assert attrs.evolve(spec, task_template=task) == service.spec
            stored = client.configs.inspect(name)
            assert (stored.data, stored.labels) == (config.data, config.labels)
    cluster.wait_running("run-before", 1)
    assert cluster.run("exec", "run-before", "printenv", "A").stdout == f"{PASSWORD}\n"


def test_only_the_declared_fields_are_readable_after_a_backup_and_an_upgrade(cluster: RealCluster, tmp_path_factory):
    outside = tmp_path_factory.mktemp("outside")
    if not unpack_commit(LAST_RELEASE_WITH_PLAIN_TEXTS, outside, "swarmtui"):
        pytest.skip(NO_HISTORY)
    (outside / "value").write_text(PASSWORD)
    (cluster.directory / "compose.yaml").write_text(FILE)
    cluster.environment |= {"VALUE": PASSWORD, "OUTSIDE": str(outside / "value"), "PYTHONPATH": str(outside)}
    cluster.environment["XDG_STATE_HOME"] = str(outside / "state")
    use_every_field(cluster, "before")
    cluster.run("raft", "snapshot")

    cluster.environment["PYTHONPATH"] = str(ROOT)
    cluster.run("raft", "snapshot", "save", "before.swarm")
    assert {Path(path).parts[0] for path, _ in leaks(cluster.directory)} == {".swarmtui"}
    cluster.run("down")
    use_every_field(cluster, "after")
    cluster.run("raft", "snapshot", "save", "after.swarm")
    wait_for(lambda: len(list(cluster.data.glob("nodes/*/raft/all-sealed"))) == 3, "the end of the upgrade")
    assert leaks(cluster.directory) == set()
    assert_has_every_field(cluster)

    cluster.run("down", "--volumes")
    cluster.run("up", "-d", "--restore", "after.swarm")
    assert_has_every_field(cluster)
    cluster.run("down")
    assert leaks(cluster.directory) == set()
