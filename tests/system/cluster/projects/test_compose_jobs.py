"""Compose's top-level `jobs`, with real processes. Each job writes its name to the file `ran`."""

import pytest

import swarmtui
from tests.support.ports import free_port
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

FILE = """
services:
  db: {{command: python -m tests.support.web_server $PORT, ports: ["{port}:auto"]}}
jobs:
  migrate:
    command: sh -c 'cat; echo migrate | tee -a ran; test ! -e broken || exit 3'
    depends_on: [db]
    profiles: [tools]
    triggers: {{manual: true}}
  seed:
    command: sh -c 'echo seed >> ran; echo $$DB'
    environment: {{DB: "localhost:{port}"}}
    depends_on: [migrate]
    profiles: [tools]
    triggers: {{manual: true}}
  backup:
    command: sh -c 'echo backup >> ran'
    triggers: {{manual: false, schedule: ["0 0 29 2 *"]}}
  report:
    command: sh -c 'echo report >> ran'
    depends_on: [backup]
    triggers: {{manual: true}}
  # These cannot run here, which matters to no other command.
  deploy: {{command: "true", env_file: .env.production, triggers: {{manual: true}}}}
  sign: {{command: "true", secrets: [key], triggers: {{manual: true}}}}
  debug: {{command: "true", ports: ["{port}:auto"], triggers: {{manual: true}}}}
  restore: {{image: shop, volumes: ["archive:/archive"], triggers: {{manual: true}}}}
secrets: {{key: {{file: production.key}}}}
volumes: {{archive: {{external: true}}}}
"""


@pytest.fixture
def port(cluster: RealCluster) -> int:
    port = free_port()
    (cluster.directory / "compose.yaml").write_text(FILE.format(port=port))
    return port


def take_runs(cluster: RealCluster) -> list[str]:
    path = cluster.directory / "ran"
    names = path.read_text().split() if path.exists() else []
    path.unlink(missing_ok=True)
    return names


@pytest.mark.release
def test_only_run_starts_a_manual_job_and_it_runs_its_dependencies_each_time(cluster: RealCluster, port: int) -> None:
    assert cluster.run("run", "seed").stdout == f"localhost:{port}\n"
    assert take_runs(cluster) == ["migrate", "seed"]

    cluster.run("--profile", "*", "up", "-d", "--free-ports")
    assert cluster.run("service", "ls", "--format", "{{.Name}}").stdout.split() == ["backup", "db"]
    assert "run it with: swarmtui run seed" in cluster.run("up", "-d", "seed", expect=1).stderr
    for name in ("backup", "report"):
        assert "backup has manual: false" in cluster.run("run", name, expect=1).stderr
    assert "did you mean seed?" in cluster.run("run", "sed", expect=1).stderr
    assert take_runs(cluster) == []

    moved = cluster.run("port", "db", str(port)).stdout.rpartition(":")[2]
    assert cluster.run("run", "seed").stdout == f"localhost:{moved}"
    assert take_runs(cluster) == ["migrate", "seed"]

    (cluster.directory / "broken").touch()
    assert "migrate exited with 3" in cluster.run("run", "seed", expect=1).stderr
    cluster.run("run", "migrate", expect=3)
    cluster.run("run", "--no-deps", "seed")
    assert take_runs(cluster) == ["migrate", "migrate", "seed"]


def test_down_deletes_the_volume_of_a_manual_job_like_that_of_a_service(cluster: RealCluster) -> None:
    (cluster.directory / "compose.yaml").write_text("""
jobs: {seed: {command: [touch, '{{.Volume "data"}}/rows'], triggers: {manual: true}}}
""")
    cluster.run("run", "seed")
    assert (cluster.data / "volumes" / "data" / "rows").exists()
    cluster.run("down", "--volumes", "--yes")
    assert not cluster.data.exists()


def test_a_temporary_cluster_runs_a_manual_job_on_request_with_its_own_ports(cluster: RealCluster, port: int) -> None:
    with swarmtui.start(cluster.directory, profiles=["tools"]) as temporary:
        assert take_runs(cluster) == []
        own_port = temporary.services.address("db").rpartition(":")[2]
        output = cluster.run("--cluster", str(temporary.directory), "run", "seed").stdout
    assert output == f"localhost:{own_port}\n" != f"localhost:{port}\n"
    assert take_runs(cluster) == ["migrate", "seed"]


def test_run_goes_on_without_an_optional_job_and_names_the_file_that_a_job_lacks(cluster: RealCluster) -> None:
    (cluster.directory / "compose.yaml").write_text("""
jobs:
  warm: {command: sh -c 'echo warm >> ran; exit 3', triggers: {manual: true}}
  deploy: {command: sh -c 'echo deploy >> ran', env_file: .env.production, triggers: {manual: true}}
  report:
    command: sh -c 'echo report >> ran'
    depends_on: {warm: {required: false}, deploy: {required: false}}
    triggers: {manual: true}
""")
    assert "warm exited with 3; continuing" in cluster.run("run", "report").stderr
    assert take_runs(cluster) == ["warm", "report"]
    assert "jobs.deploy.env_file: '.env.production' cannot be read" in cluster.run("run", "deploy", expect=1).stderr
    assert take_runs(cluster) == []
