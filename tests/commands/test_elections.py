"""A command waits out an election when it needs a consistent read, unless the user asked for that read."""

import math

import attrs
import pytest
import trio

from swarmtui.client.changes import change_service, change_spec
from swarmtui.client.errors import NoLeader
from swarmtui.objects.operations import Remove, Update
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import with_forced_update
from swarmtui.wire.node_calls import Consistency
from tests.commands.fakes import FakeCluster

FILE = '[services.{}]\ncommand = "sleep 100"\nports = ["8000:80"]\n'


def run_and_reap(cluster: FakeCluster) -> None:
    """Simulate the managers, which also remove the tasks of removed services."""
    cluster.run_services()
    for task in cluster.store.tasks():
        if cluster.store.get(Service, task.service_id) is None:
            cluster.write(Remove("task", task.id))


@pytest.fixture
def elections(monkeypatch):
    """`elections(n)` makes each consistent read fail `n` times before it succeeds."""
    records = FakeCluster.records

    def start(failures: float) -> None:
        left = failures

        async def read(self, *tables, consistency=Consistency.VIEW, **filters):
            nonlocal left
            if consistency is Consistency.LINEARIZABLE:
                if left:
                    left -= 1
                    raise NoLeader("no leader yet (no leader is known); try again, or read without --consistent")
                left = failures
            return await records(self, *tables, consistency=consistency, **filters)

        monkeypatch.setattr(FakeCluster, "records", read)

    return start


async def test_up_waits_out_elections(run_command, empty, tmp_path, elections, autojump_clock):
    empty.after_connect = lambda cluster: setattr(cluster, "play", run_and_reap)
    elections(3)
    for name in ("web", "renamed"):
        (tmp_path / "cluster.toml").write_text(FILE.format(name))
        await run_command("up -d --remove-orphans --force-recreate")
        assert empty.cluster.service(name)


@pytest.mark.parametrize("line", ["rm -fs web", "service scale -d web=1", "service update -d --force web"])
async def test_other_commands_wait_out_elections(run_command, cluster, elections, autojump_clock, line):
    cluster.play = run_and_reap
    await run_command("service create -d --name web -- sleep 1")
    elections(3)
    await run_command(line)


async def test_the_read_after_a_conflict_waits_out_an_election(run_command, cluster, elections, autojump_clock):
    await run_command("service create -d --name web -- sleep 1")
    old = cluster.service("web")
    cluster.write(Update(attrs.evolve(old, spec=attrs.evolve(old.spec, labels={"a": "b"})), version=old.version))
    elections(3)
    await change_spec(cluster, old, with_forced_update, lambda service, spec: attrs.evolve(service, spec=spec))
    await change_service(cluster, old, lambda service: attrs.evolve(service, run_state=RunState.STOPPED))
    assert cluster.service("web").stopped


async def test_an_endless_election_fails_without_advising_a_flag(run_command, elections, autojump_clock):
    elections(math.inf)
    with pytest.raises(NoLeader, match=r"does not have a leader; see: swarmtui status$"):
        await run_command("rm -f")


async def test_a_listing_with_consistent_fails_at_once(run_command, elections, autojump_clock):
    elections(1)
    began = trio.current_time()
    with pytest.raises(NoLeader, match="read without --consistent"):
        await run_command("service ls --consistent")
    assert trio.current_time() == began
