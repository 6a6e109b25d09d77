"""Large values, and catching up after log compaction."""

import pytest

from swarmtui.wire.node_calls import ListRecords
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


@pytest.mark.any_user
def test_large_values_are_listed_whole_or_left_out(cluster: RealCluster):
    cluster.up(managers=1)
    values = {f"big/{number}": bytes([number]) * 1_000_000 for number in range(3)}

    async def write_and_list(client):
        for key, value in values.items():
            await client.kv.put(key, value)
        assert {one.key: one.value for one in await client.kv.list("big/")} == values
        return await client.ask("n1", ListRecords(("kv",), omit_values=True))

    assert [one.value for one in cluster.ask(write_and_list).records] == [b""] * 3
    assert cluster.run("kv", "ls", "-q", "big/").stdout.split() == list(values)


def test_a_restarted_manager_catches_up_by_snapshot(cluster: RealCluster):
    cluster.up(
        '[cluster]\nname = "short"\nmanagers = 3\n[raft]\nsnapshot_every = 50\nkeep_entries = 10\n',
    )
    away = cluster.followers()[0]
    cluster.run("kill", away)
    cluster.write_many([(f"key-{number % 7}", str(number)) for number in range(80)])
    first = max(node.get("first") or 0 for node in cluster.raft_states())
    assert first > 20, "the log was compacted"
    cluster.run("start", away)
    wait_for(lambda: lag(cluster, away) == 0, "the node caught up")
    assert cluster.run("kv", "get", "key-0").stdout.strip() == "77"
    assert next(node for node in cluster.raft_states() if node["node"] == away)["snapshot"] > 0


def lag(real: RealCluster, name: str) -> int:
    nodes = real.status()["nodes"]
    applied = next(node["applied"] for node in nodes if node["name"] == name)
    return max(node["commit"] or 0 for node in nodes) - (applied or 0)


@pytest.mark.any_user
def test_a_table_gets_only_the_start_of_a_large_value(cluster: RealCluster):
    cluster.up(managers=1)
    text = "€" * 100_000  # its first KiB ends inside a character
    cluster.write_many([("text", text), ("binary", b"\xff" * 5000), ("empty", "")])
    previews = cluster.ask(lambda client: client.kv.previews())
    assert [(len(key.value), size) for key, size in previews] == [(1024, 5000), (0, 0), (1024, 300_000)]
    rows = [line.split("\t") for line in cluster.run("kv", "ls", "--format", "plain").stdout.splitlines()]
    assert [(row[0], row[2], *row[4:]) for row in rows] == [
        ("binary", "5000", "(5000 bytes)"),
        ("empty", "0"),
        ("text", "300000", "€" * 59 + "…"),
    ]
    assert cluster.run("kv", "ls", "text", "--format", "json").json[0]["value"] == text
