"""What everyday commands must not import when they run without the warm process, from start to exit."""

import subprocess

import pytest

from tests.system.cluster.real_cluster import FILE, RealCluster

pytestmark = pytest.mark.cluster

NOT_NEEDED = {
    "cryptography",
    "swarmtui.agent",
    "swarmtui.cli.follow_ups",
    "swarmtui.commands.framework.follow_ups",
    "swarmtui.commands.framework.options.service",
    "swarmtui.console",
    "swarmtui.manager",
    "swarmtui.node",
    "swarmtui.project.loader",
    "swarmtui.raft.core",
    "swarmtui.store",
    "swarmtui.wire.listener",
    "swarmtui.wire.responder",
}


def imported_by(cluster: RealCluster, command: str) -> set[str]:
    done = subprocess.run(
        [*cluster.command, *command.split()],
        cwd=cluster.directory,
        env={**cluster.environment, "SWARMTUI_WARM": "0", "PYTHONPROFILEIMPORTTIME": "1"},
        capture_output=True,
        text=True,
        timeout=90,
        check=True,
    )
    return {line.rpartition("|")[2].strip() for line in done.stderr.splitlines()}


@pytest.mark.slow
def test_everyday_commands_import_no_server_code_and_no_cryptography(cluster: RealCluster):
    cluster.up(FILE.format(name="test", managers=1, workers=0, web=1))
    cluster.run("kv", "put", "color", "green")
    for command in ("status", "ps", "service ls", "kv get color"):
        modules = imported_by(cluster, command)
        assert "swarmtui.wire.codec" in modules, command
        assert not modules & NOT_NEEDED, command
