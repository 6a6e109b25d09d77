"""Docker Compose and swarmtui bring up the same file, and must create the same containers, networks and volumes.

To add a case, put a Compose file into `cases/`. Its services must keep running. It can use:

- the image `box:1`, and the external network and volume `outside`
- the contents of `cases/files/`, which are copied into the project's directory
- `${PORT_1}` to `${PORT_6}`, which are free and consecutive, and `${SUBNET}.0/24` for fixed addresses
"""

import os
import shutil
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.ports import free_ports
from tests.support.real_engine.container_engine import OwnEngine, own_engine
from tests.system.cluster.real_cluster import ended
from tests.system.compose.differences import unintended
from tests.system.compose.runner import Project, why_no_compose
from tests.system.compose.snapshot import PROJECT, Snapshot, take_snapshot

pytestmark = pytest.mark.slow

CASES = Path(__file__).with_name("cases")
PORTS = [f"PORT_{number}" for number in range(1, 7)]


@pytest.fixture(scope="module")
def engine() -> Iterator[OwnEngine]:
    with own_engine() as engine:
        engine.docker("network", "create", "outside")
        engine.docker("volume", "create", "outside")
        yield engine


@pytest.fixture
def project(tmp_path: Path, engine: OwnEngine) -> Iterator[Project]:
    project = Project(shutil.copytree(CASES / "files", tmp_path / PROJECT), engine)
    project.environment |= {name: str(port) for port, name in enumerate(PORTS, free_ports(len(PORTS)))}
    project.environment["SUBNET"] = f"10.199.{os.getpid() % 250}"
    yield project
    ended(project)


def observe(project: Project, engine: OwnEngine) -> Snapshot:
    """Take a snapshot and add which ports accept connections, because the engine does not know swarmtui's ports."""
    snapshot = take_snapshot(engine)
    for name in PORTS:
        with socket.socket() as probe:
            snapshot[name, "Listening"] = probe.connect_ex(("127.0.0.1", int(project.environment[name]))) == 0
    return snapshot


@pytest.mark.cluster
@pytest.mark.skipif(bool(why_no_compose()), reason=why_no_compose())
@pytest.mark.parametrize("case", sorted(CASES.glob("*.yaml")), ids=lambda path: path.stem)
def test_swarmtui_and_compose_create_the_same_objects(case: Path, project: Project, engine: OwnEngine) -> None:
    shutil.copy(case, project.directory / "compose.yaml")
    try:
        project.compose("up", "-d")
        expected = observe(project, engine)
    finally:
        project.compose("down", "--volumes", "--timeout", "0")
    try:
        project.run("up", "-d")
        actual = observe(project, engine)
    finally:
        project.run("down", "--volumes", expect=None)
    assert {value for (_, field), value in expected.items() if field == "Status"} == {"running"}
    differences = unintended(expected, actual)
    assert not differences, "\n".join(differences)
    assert engine.names() == []
