"""A caller gets the documented exception or its own, never an exception group from the client's nurseries."""

import pickle
from pathlib import Path

import pytest
import trio

import swarmtui.client
from swarmtui.client import Conflict, LockHeld, LockLost, NoHost, NoQuorum, NotReached, Refused, TryAgain
from tests.client.fake_swarm import connected


@pytest.mark.filterwarnings("ignore::swarmtui.client.PlainKeyWarning")
async def test_waiting_for_a_lock_raises_no_host_when_the_cluster_stops(world, cluster, nursery, virtual_network):
    async def stop_once_queued() -> None:
        while len(list(world.store.keys("locks/"))) < 2:
            await trio.sleep(0.01)
        world.stop_host()
        for node in world.nodes.values():
            await node.die()

    await world.start_host()
    await cluster.kv.put("locks/deploy", "another holder")
    nursery.start_soon(stop_once_queued)
    with pytest.raises(NoHost):
        async with cluster.kv.lock("deploy", ttl_s=60):
            pytest.fail("the lock has two holders")


@pytest.mark.parametrize("error", [SystemExit(3), KeyboardInterrupt(), ExceptionGroup("mine", [ValueError()])])
async def test_the_callers_own_exception_leaves_a_lock_and_a_connection_unchanged(world, error):
    await world.start()
    with pytest.raises(type(error)) as raised:
        async with connected(world) as cluster, cluster.kv.lock("deploy"):
            raise error
    assert raised.value is error


def test_the_types_in_the_signatures_of_keys_are_exported():
    assert swarmtui.client.Consistency.STALE == "stale"
    assert swarmtui.client.KeyChange("a", None).key == "a"


def test_try_again_catches_exactly_the_errors_with_its_exit_code():
    errors = [one for name in swarmtui.client.__all__ if hasattr(one := getattr(swarmtui.client, name), "exit_code")]
    assert {one for one in errors if issubclass(one, TryAgain)} == {one for one in errors if one.exit_code == 4}


@pytest.mark.parametrize(
    "error",
    [
        Refused("absent", "no such key: a"),
        Conflict(1, 2, "update out of sequence"),
        LockHeld("deploy", "is held by web.1"),
        LockLost("deploy", "its lease was revoked"),
        NoQuorum(1, 2, 3),
        NotReached("n1", "connection refused", refused=True),
        NoHost("the cluster is not running", advice="start it"),
    ],
)
def test_an_error_can_be_pickled_as_by_a_process_pool(error):
    received = pickle.loads(pickle.dumps(error))
    assert type(received) is type(error)
    assert str(received) == str(error)
    assert vars(received) == vars(error)


def test_the_client_opens_only_nurseries_that_unwrap_errors():
    sources = Path(swarmtui.client.__file__).parent.rglob("*.py")
    assert not [source.name for source in sources if "trio.open_nursery" in source.read_text()]
