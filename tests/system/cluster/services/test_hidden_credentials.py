"""With real processes, only `logs` shows the credentials that a program prints."""

from __future__ import annotations

import pytest

from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow, pytest.mark.any_user]

PASSWORD = "made-up-4711"


def test_a_failed_up_quotes_its_output_without_the_passwords_of_the_env_file(cluster: RealCluster) -> None:
    (cluster.directory / ".env").write_text(f"DB_PASSWORD={PASSWORD}\n")
    (cluster.directory / "Procfile").write_text('worker: echo "tried $DB_PASSWORD "; echo "$DB_PASSWORD" >&2; exit 1\n')
    failed = cluster.run("up", "-d", expect=1)
    assert "tried ***" in failed.stderr
    status = cluster.run("status", "--format", "json", expect=None)
    events = cluster.run("events", "--since", "10m", "--no-follow")
    assert PASSWORD not in failed.stdout + failed.stderr + status.stdout + events.stdout
    assert f"tried {PASSWORD}" in cluster.run("logs").stdout

    async def read_hidden(client) -> list[bytes]:
        (task,) = await client.tasks.list()
        return [output.line.written async for output in client.tasks.output(task.id, hide_credentials=True)]

    assert sorted(cluster.ask(read_hidden)) == [b"***", b"tried *** "]
