"""What a failed `status --wait` quotes of real programs. Its rules are tested on the virtual cluster."""

import pytest

from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

FILE = """
services:
  web:
    command: [sh, -c, "if mkdir first; then echo old crash; exit 1; fi; echo serving; exec sleep 1000"]
    restart: always
    healthcheck: {test: "test -d first && sleep 0.3 && test ! -e broken", interval: 10m}
  vault:
    command: [sh, -c, "echo opened; exec sleep 1000"]
    secrets: [token]
    healthcheck: {test: "test ! -e broken || { cat $$SWARMTUI_SECRETS/token; false; }", interval: 10m}
secrets:
  token: {file: token.txt}
"""


def test_a_failure_quotes_the_running_task_and_nothing_of_a_service_with_secrets(cluster: RealCluster) -> None:
    (cluster.directory / "compose.yaml").write_text(FILE)
    (cluster.directory / "token.txt").write_text("correct-horse-battery")
    cluster.run("up", "-d")
    (cluster.directory / "broken").touch()
    result = cluster.run("status", "--wait", "--wait-timeout", "3s", expect=1)
    assert "last output of web.1:\n" in result.stderr
    assert "  serving\n" in result.stderr
    assert "vault is unhealthy" in result.stderr
    for hidden in ("old crash", "opened", "correct-horse-battery"):
        assert hidden not in result.stdout + result.stderr
