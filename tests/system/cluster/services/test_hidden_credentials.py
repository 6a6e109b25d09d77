"""With real processes, only `logs` shows the credentials that a program prints."""

import pytest
import trio

from swarmtui.console.live.cluster_link import ClusterLink
from swarmtui.console.model.observations import Observation, OutputSeen, RecordsSeen
from tests.support.waiting import until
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


@pytest.mark.parametrize("is_shared", [False, True])
def test_a_shared_console_gets_no_credential_in_a_command_or_in_output(cluster: RealCluster, is_shared: bool) -> None:
    (cluster.directory / "Procfile").write_text(f"worker: echo --password={PASSWORD}; exec sleep 300\n")
    cluster.run("up", "-d")
    (task,) = cluster.running("worker").values()
    link = ClusterLink(cluster.data, is_shared=is_shared)
    observations: list[Observation] = []

    def seen(kind: type) -> str:
        return "".join(repr(observation) for observation in observations if isinstance(observation, kind))

    async def observe() -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(link.observe, observations.append)
            await until(lambda: "--password" in seen(RecordsSeen), "the command")
            link.follow_output([(task.node, task.id)])
            await until(lambda: "--password" in seen(OutputSeen), "the output")
            nursery.cancel_scope.cancel()

    trio.run(observe)
    assert [PASSWORD in seen(kind) for kind in (RecordsSeen, OutputSeen, object)] == [not is_shared] * 3
