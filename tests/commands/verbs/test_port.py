"""The ports that `port`, `ps` and `service ls` show."""

import pytest

from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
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


async def test_the_number_may_be_left_out_if_there_is_one_port(run_command, cluster):
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web -p 8080:auto -- serve")
    await run_command("service create -d --name api -p 8081:auto -p 9090:90 -- serve")
    await run_command("service create -d --name worker -- work")
    assert (await run_command("port web")).items[0].text == "127.0.0.1:8080"
    with pytest.raises(WrongUsage, match=r"api has several ports: .*8081.*9090.*; name one of them"):
        await run_command("port api")
    with pytest.raises(CommandFailed, match="worker does not publish a tcp port; it has no ports"):
        await run_command("port worker")


async def test_status_has_the_addresses_as_text_and_in_its_json(run_command, cluster):
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web -p 8080:auto -p 8081:91 -- serve")
    await run_command("service create -d --name unused --replicas 0 -p 9090:90 -- serve")
    (status,) = (await run_command("status")).items
    assert [line for line in status.text.splitlines() if " is at " in line] == ["web is at 127.0.0.1:8080-8081"]
    addresses = {service["name"]: service["addresses"] for service in status.value["services"]}
    assert addresses == {"web": ["127.0.0.1:8080", "127.0.0.1:8081"], "unused": []}
