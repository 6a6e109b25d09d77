"""`up -V`, `up --force-recreate` and `service update --force` renew only together with an accepted change."""

import attrs
import pytest

from swarmtui.client.changes import change_service
from swarmtui.client.errors import NoQuorum
from swarmtui.datadir.markers.left_out import mark_left_out
from swarmtui.datadir.markers.recreate import container_token, volumes_token
from swarmtui.manager.tasks import new_task
from swarmtui.objects.records import Service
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
async def test_renewal_tokens_are_written_in_the_same_transaction(
    cluster, run_command, tmp_path, command, with_volumes, before
):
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


async def test_the_tokens_survive_their_loss_from_the_store(cluster, run_command):
    await run_command("up -d -V")
    used = tokens(cluster)
    assert tokens(cluster, attrs.evolve(cluster.service("db"), container_token="", volumes_token="")) == used


@pytest.mark.parametrize(
    ("option", "dependent"),
    [("--force-recreate", "left out"), ("-V", "edited"), ("", "new")],
    ids=["forced", "new volumes", "a newer image"],
)
async def test_a_service_is_recreated_before_its_dependent_starts(
    cluster, run_command, tmp_path, monkeypatch, option, dependent
):
    async def newer_images(context, services):
        return {} if option else {cluster.service("db").id: "sha256:2"}

    def write(command: str) -> None:
        migrate = f"{{image: app, command: {command}, depends_on: [db]}}"
        (tmp_path / "compose.yaml").write_text(f"services: {{migrate: {migrate}, db: {{image: postgres}}}}")

    if dependent != "new":
        write("old" if dependent == "edited" else "new")
        await run_command("up -d")
    if dependent == "left out":
        await change_service(cluster, cluster.service("migrate"), mark_left_out)
    write("new")
    monkeypatch.setattr("swarmtui.commands.local.apply.facts.newer_images", newer_images)
    cluster.transactions.clear()
    await run_command(f"up -d {option}")
    assert [one.record.name for each in cluster.transactions for one in each.operations] == ["db", "migrate"]
    assert cluster.service("db").spec.task_template.force_update == 1


async def test_a_retry_does_not_recreate_a_service_twice(cluster, run_command, tmp_path, monkeypatch):
    (tmp_path / "compose.yaml").write_text("services: {db: {image: postgres}, web: {image: app}}")
    await run_command("up -d")
    transact = cluster.transact

    async def with_another_writer(transaction):
        monkeypatch.setattr(cluster, "transact", transact)
        await change_service(cluster, cluster.service("web"), lambda web: attrs.evolve(web, image_id="sha256:1"))
        return await transact(transaction)

    monkeypatch.setattr(cluster, "transact", with_another_writer)
    await run_command("up -d --force-recreate")
    assert [cluster.service(name).spec.task_template.force_update for name in ("db", "web")] == [1, 1]
