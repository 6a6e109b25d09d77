"""`up -V`, `up --force-recreate` and `service update --force` renew only together with an accepted change."""

from __future__ import annotations

import attrs
import pytest

from swarmtui.client.changes import change_service
from swarmtui.client.compatibility import unsupported_features
from swarmtui.client.errors import NoQuorum
from swarmtui.datadir.markers.left_out import mark_left_out
from swarmtui.datadir.markers.recreate import container_token, volumes_token
from swarmtui.manager.tasks import new_task
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import TaskState
from tests.commands.fake_answers import NOW
from tests.commands.fakes import FakeCluster

COMMANDS = {"up -d -V": True, "up -d --force-recreate": False, "service update -d --force db": False}
"""Whether each command renews the anonymous volumes too."""


@pytest.fixture
async def cluster(empty, run_command, tmp_path, autojump_clock) -> FakeCluster:
    run_command.environment["DOCKER_HOST"] = f"unix://{tmp_path}/no-engine"
    (tmp_path / "compose.yaml").write_text("services: {db: {image: postgres}}")
    await run_command("up -d")
    return empty.cluster


def tokens(cluster: FakeCluster, service: Service | None = None) -> tuple[str, str]:
    """Return the tokens that an agent would use for the service's next task."""
    service = service or cluster.service("db")
    task = new_task(service, "t", slot=1, node_id="", history=(), desired=TaskState.RUNNING, wall=NOW)
    return container_token(cluster.directory, task), volumes_token(cluster.directory, task)


@pytest.mark.parametrize("command", COMMANDS)
async def test_a_change_that_is_not_accepted_renews_nothing(cluster, run_command, monkeypatch, command):
    async def no_quorum(_):
        raise NoQuorum(1, 2, 3)

    monkeypatch.setattr(cluster, "transact", no_quorum)
    with pytest.raises(NoQuorum):
        await run_command(command)
    assert tokens(cluster) == ("", "")


@pytest.mark.parametrize(("command", "with_volumes"), COMMANDS.items())
@pytest.mark.parametrize("before", ["unchanged", "edited", "left out"])
async def test_the_tokens_come_with_the_first_change(cluster, run_command, tmp_path, command, with_volumes, before):
    if before == "edited":
        (tmp_path / "compose.yaml").write_text("services: {db: {image: postgres, environment: [A=1]}}")
    elif before == "left out":
        await change_service(cluster, cluster.service("db"), mark_left_out)
    cluster.transactions.clear()
    await run_command(command)
    [transaction] = cluster.transactions
    written = transaction.operations[0].record
    assert written.container_token
    assert tokens(cluster) == (written.container_token, written.container_token if with_volumes else "")


async def test_a_forced_update_keeps_the_volumes_that_were_renewed_earlier(cluster, run_command):
    await run_command("up -d -V")
    container, volumes = tokens(cluster)
    await run_command("service update -d --force db")
    assert tokens(cluster)[0] != container
    assert tokens(cluster)[1] == volumes


async def test_the_tokens_survive_a_write_by_an_older_command(cluster, run_command):
    await run_command("up -d -V")
    used = tokens(cluster)
    assert tokens(cluster, attrs.evolve(cluster.service("db"), container_token="", volumes_token="")) == used


async def test_an_older_cluster_finds_the_container_token_in_its_file(cluster, run_command):
    await run_command("service update -d --force db")
    token = cluster.service("db").container_token
    assert (cluster.directory / "recreate/db").read_text() == token
    assert not unsupported_features(Service(id="s", spec=ServiceSpec(name="db"), container_token=token), "0.7.0")
