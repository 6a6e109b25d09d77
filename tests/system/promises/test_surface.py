"""Everything released keeps working: commands, flags, exit codes, Python names, records and a cluster file's keys."""

import pytest

from swarmtui.project.cluster_file import parse_cluster_file
from tests.system.promises.surface import SURFACE, current_surface, released


@pytest.mark.parametrize("part", ["commands", "exit codes", "python", "records"])
def test_nothing_released_is_missing(part: str) -> None:
    assert not released(part) - current_surface()[part]


def test_every_released_key_of_a_cluster_file_is_read() -> None:
    text = (SURFACE.parent / "every-key.toml").read_text()
    shell = {"FROM_THE_SHELL": "yes"}
    file = parse_cluster_file(text, environment=shell, name="other", read_file=lambda name: "FILE=1\n")

    web, everywhere = file.services["web"], file.services["everywhere"]
    container, task = web.task_template.container_spec, web.task_template
    assert (file.name, file.profile, len(file.managers), len(file.nodes)) == ("shop", "classroom", 3, 4)
    assert (file.agent_heartbeat_s, file.node_timeout_s, file.restart_delay_s) == (1.0, 3.0, 0.5)
    assert (file.restart_delay_after_death_s, file.task_history_limit, file.task_ports) == (0.0, 5, (20000, 29999))
    assert (file.raft.heartbeat_s, file.raft.election_timeout_s, file.raft.snapshot_every) == (0.1, 0.5, 10000)
    assert (file.raft.keep_entries, file.raft.disk_reserve_bytes, file.raft.hurry) == (500, 64 * 1024 * 1024, True)
    assert (file.nodes[0].address, dict(file.nodes[0].labels)) == ("127.0.0.1:7101", {"zone": "a"})
    assert (container.image, container.args) == ("web:1", ("python", "-m", "http.server", "80"))
    assert {"FILE=1", "NUMBER=3", "FLAG=true"} < set(container.env)
    assert (container.dir, container.stop_signal, container.stop_grace_period_ns) == ("/tmp", "SIGINT", 2 * 10**9)
    assert (dict(container.labels), dict(web.labels)) == ({"team": "a"}, {"tier": "front"})
    assert [port.published_port for port in web.endpoint_spec.ports] == [8080, 8081, 8082, 8083]
    assert [port.target_port for port in web.endpoint_spec.ports] == [0, 81, 0, 83]
    assert (task.restart_policy.max_attempts, task.restart_policy.window_ns) == (3, 60 * 10**9)
    assert (task.placement.constraints, task.placement.max_replicas) == (("node.labels.zone != c",), 2)
    assert task.resources.reservations.memory_bytes == 16 * 1024 * 1024
    assert (web.update_config.order, web.rollback_config.order) == ("start-first", "stop-first")
    assert {"KEY=value", "FROM_THE_SHELL=yes"} < set(everywhere.task_template.container_spec.env)
