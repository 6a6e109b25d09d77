"""The values of variables stay out of the project's directory, and a cluster outlasts the loss of their key."""

import shutil
from pathlib import Path

import attrs
import pytest

from swarmtui.client.cluster import connect_to
from swarmtui.client.errors import ClientError
from swarmtui.commands.local.apply.file_specs import file_digest
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import read_manifest
from swarmtui.objects.operations import Transaction, Update
from swarmtui.objects.records import Config, Service, Task
from swarmtui.objects.updates import tasks_digest
from swarmtui.raft.entries import EntryKind
from swarmtui.storage.log import RaftStorage
from swarmtui.storage.sealer import Sealer
from swarmtui.storage.secrets_key import Keyring
from swarmtui.store import Store
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

FILE = """
services:
  web:
    command: [sleep, infinity, "--password=${PASSWORD}-argument"]
    environment: {DATABASE_URL: "postgres://ann:${PASSWORD}-variable@localhost/shop"}
    configs: [settings]
    restart: always
    deploy: {labels: {basic-auth: "${PASSWORD}-label"}}
configs:
  settings: {content: "password = ${PASSWORD}-config"}
"""


async def up(world: World, password: str, command: str = "up -d") -> str:
    result = await world.run(command, environment={"PASSWORD": password})
    assert result.code == 0, result.error
    return result.error


def files_with(world: World, text: str) -> list[Path]:
    return [path for path in world.project.rglob("*") if path.is_file() and text.encode() in path.read_bytes()]


def web(world: World) -> Service:
    return next(service for service in world.store.all(Service) if service.name == "web")


def cluster_keys(world: World) -> Keyring:
    return Keyring.read(Layout(world.cluster_directory).authority)


async def lose_state_directory(world: World) -> None:
    await world.must("down")
    shutil.rmtree(world.environment["XDG_STATE_HOME"])


async def cause_conflict(world: World, outdated: Service) -> None:
    """A session keeps the text of this refusal, which compares two versions."""
    async with connect_to(world.cluster_directory) as cluster:
        with pytest.raises(ClientError, match="version"):
            await cluster.transact(Transaction((Update(outdated, version=outdated.version),)))


@simulated
async def test_neither_a_value_nor_its_digest_is_in_the_project(world: World) -> None:
    world.write("compose.yaml", FILE)
    await up(world, "made-up-first", "up -d --managers 3")
    first = web(world)
    await world.must("stop n3" if world.leader != "n3" else "stop n2")
    await up(world, "made-up-second", "up -d --reset web")
    await cause_conflict(world, first)
    digests = (file_digest(web(world).file_spec), tasks_digest(web(world).spec))
    process_label = web(world).spec.task_template.container_spec.image
    for text in ("made-up", *digests, process_label):
        assert files_with(world, text) == []
    await world.must("raft snapshot")
    await world.must("down")
    assert files_with(world, "made-up") == []

    await up(world, "made-up-second")
    assert "made-up-second-variable" in world.running("web")[0].environment["DATABASE_URL"]
    assert web(world).spec.labels["basic-auth"] == "made-up-second-label"
    assert b"password = made-up-second-config" in [config.data for config in world.store.all(Config)]


@simulated
async def test_without_the_key_no_task_starts_with_a_wrong_value_and_up_repairs_it(world: World) -> None:
    world.write("compose.yaml", FILE)
    world.write("stack.yaml", FILE)
    await up(world, "made-up")
    await up(world, "made-up", "stack deploy -c stack.yaml shop")
    for line in ("kv put colour red", "scale web=2", "service update --env-add MODE=dev web"):
        await world.must(line)
    await lose_state_directory(world)

    said = (await world.run("up -d", environment={"PASSWORD": "made-up"})).error

    assert "web: the file overrides manual changes to: the program and its variables, whose key is lost" in said
    await world.until(lambda: len(world.running("web")) == 2, 10, "the repair")
    assert all("made-up-variable" in task.environment["DATABASE_URL"] for task in world.running("web"))
    assert web(world).spec.labels["basic-auth"] == "made-up-label"
    assert (await world.must("kv get colour")).strip() == "red"
    assert world.running("shop_web") == []
    assert "a key that this cluster does not have" in await world.must("service ps --no-trunc shop_web")
    assert "apply its file again" in (await world.run("run shop_web true", environment={"PASSWORD": "x"})).error

    await up(world, "made-up", "stack deploy -c stack.yaml shop")
    await world.until(lambda: world.running("shop_web"), 10, "the stack's repair")
    assert all(config.data == b"password = made-up-config" for config in world.store.all(Config))


def replay(world: World, keyring: Keyring) -> tuple[list, dict]:
    """Apply the log of n1, and return each transaction's result and each record's versions."""
    node = read_manifest(world.cluster_directory).node("n1")
    storage = RaftStorage.open(Layout(world.cluster_directory).node("n1").raft_path(node), node.member_id)
    storage.close()
    assert storage.restored.snapshot is None
    store = Store(Sealer(keyring).open)
    results = []
    for entry in storage.restored.entries:
        if entry.kind is EntryKind.TRANSACTIONS:
            results += store.apply(entry.index, entry.term, entry.data)
        else:
            store.skip(entry.index, entry.term)
    records = [*store.all(kind) for kind in (Service, Task, Config)]
    return results, {record.id: (record.version, record.spec_version) for record in records}


@simulated
async def test_a_log_replays_to_the_same_versions_with_any_set_of_keys(world: World) -> None:
    world.write("compose.yaml", FILE)
    keys = []
    for password in ("first", "second"):
        await up(world, password)
        keys += cluster_keys(world).keys
        outdated = web(world)
        await up(world, f"{password}-changed")
        await cause_conflict(world, outdated)
        for line in ("scale web=2", "service update --env-add A=1 web", "service rollback web", "restart web"):
            await world.must(line)
        async with connect_to(world.cluster_directory) as cluster:
            unchanged = attrs.evolve(web(world), file_spec=None)
            await cluster.transact(Transaction((Update(unchanged, spec_version=unchanged.spec_version),)))
        assert web(world).spec_version == unchanged.spec_version
        await lose_state_directory(world)

    first, second = keys
    with_both = replay(world, Keyring((first, second)))
    for some in ((), (first,), (second,)):
        assert replay(world, Keyring(some)) == with_both


@simulated
async def test_a_label_that_a_template_copies_into_the_task_is_sealed(world: World) -> None:
    template = '{{index .Service.Labels "basic-auth"}}'
    world.write("compose.yaml", FILE.replace("environment: {", f"environment: {{AUTH: '{template}', "))
    await up(world, "made-up")
    assert files_with(world, "made-up") == []
    await world.must("down")
    await up(world, "made-up")
    assert world.running("web")[0].environment["AUTH"] == "made-up-label"


@simulated
async def test_what_was_made_by_hand_waits_for_its_key(world: World) -> None:
    await make_by_hand(world)
    key = user_key(world).read_bytes()
    await lose_state_directory(world)

    await up(world, "made-up")

    await assert_waits_for_key(world)
    assert "bring the key back" in await world.must_fail("service update -d --env-add B=1 hand")
    await world.must("scale -d hand=2")
    await world.must("raft snapshot")
    await bring_key_back(world, key)
    await assert_has_what_was_made_by_hand(world, replicas=2)


@pytest.mark.parametrize("option", ["", "--with-secrets"])
@simulated
async def test_a_backup_restores_everything_with_the_users_key_or_its_own(world: World, option: str) -> None:
    await make_by_hand(world)
    await world.must(f"raft snapshot save {option} backup.swarm")
    assert files_with(world, "made-up") == []
    await world.must("down --volumes")
    if option:
        shutil.rmtree(world.environment["XDG_STATE_HOME"])
    await up(world, "made-up", "up -d --restore backup.swarm")
    await assert_has_what_was_made_by_hand(world)


@simulated
async def test_another_machine_restores_the_files_services_and_the_rest_once_it_has_the_key(world: World) -> None:
    await make_by_hand(world)
    await world.must("raft snapshot save backup.swarm")
    await world.must("down --volumes")
    key = user_key(world).read_bytes()
    shutil.rmtree(world.environment["XDG_STATE_HOME"])

    said = await up(world, "made-up", "up -d --restore backup.swarm")

    assert "service hand starts no task because it needs a key that is not here" in said
    assert "config notes has no value" in said
    assert "service web" not in said
    await assert_waits_for_key(world)
    await bring_key_back(world, key)
    await assert_has_what_was_made_by_hand(world)


@simulated
async def test_restart_ends_the_wait_of_a_service_whose_key_is_back(world: World) -> None:
    await make_by_hand(world)
    await world.must("down")
    key = user_key(world).read_bytes()
    shutil.rmtree(world.environment["XDG_STATE_HOME"])
    await up(world, "made-up")
    await world.until(lambda: sum(bool(task.status.error) for task in world.store.all(Task)) >= 4, 120, "the attempts")
    await bring_key_back(world, key)

    await world.must("restart hand")

    assert world.running("hand")


def user_key(world: World) -> Path:
    (path,) = Path(world.environment["XDG_STATE_HOME"]).glob("swarmtui/user-*.key")
    return path


async def make_by_hand(world: World) -> None:
    world.write("compose.yaml", FILE)
    await up(world, "made-up")
    async with connect_to(world.cluster_directory) as cluster:
        await cluster.configs.create("notes", "made-up-notes")
        await cluster.secrets.create("token", "made-up-token")
    await world.must("service create --name hand --env A=made-up-a --config notes --secret token -- sleep infinity")


async def assert_waits_for_key(world: World) -> None:
    advice = f"copy the earlier key to {user_key(world)} and run: swarmtui down && swarmtui up"
    await world.until(lambda: any(advice in task.status.error for task in world.store.all(Task)), 10, "the advice")
    assert world.running("web")
    assert world.running("hand") == []
    assert advice in (await world.run("config ls")).error


async def bring_key_back(world: World, key: bytes) -> None:
    user_key(world).write_bytes(key)
    await world.must("down")
    await up(world, "made-up")


async def assert_has_what_was_made_by_hand(world: World, replicas: int = 1) -> None:
    await world.until(lambda: len(world.running("hand")) == replicas and world.running("web"), 60, "the tasks")
    assert world.running("hand")[0].environment["A"] == "made-up-a"
    assert world.store.by_name(Config, "notes").data == b"made-up-notes"
    assert files_with(world, "made-up") == []
