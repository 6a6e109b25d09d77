"""`stats` shows the resource usage of running tasks under Docker's field names."""

import pytest
import trio

from swarmtui.commands.framework.docker_text import human_bytes
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Listing
from swarmtui.inspection.usage import Usage
from tests.commands.fakes import FakeCluster

MIB = 1024 * 1024


@pytest.fixture
async def used(run_command, cluster, machine, monkeypatch):
    """Two tasks of `web` and one of `api`, each using a quarter of a CPU."""
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web --replicas 2 --limit-memory 64m -- sleep 1")
    await run_command("service create -d --name api -- sleep 1")

    async def usage(pids):
        now = trio.current_time()
        return {pid: Usage(now, now / 4, 16 * MIB, 2_500_000, 0, 3) for pid in pids}

    monkeypatch.setattr(machine, "measure_usage", usage, raising=False)
    monkeypatch.setattr(machine, "memory_bytes", lambda: 1024 * MIB, raising=False)


async def test_stats_uses_dockers_fields_and_formats(run_command, used, autojump_clock):
    (listing,) = (await run_command("stats --no-stream")).items
    assert [row.values["Name"] for row in listing.rows] == ["api.1", "web.1", "web.2"]
    api, web, _ = (row.values for row in listing.rows)
    assert api["CPUPerc"] == "25.00%"
    assert (api["MemUsage"], api["MemPerc"]) == ("16MiB / 1GiB", "1.56%")
    assert (web["MemUsage"], web["MemPerc"]) == ("16MiB / 64MiB", "25.00%")
    assert (web["BlockIO"], web["PIDs"], web["Restarts"]) == ("2.5MB / 0B", "3", 0)


async def test_stats_refreshes_the_named_targets_every_second(run_command, used, autojump_clock):
    with trio.move_on_after(3.5):
        await run_command("stats web.2 api")
    listings = [item for item in run_command.out.items if isinstance(item, Listing)]
    assert len(listings) == 3
    assert all(listing.live for listing in listings)
    assert [row.values["Name"] for row in listings[-1].rows] == ["api.1", "web.2"]
    with pytest.raises(CommandFailed, match="no such"):
        await run_command("stats nothing")


@pytest.mark.parametrize(
    ("count", "step", "text"),
    [
        (0, 1024, "0B"),
        (1023, 1024, "1023B"),
        (12999999, 1024, "12.4MiB"),
        (2**40, 1024, "1TiB"),
        (1230000, 1000, "1.23MB"),
        (8192, 1000, "8.19kB"),
    ],
)
def test_sizes_are_formatted_as_in_docker(count: int, step: int, text: str) -> None:
    assert human_bytes(count, step) == text
