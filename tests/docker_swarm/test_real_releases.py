"""Deploys to a real swarm whose migration is slow, or whose update loses a node."""

import pytest

from tests.docker_swarm.advice.following import Operator
from tests.docker_swarm.projects import Project, box
from tests.docker_swarm.real_swarm import real_swarm, wait_until
from tests.support.real_engine.container_engine import why_unavailable

pytestmark = pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())

WEB = box(depends_on={"migrate": {"condition": "service_completed_successfully"}})
MIGRATION = box("until [ -s /code ]; do sleep 0.2; done; exit $$(cat /code)", {"restart_policy": {"condition": "none"}})


def read_until(process, text):
    lines = []
    for line in process.stdout:
        if text in line:
            return
        lines.append(line)
    pytest.fail(f"the output ended without {text!r}:\n{''.join(lines)}")


@pytest.mark.slow
@pytest.mark.parametrize(("code", "ending"), [(0, "stack app is healthy"), (1, "non-zero exit (1)")])
def test_a_deploy_ends_as_its_slow_migration_does(one_node_swarm, tmp_path, code, ending):
    project = Project(tmp_path, one_node_swarm)
    project.write({"web": WEB, "migrate": MIGRATION})
    with project.deploying() as deploy:
        read_until(deploy, "waiting for it to complete")
        (task_id,) = one_node_swarm.running_tasks("app_migrate")
        one_node_swarm.docker("exec", "--detach", f"app_migrate.1.{task_id}", "sh", "-c", f"echo {code} > /code")
        assert ending in deploy.stdout.read()
        assert deploy.wait() == code


@pytest.mark.release
def test_a_migration_that_still_runs_fails_every_deploy_at_its_timeout(one_node_swarm, tmp_path):
    project = Project(tmp_path, one_node_swarm)
    project.write({"web": WEB, "migrate": MIGRATION})
    for _ in range(2):
        assert "not healthy (app_migrate UNFINISHED)" in project.deploy("--no-ordered", "--timeout=15s", expect=1)


@pytest.mark.release
@pytest.mark.parametrize("remedy", ["start", "force", "force after the same deploy"])
def test_a_deploy_reports_a_stall_and_waits_until_a_remedy_ends_it(tmp_path, remedy):
    with real_swarm(managers=1, workers=1) as swarm:
        worker = swarm.nodes[1]
        project = Operator(tmp_path, swarm)
        # The dead node must still get a task. It counts as ready for at least two heartbeats, and a deploy can be slow.
        swarm.docker("swarm", "update", "--dispatcher-heartbeat", "30s")
        swarm.docker("node", "update", "--availability", "pause", "n2")
        project.write({"web": box(deploy={"replicas": 3})})
        project.deploy()
        swarm.docker("node", "update", "--availability", "active", "n2")
        worker.kill()
        project.write({"web": box(deploy={"replicas": 3}, environment=["RELEASE=2"])})
        stack_file = tmp_path / "stack.yaml"
        stack_file.write_text(project.run("stack", "config").stdout)
        with project.deploying() as deploy:
            read_until(deploy, "the update has stalled")
            status = project.run(*project.options, "status").stdout
            assert "app_web UPDATE STALLED" in status
            assert "app_web: updating 1/3" in status
            if remedy == "start":
                worker.start()
                read_until(deploy, "update paused")  # Docker counts the lost task as failed
                assert deploy.wait() == 1
                # Docker may have begun the next slot, and ignores an unchanged spec until it has finished that.
                wait_until(lambda: len(swarm.running_tasks("app_web")) == 3, "the last replacement")
                project.follow(project.type("status"), "resume with:")
            else:
                if remedy != "force":
                    assert "UPDATE STALLED" in project.follow(project.deploy("--dry-run"), "for the remedies, see:")
                    # swarmtui would not send the same spec.
                    swarm.docker("stack", "deploy", "--resolve-image=never", "-c", str(stack_file), "app")
                    status = project.wait_for_status("to replace the old tasks")
                project.follow(status, "the spec to roll back to, use:")
                read_until(deploy, "stack app is deployed")
                assert deploy.wait() == 0
        wait_until(lambda: swarm.inspect("service", "app_web")["UpdateStatus"]["State"] == "completed", "the update")
