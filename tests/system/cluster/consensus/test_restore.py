"""A restored cluster resumes where its backup was saved, without repeating finished work."""

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

FILE = """
[cluster]
managers = 1

[secrets.password]
file = "password.txt"

[services.migrate]
secrets = ["password"]
command = ["sh", "-c", "echo migrate >> ran"]
deploy = { restart_policy = { condition = "none" } }

[services.clean]
secrets = ["password"]
command = ["sh", "-c", "echo clean >> ran"]
deploy = { mode = "global-job" }

[services.mail]
command = ["sh", "-c", "[ $$SWARMTUI_SLOT = 1 -o -e go ] || exec sleep 1000; echo mail.$$SWARMTUI_SLOT >> ran"]
deploy = { mode = "replicated-job", replicas = 2 }

[services.web]
command = ["sh", "-c", "echo web-1 >> ran; echo ready; exec sleep 1000"]
healthcheck = { output = "ready" }
depends_on = { migrate = { condition = "service_completed_successfully" } }
"""
READER = "cp $SWARMTUI_SECRETS/password read; exec sleep 1000"


@pytest.mark.release
@pytest.mark.parametrize("with_file", [True, False])
def test_a_restored_cluster_does_not_repeat_finished_work(cluster: RealCluster, with_file: bool) -> None:
    def wait_listed(*texts: str) -> None:
        wait_for(lambda: all(text in cluster.run("service", "ls").stdout for text in texts), str(texts))

    (cluster.directory / "password.txt").write_text("hunter2")
    cluster.up(FILE)
    wait_listed("1/2 completed", "1/1 completed")
    cluster.run("raft", "snapshot", "save", "backup.swarm")
    cluster.run("down", "--volumes")
    (cluster.directory / "ran").unlink()
    (cluster.directory / "go").touch()
    if with_file:
        (cluster.directory / "cluster.toml").write_text(FILE.replace("web-1", "web-2"))
    else:
        (cluster.directory / "cluster.toml").unlink()

    said = cluster.run("up", "-d", "--restore", "backup.swarm")
    wait_listed("2/2 completed", "1/1 completed")
    cluster.wait_running("web", 1)

    assert sorted((cluster.directory / "ran").read_text().split()) == ["mail.2", "web-2" if with_file else "web-1"]
    assert ("swarmtui start migrate" in said.stderr) == with_file
    if with_file:
        cluster.run("service", "create", "--name", "reader", "--secret", "password", "--", "sh", "-c", READER)
        read = cluster.directory / "read"
        wait_for(lambda: read.exists() and read.read_text() == "hunter2", "the secret's value")
    assert not cluster.run("logs", "web").stderr, "tasks of the old cluster have no output here, which is no error"
