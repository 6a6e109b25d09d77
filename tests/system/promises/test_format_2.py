"""The data directory and the backup of version 0.5.0 open without loss: keys, secrets, configs, jobs and stacks."""

import json
import shutil
from collections.abc import Iterator

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended
from tests.system.promises.released import FORMAT_2, expected

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


@pytest.fixture(scope="module", params=["directory", "backup"])
def store(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealCluster]:
    directory = tmp_path_factory.mktemp("format-2")
    if request.param == "directory":
        with FORMAT_2.running(directory) as real:
            yield real
        return
    real = RealCluster(FORMAT_2.unpack(directory).parent)
    shutil.rmtree(real.data)
    try:
        real.run("up", "-d", "--restore", "backup.swarm")
        yield real
    finally:
        ended(real)


def wait_for_text(store: RealCluster, name: str, text: str) -> None:
    path = store.directory / name
    wait_for(lambda: path.exists() and path.read_bytes() == text.encode(), f"{text!r} in {name}")


def test_every_key_has_its_value_and_version(store: RealCluster) -> None:
    assert store.run("kv", "ls", "--format", "json").json == expected(store, "keys.jsonl")


@pytest.mark.parametrize("kind", ["service", "secret", "config"])
def test_services_secrets_and_configs_are_unchanged(store: RealCluster, kind: str) -> None:
    for before in expected(store, f"{kind}s.json"):
        (now,) = json.loads(store.run(kind, "inspect", before["Spec"]["Name"]).stdout)
        assert now["ID"] == before["ID"]
        if before["Spec"]["Name"] != "shop_api":  # its working directory moves with the project
            assert now["Spec"] == before["Spec"]


def test_tasks_get_their_secrets_and_configs(store: RealCluster) -> None:
    wait_for_text(store, "seen-web", "from the file Grüße")
    wait_for_text(store, "seen-vault", "second")


def test_a_rollback_finds_the_earlier_secret(store: RealCluster) -> None:
    store.run("service", "rollback", "-d", "vault")
    wait_for_text(store, "seen-vault", "first")


def test_the_stack_runs_in_its_subdirectory(store: RealCluster) -> None:
    assert "shop" in store.run("stack", "ls").stdout
    wait_for_text(store, "app/seen-api", "debug = false")


def test_jobs_repeat_no_finished_slot(store: RealCluster) -> None:
    store.wait_running("mail", 1)
    (store.directory / "go").touch()
    store.run("kill", "mail.3")
    wait_for(lambda: "3/3 completed" in store.run("service", "ls").stdout, "the job's end")
    assert (store.directory / "ran").read_text().split() == ["migrate", "mail.1", "mail.2", "mail.3"]
