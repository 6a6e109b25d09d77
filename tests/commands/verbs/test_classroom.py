"""`up` in a classroom: the slow timing profile, and many users on one server."""

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.demo import default_cluster_file
from swarmtui.wire.host_calls import PublishedPort
from tests.commands.local.up.output import texts

WEB = "[services.web]\ncommand = ['serve']\nports = ['8080:auto']\n"


@pytest.mark.usefixtures("empty", "autojump_clock")
async def test_the_timing_profile_is_remembered_and_cannot_change(run_command, machine):
    await run_command("up -d --timing classroom")
    assert machine.created[0].raft.election_timeout_s == 3
    assert "is up" in texts(await run_command("up -d"))[-1]
    with pytest.raises(CommandFailed, match="uses the timing profile classroom"):
        await run_command("up -d --timing fast")


@pytest.mark.usefixtures("empty", "autojump_clock")
@pytest.mark.parametrize("is_clone", [False, True])
async def test_the_demo_picks_another_port_if_its_own_is_taken(run_command, machine, tmp_path, is_clone):
    """After a change to the demo's file, update `DEMO_SHA256`."""
    if is_clone:
        (tmp_path / "cluster.toml").write_text(default_cluster_file().read_text())

    def publish(cluster):
        report = cluster.host.report

        async def with_ports():
            ports = [
                port.published_port
                for one in (await cluster.records("service")).records
                for port in one.spec.endpoint_spec.ports
            ]
            cluster.host.published = tuple(
                PublishedPort(port, "web", 1, port > 8081, "" if port > 8081 else "Address already in use")
                for port in ports
            )
            return await report()

        cluster.host.report = with_ports

    machine.text, machine.silent_ports, machine.after_connect = WEB, {8081, 8083}, publish
    moved = "port 8080 was taken, so web has port 8083"
    assert moved in texts(await run_command("up -d"))
    machine.silent_ports = {8080}
    again = texts(await run_command("up -d"))
    assert moved in again
    assert "updated web" not in again


@pytest.mark.usefixtures("empty", "autojump_clock")
async def test_an_edited_demo_keeps_its_port_although_that_is_taken(run_command, machine, tmp_path):
    machine.text = default_cluster_file().read_text().replace("replicas = 5", "replicas = 2")
    (tmp_path / "cluster.toml").write_text(machine.text)
    await run_command("up -d web")
    assert machine.cluster.service("web").spec.endpoint_spec.ports[0].published_port == 8080
