"""This version's commands against running clusters of earlier releases, taken from the repository's history."""

from __future__ import annotations

import pytest

from tests.promises.history import NO_HISTORY, unpack_commit

FILE = '[cluster]\nmanagers = 1\n[services.web]\ncommand = ["sleep", "1000"]\n'
STACK = """
services: {db: {image: db, deploy: {replicas: 0}, volumes: ["data:/data"]}}
volumes: {data: {driver_opts: {type: tmpfs, device: tmpfs}}}
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("commit", "version", "newer", "missing"),
    [
        ("c1c5c96", "0.1.0", "service create -d --name shop_db --health-cmd true -- sleep 1000", "healthcheck"),
        ("8717235", "0.5.0", "stack deploy -d -c stack.yaml shop", "driver_opts"),
    ],
    ids=["0.1.0", "0.5.0"],
)
def test_a_newer_option_is_refused_until_up_upgrades_the_cluster(
    cluster, tmp_path_factory, monkeypatch, commit, version, newer, missing
):
    release = tmp_path_factory.mktemp("release")
    if not unpack_commit(commit, release, "swarmtui"):
        pytest.skip(NO_HISTORY)
    with monkeypatch.context() as patch:
        patch.setitem(cluster.environment, "PYTHONPATH", str(release))
        cluster.up(FILE)
    (cluster.directory / "stack.yaml").write_text(STACK)

    older = f"older swarmtui ({version})"
    assert older in cluster.run("status").stdout
    said = cluster.run(*newer.split(), expect=1).stderr
    assert all(words in said for words in (older, missing, "swarmtui up")), said
    assert "shop_db" not in cluster.run("service", "ls").stdout
    for line in ("service update -d --env-add A=1 web", "service rollback -d web", "kv put a b", "logs"):
        cluster.run(*line.split())

    cluster.run("up", "-d")
    assert "older" not in cluster.run("status").stdout
    cluster.run(*newer.split())
    assert "shop_db" in cluster.run("service", "ls").stdout
