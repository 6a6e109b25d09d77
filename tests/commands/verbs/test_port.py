"""The ports that `port`, `ps` and `service ls` show."""

from __future__ import annotations

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from tests.commands.fakes import FakeCluster


async def ports(run_command, line: str) -> list[str]:
    return [row.values["Ports"] for row in (await run_command(line)).items[0].rows]


async def test_the_port_that_a_procfile_assigns_is_shown(run_command, cluster, tmp_path):
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web --replicas 2 -e 'PORT={{add 5099 .Task.Slot}}' -- serve")
    assert await ports(run_command, "service ls") == ["127.0.0.1:5100-5101/tcp"]
    assert [text.split(",")[0] for text in await ports(run_command, "ps")] == [
        "127.0.0.1:5100/tcp",
        "127.0.0.1:5101/tcp",
    ]
    assert (await run_command("port web 5101")).items[0].text == "127.0.0.1:5101"
    with pytest.raises(CommandFailed, match=r"does not publish port 80/tcp; its ports: 127.0.0.1:5100-5101/tcp"):
        await run_command("port web 80")


async def test_every_port_of_a_process_is_shown_on_loopback(run_command, cluster):
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web -p 8080:auto -p 9090:90 -- serve")
    published = "127.0.0.1:8080->auto/tcp, 127.0.0.1:9090->90/tcp"
    assert await ports(run_command, "service ls") == [published]
    assert await ports(run_command, "ps") == ["127.0.0.1:20001/tcp, 127.0.0.1:90/tcp"]
    assert published in (await run_command("service inspect --pretty web")).items[0].pretty
