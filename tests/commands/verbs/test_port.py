"""The ports that `port`, `ps` and `service ls` show."""

from __future__ import annotations

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from tests.commands.fakes import FakeCluster


async def ports(order, line: str) -> list[str]:
    return [row.values["Ports"] for row in (await order(line)).items[0].rows]


async def test_the_port_that_a_procfile_assigns_is_shown(order, cluster, tmp_path):
    cluster.play = FakeCluster.run_services
    await order("service create -d --name web --replicas 2 -e 'PORT={{add 5099 .Task.Slot}}' -- serve")
    assert await ports(order, "service ls") == ["127.0.0.1:5100-5101/tcp"]
    assert [text.split(",")[0] for text in await ports(order, "ps")] == ["127.0.0.1:5100/tcp", "127.0.0.1:5101/tcp"]
    assert (await order("port web 5101")).items[0].text == "127.0.0.1:5101"
    with pytest.raises(CommandFailed, match=r"does not publish port 80/tcp; its ports: 127.0.0.1:5100-5101/tcp"):
        await order("port web 80")


async def test_every_port_of_a_process_is_shown_on_loopback(order, cluster):
    cluster.play = FakeCluster.run_services
    await order("service create -d --name web -p 8080:auto -p 9090:90 -- serve")
    published = "127.0.0.1:8080->auto/tcp, 127.0.0.1:9090->90/tcp"
    assert await ports(order, "service ls") == [published]
    assert await ports(order, "ps") == ["127.0.0.1:20001/tcp, 127.0.0.1:90/tcp"]
    assert published in (await order("service inspect --pretty web")).items[0].pretty
