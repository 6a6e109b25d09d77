"""Commands that start only part of a project: `run` with its dependencies, `up SERVICE` and `start`."""

import json
import subprocess

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = pytest.mark.cluster


def write_project(cluster: RealCluster, migration: str = "true", *, required: bool = True) -> None:
    """Write a project in which each service appends its name to the file `begun` when it starts."""

    def service(name: str, then: str, **more: object) -> dict[str, object]:
        command = ["sh", "-c", f"echo {name} >> begun; {then}"]
        return {"command": command, "healthcheck": {"test": f"grep -q {name} begun"}, **more}

    done = {"condition": "service_completed_successfully", "required": required}
    services = {
        "db": service("db", "exec sleep 300"),
        "migrate": service("migrate", migration, depends_on={"db": {"condition": "service_healthy"}}),
        "web": service("web", "exec sleep 300", depends_on={"migrate": done}, scale=2),
        "seed": service("seed", "exec sleep 300", profiles=["tools"]),
    }
    (cluster.directory / "compose.yaml").write_text(json.dumps({"services": services}))


def begun(cluster: RealCluster) -> list[str]:
    """Return the services that have started since the last call."""
    file = cluster.directory / "begun"
    names = file.read_text().split()
    file.write_text("")
    return names


@pytest.mark.slow
def test_run_starts_its_dependencies_and_stops_them_afterwards(cluster: RealCluster) -> None:
    write_project(cluster)
    assert cluster.run("run", "web", "sh", "-c", "cat begun; exit 3", expect=3).stdout == "db\nmigrate\n"
    assert not (cluster.data / "host.json").exists()


@pytest.mark.slow
def test_run_updates_a_dependency_whose_settings_have_changed(cluster: RealCluster) -> None:
    write_project(cluster, "echo old >> begun")
    cluster.run("up", "-d", "migrate")
    cluster.run("run", "web", "true")
    assert begun(cluster) == ["db", "migrate", "old"]
    write_project(cluster, "echo new >> begun")
    cluster.run("run", "web", "true")
    assert begun(cluster) == ["migrate", "new"]


@pytest.mark.slow
def test_the_first_run_creates_the_volume_of_a_process(cluster: RealCluster) -> None:
    service = {"command": ["sh", "-c", "ls $$DATA"], "environment": {"DATA": '{{.Volume "data"}}'}}
    (cluster.directory / "compose.yaml").write_text(json.dumps({"services": {"web": service}}))
    cluster.run("run", "web", "sh", "-c", "touch $DATA/library")
    assert cluster.run("run", "web").stdout == "library\n"
    assert not (cluster.data / "host.json").exists()


@pytest.mark.slow
def test_run_fails_if_a_required_dependency_fails(cluster: RealCluster) -> None:
    write_project(cluster, "sleep 1; echo no table >&2; exit 1")
    assert cluster.run("run", "--no-deps", "web", "echo", "ran").stdout == "ran\n"
    assert not cluster.data.exists()
    failed = cluster.run("run", "web", "echo", "ran", expect=1)
    assert (failed.stdout, "no table" in failed.stderr) == ("", True)
    write_project(cluster, "exit 1", required=False)
    assert cluster.run("run", "web", "echo", "ran").stdout == "ran\n"


@pytest.mark.release
@pytest.mark.slow
def test_after_down_only_the_selected_services_and_their_dependencies_start(cluster: RealCluster) -> None:
    write_project(cluster)
    everything = ["db", "migrate", "web", "web"]
    for words, expected in [
        ("up -d", everything),
        ("run web true", []),
        ("down", []),
        ("run web true", ["db", "migrate"]),
        ("up -d db", ["db"]),
        ("up -d", ["migrate", "web", "web"]),
        ("stop db", []),
        ("run web true", ["db", "migrate"]),
        ("down", []),
        ("up -d db", ["db"]),
        ("down", []),
        ("up -d", everything),
    ]:
        cluster.run(*words.split())
        assert begun(cluster) == expected, words
    assert "UpdateStatus" not in cluster.run("service", "inspect", "web").stdout  # an update could pause or roll back


@pytest.mark.slow
def test_run_leaves_the_cluster_up_for_another_run_or_up(cluster: RealCluster) -> None:
    write_project(cluster)
    command = [*cluster.command, "run", "web", "sh", "-c", "echo in; cat"]
    pipes = dict.fromkeys(("stdin", "stdout"), subprocess.PIPE)
    with subprocess.Popen(command, cwd=cluster.directory, env=cluster.environment, **pipes) as first:
        assert first.stdout.readline() == b"in\n"
        cluster.run("run", "web", "true")
        assert cluster.running("db")
        cluster.run("up", "-d")
    assert cluster.running("web")


@pytest.mark.slow
def test_a_failed_replica_is_started_and_the_others_run_on(cluster: RealCluster) -> None:
    write_project(cluster)
    cluster.run("up", "-d")
    first = cluster.running("web")["web.1"]
    for words in ("start web", "up -d"):
        cluster.run("kill", "web.2")
        wait_for(lambda: "will not be restarted" in cluster.run("status").stdout, "the failure")
        cluster.run(*words.split())
        running = cluster.running("web")
        assert (len(running), running["web.1"]) == (2, first)


@pytest.mark.slow
def test_terminating_a_waiting_run_shuts_its_cluster_down(cluster: RealCluster) -> None:
    write_project(cluster, "touch migrating; exec sleep 300")
    with subprocess.Popen([*cluster.command, "run", "web"], cwd=cluster.directory, env=cluster.environment) as run:
        wait_for((cluster.directory / "migrating").exists, "the migration")
        run.terminate()
    assert run.returncode == 143
    assert not (cluster.data / "host.json").exists()


@pytest.mark.slow
def test_down_deactivates_a_profile_and_start_starts_left_out_services(cluster: RealCluster) -> None:
    write_project(cluster)
    everything = ["db", "migrate", "web", "web"]
    for words, expected in [
        ("up -d seed", ["seed"]),
        ("down", []),
        ("up -d", everything),
        ("up -d --profile tools", ["migrate", "seed"]),
        ("down", []),
        ("up -d seed", ["seed"]),
    ]:
        cluster.run(*words.split())
        assert sorted(begun(cluster)) == expected, words
    cluster.run("start", "web")
    assert begun(cluster) == everything


@pytest.mark.slow
def test_after_an_unrecorded_down_only_the_selected_service_starts_and_only_with_its_new_secret(
    cluster: RealCluster,
) -> None:
    def write(secret: str, *names: str) -> None:
        command = "echo {{.Service.Name}} $$(cat $$SWARMTUI_SECRETS/key) >> begun; exec sleep 300"
        service = {"command": ["sh", "-c", command], "secrets": ["key"]}
        project = {"services": dict.fromkeys(names, service), "secrets": {"key": {"file": "key"}}}
        (cluster.directory / "compose.yaml").write_text(json.dumps(project))
        (cluster.directory / "key").write_text(secret)

    write("old", "web", "db", "deleted")
    cluster.run("up", "-d")
    cluster.run("kill", "-y", "n1")
    cluster.run("down")
    begun(cluster)
    write("new", "web", "db")
    cluster.run("up", "-d", "web")
    assert begun(cluster) == ["web", "new"]
