"""A service that was removed from the project's file does not start again, and keeps its data."""

import json

import pytest

from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


def service(name: str, **more: object) -> dict[str, object]:
    """Return a service that appends its name to the file `begun` at each start."""
    command = ["sh", "-c", f"echo {name} >> begun; exec sleep 300"]
    return {"command": command, "restart": "always", "healthcheck": {"test": f"grep -qx {name} begun"}, **more}


def write_project(cluster: RealCluster, name: str = "compose.yaml", **services: object) -> None:
    (cluster.directory / name).write_text(json.dumps({"services": services}))


def running(cluster: RealCluster) -> list[str]:
    return sorted(cluster.run("ps", "--services").stdout.split())


@pytest.mark.release
def test_a_renamed_service_takes_over_the_port_and_the_old_one_returns_with_the_old_file(cluster: RealCluster) -> None:
    port, begun = free_port(), cluster.directory / "begun"
    write_project(cluster, old=service("old", ports=[f"{port}:auto"]))
    write_project(cluster, "extra.yaml", extra={"command": "sleep 300"})
    cluster.run("up", "-d")
    cluster.run("service", "create", "--name", "manual", "--", "sleep", "300")
    cluster.run("stack", "deploy", "-d", "-c", "extra.yaml", "tools")
    cluster.run("stack", "deploy", "-d", "-c", "extra.yaml")
    identity = cluster.run("service", "inspect", "--format", "{{.ID}}", "old").stdout
    cluster.run("down")

    write_project(cluster, new=service("new", ports=[f"{port}:auto"]))
    assert "old is no longer in the file and is stopped" in cluster.run("up", "-d").stderr
    wait_for(lambda: running(cluster) == ["extra", "manual", "new", "tools_extra"], "the other services")
    cluster.run("down")
    assert begun.read_text().split() == ["old", "new"]

    write_project(cluster, old=service("old", ports=[f"{port}:auto"]))
    cluster.run("up", "-d")
    wait_for(lambda: begun.read_text().split() == ["old", "new", "old"], "the old service")
    assert cluster.run("service", "inspect", "--format", "{{.ID}}", "old").stdout == identity
    assert f":{port}" in cluster.run("service", "ls", "--filter", "name=old").stdout


@pytest.mark.release
def test_a_service_takes_another_services_port_only_once_that_is_stopped(cluster: RealCluster) -> None:
    ports = [f"{free_port()}:auto"]
    write_project(cluster, **{name: service(name, ports=ports, profiles=[name]) for name in ("mysql", "mariadb")})
    cluster.run("up", "-d", "mysql")
    assert "already in use by service 'mysql'" in cluster.run("up", "-d", "mariadb", expect=1).stderr
    cluster.run("stop", "mysql")
    cluster.run("up", "-d", "mariadb")
    assert running(cluster) == ["mariadb"]
    cluster.run("down")
    cluster.run("up", "-d", "mysql")
    assert running(cluster) == ["mysql"]


@pytest.mark.release
def test_a_service_that_has_left_the_file_is_stopped_after_a_crash_too(cluster: RealCluster) -> None:
    ports = [f"{free_port()}:auto"]
    write_project(cluster, old=service("old", ports=ports))
    cluster.run("up", "-d")
    cluster.kill_everything()
    write_project(cluster, new=service("new", ports=ports))
    cluster.run("up", "-d")
    wait_for(lambda: running(cluster) == ["new"], "only the new service")


def test_the_old_version_of_an_edited_service_does_not_start_after_down(cluster: RealCluster) -> None:
    write_project(cluster, web=service("v1"))
    cluster.run("up", "-d")
    cluster.run("down")
    write_project(cluster, web=service("v2"))
    cluster.run("up", "-d")
    assert (cluster.directory / "begun").read_text().split() == ["v1", "v2"]
    assert len(cluster.tasks("web")) == 2
