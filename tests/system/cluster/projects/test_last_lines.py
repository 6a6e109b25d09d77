"""A failed `up` shows the last lines of the programs that have failed, with real processes."""

import json
import socket

import pytest

from tests.support.ports import free_port
from tests.support.shell import PYTHON
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

FILE = """
services:
  web: {command: sh -c 'echo web is fine; exec sleep 300'}
  cache: {command: sh -c 'seq 100; sleep 0.3; cat reason; echo giving up >&2; exit 1'}
  vault: {command: sh -c 'cat $$SWARMTUI_SECRETS/key; exit 1', secrets: [key]}
  slow:
    command: sh -c 'echo waiting for a licence; exec sleep 300'
    healthcheck: {test: [CMD, "false"], interval: 1s, start_period: 5m}
secrets:
  key: {file: key}
"""


def test_up_shows_the_last_lines_of_the_failed_services_that_have_no_secrets(cluster: RealCluster) -> None:
    (cluster.directory / "compose.yaml").write_text(FILE)
    (cluster.directory / "key").write_text("hunter2\n")
    for reason in ("Address already in use", "No space left"):  # the second failure does not show the first one's lines
        (cluster.directory / "reason").write_text(reason + "\n")
        failed = cluster.run("up", "-d", "--format", "json", "web", "cache", expect=1)
        lines = failed.stderr.partition("last output of cache.1:\n")[2].splitlines()[:20]
        assert set(lines) == {f"  {text}" for text in (*range(83, 101), reason, "giving up")}
        assert reason not in failed.stdout
        assert "web is fine" not in failed.stderr

    error = cluster.run("up", "-d", "vault", expect=1).stderr
    assert "swarmtui logs vault" in error
    assert "hunter2" not in error
    assert "hunter2" in cluster.run("logs", "vault").stdout

    error = cluster.run("up", "-d", "--wait-timeout", "3", "slow", "web", expect=1).stderr
    assert "last output of slow.1:\n  waiting for a licence\n" in error
    assert "web is fine" not in error

    followed = cluster.run("up", "--exit-code-from", "cache", "cache", expect=1)
    assert (followed.stdout + followed.stderr).count("No space left") == 1


def test_a_service_that_waits_for_a_port_does_not_show_an_earlier_crash(cluster: RealCluster) -> None:
    port = free_port()
    (cluster.directory / "compose.yaml").write_text(f"""
services:
  db: {{command: sleep 300, ports: ["{port}:auto"]}}
  web: {{command: sh -c 'echo an old bug; exit 1', depends_on: [db]}}
""")
    assert "an old bug" in cluster.run("up", "-d", expect=1).stderr
    cluster.run("down")

    with socket.create_server(("127.0.0.1", port)):
        error = cluster.run("up", "-d", expect=1).stderr
    assert "web waits for db" in error
    assert "an old bug" not in error


def test_up_quotes_only_the_version_that_it_has_applied(cluster: RealCluster) -> None:
    def release(program: str, expect: int, deploy: str = "{}") -> str:
        web = f"{{command: [sh, -c, {json.dumps(program)}], ports: ['0:auto'], deploy: {deploy}}}"
        (cluster.directory / "compose.yaml").write_text(f"services: {{web: {web}}}")
        return cluster.run("up", "-d", expect=expect).stderr.partition("last output of web.1:\n")[2]

    assert "first bug" in release("echo first bug; exit 1", expect=1)
    server = f"exec {PYTHON} -m http.server -b 127.0.0.1 $$PORT"
    release(server, expect=0)
    assert release("echo usage", expect=1).startswith("  usage\n")
    release(server, expect=0)
    rollback = "{update_config: {failure_action: rollback}}"
    assert release("echo second bug", expect=1, deploy=rollback).startswith("  second bug\n")
