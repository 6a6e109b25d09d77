"""The data directory and the backup of the first release open without loss, and the cluster keeps working."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended
from tests.system.promises.released import FORMAT_1, expected
from tests.system.promises.surface import json_fields, released

pytestmark = [pytest.mark.cluster, pytest.mark.slow, pytest.mark.any_user]


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealCluster]:
    with FORMAT_1.running(tmp_path_factory.mktemp("format-1")) as real:
        yield real


def test_every_key_has_its_value_and_version(shop: RealCluster) -> None:
    assert shop.run("kv", "ls", "--format", "json").json == expected(shop, "keys.jsonl")


def test_services_and_nodes_are_unchanged(shop: RealCluster) -> None:
    for service in expected(shop, "services.json"):
        (now,) = json.loads(shop.run("service", "inspect", service["Spec"]["Name"]).stdout)
        assert (now["ID"], now["Spec"]) == (service["ID"], service["Spec"])
    for node in expected(shop, "nodes.json"):
        (now,) = json.loads(shop.run("node", "inspect", node["Spec"]["Name"]).stdout)
        assert (now["ID"], now["Spec"]) == (node["ID"], node["Spec"])


def test_the_cluster_runs_its_services_and_survives_a_failover(shop: RealCluster) -> None:
    shop.wait_running("web", 2)
    shop.wait_running("everywhere", 4)  # one node is drained
    before = max(key["version"] for key in expected(shop, "keys.jsonl"))
    assert int(shop.run("kv", "put", "color", "red").stdout) > before
    shop.run("kill", shop.leader())
    wait_for(lambda: shop.run("kv", "put", "color", "yellow", expect=None).returncode == 0, "a leader")
    shop.run("heal")


def test_the_backup_can_be_restored(shop: RealCluster, tmp_path: Path) -> None:
    new = RealCluster(tmp_path)
    try:
        new.run("up", "-d", "--restore", str(shop.directory / "backup.swarm"), "--managers", "1", expect=None)
        assert new.run("kv", "ls", "--format", "json").json == expected(shop, "keys.jsonl")
    finally:
        ended(new)


def test_no_released_field_of_json_is_missing(shop: RealCluster) -> None:
    missing = released("json")

    def are_all_seen() -> bool:
        if shop.leader() != "n1":  # as in Docker, only the leader has the field `Leader`
            shop.run("raft", "transfer", "n1", expect=None)
        missing.difference_update(json_fields(shop))
        print("missing:", sorted(missing))
        return not missing

    wait_for(are_all_seen, "every field")
