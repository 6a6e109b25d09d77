"""`status --wait` runs the health check of an image, on a real engine."""

import pytest

from tests.support.real_engine.container_engine import IMAGE, why_unavailable
from tests.system.cluster.containers.projects import box, compose
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]


def test_an_images_check_is_run_and_a_service_with_a_directory_as_secret_is_not_quoted(project: RealCluster) -> None:
    (project.directory / "Dockerfile").write_text(f"FROM {IMAGE}\nHEALTHCHECK --interval=10m CMD test ! -e /here/bad\n")
    (project.directory / "keys").mkdir()
    keys = {"image": "checked", "build": ".", "volumes": [".:/here:ro"]}
    web = box("echo serving; exec sleep 1000", **keys)
    vault = box("echo opened; exec sleep 1000", secrets=["keys"], **keys)
    compose(project, {"web": web, "vault": vault}, secrets={"keys": {"file": "./keys"}})
    project.run("up", "-d")
    assert project.run("status", "--wait").stdout.endswith("\nworking: vault, web\n")
    (project.directory / "bad").touch()
    said = project.run("status", "--wait", "--wait-timeout", "3s", expect=1).stderr
    assert "vault is unhealthy" in said
    assert "last output of web.1:\n  serving\n" in said
    assert "opened" not in said
