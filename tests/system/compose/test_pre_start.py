"""When `pre_start` steps run in a whole cluster, also compared with Docker Compose."""

import json

import pytest

from tests.support.real_engine.container_engine import OwnEngine
from tests.support.waiting import wait_for
from tests.system.compose.runner import Project, why_no_compose

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.skipif(bool(why_no_compose()), reason=why_no_compose()),
]

BOX = {"image": "box:1", "command": "sleep 300", "stop_signal": "SIGKILL", "volumes": ["./out:/out"]}
HOLD = "echo began >> /out/log; until [ -e /out/go ]; do sleep 0.1; done"


def write(project: Project, *scripts: str, **keys: object) -> None:
    steps = [{"command": ["sh", "-c", script], "user": "0"} for script in scripts]
    services = {"web": {**BOX, "pre_start": steps, **keys}, "front": {**BOX, "depends_on": ["web"]}}
    (project.directory / "compose.yaml").write_text(json.dumps({"services": services}))


def runs(project: Project) -> list[str]:
    return (project.directory / "out/log").read_text().split()


@pytest.mark.release
@pytest.mark.parametrize("tool", ["compose", "run"], ids=["compose", "swarmtui"])
def test_steps_run_for_the_same_commands_as_in_compose(project: Project, tool: str) -> None:
    expected = []
    for line, version, new_runs in (
        ("up -d", "v1", ["v1", "second"]),
        ("up -d", "v1", []),
        ("restart web", "v1", []),
        ("run --rm web true", "v1", []),
        ("up -d --no-deps web", "v2", ["v2", "second"]),
        ("up -d --force-recreate", "v2", ["v2", "second"]),
        ("up -d --scale web=3", "v2", []),
        ("down", "v2", []),
        ("up -d", "v2", ["v2", "second"]),
        ("down", "v2", []),
    ):
        write(project, "echo $$V >> /out/log", "echo second >> /out/log", scale=2, environment={"V": version})
        getattr(project, tool)(*line.split())
        expected += new_runs
        assert runs(project) == expected, line


def test_a_failed_step_holds_all_replicas_and_dependents_until_the_next_command(project: Project) -> None:
    migrate = "echo tried >> /out/log; echo no such column; test -e /out/fixed || exit 43"
    keys = {"scale": 2, "restart": "always", "user": "1000", "volumes": ["./out:/out", "data:/data"]}
    write(project, migrate, "chown 1000 /data; echo owned >> /out/log", **keys)
    (project.directory / "compose.override.yaml").write_text("volumes: {data: {}}")
    error = project.run("up", "-d", expect=1).stderr
    assert "pre_start[0] exited with code 43" in error
    assert "\n  no such column\n" in error
    wait_for(lambda: "2 of 2 tasks failed and will not be restarted" in project.run("status").stdout, "both to fail")
    assert "waits for web to start" in project.run("ps").stdout
    assert runs(project) == ["tried"]

    (project.directory / "out/fixed").touch()
    project.run("up", "-d")
    assert runs(project) == ["tried", "tried", "owned"]
    project.run("exec", "web", "touch", "/data/upload")


@pytest.mark.release
def test_start_reports_its_own_run_of_a_failed_releases_steps(project: Project) -> None:
    write(project, "true", scale=2)
    project.run("up", "-d")
    write(project, "echo tried >> /out/log; test -e /out/fixed || exit $$(wc -l < /out/log)", scale=2)
    project.run("up", "-d", expect=1)
    assert "pre_start[0] exited with code 2" in project.run("start", "web", expect=1).stderr
    (project.directory / "out/fixed").touch()
    project.run("start", "web")
    assert len(runs(project)) == 3
    assert "PAUSED" not in project.run("status").stdout


@pytest.mark.release
@pytest.mark.parametrize("order", ["stop-first", "start-first"])
@pytest.mark.parametrize("failure_action", ["pause", "continue", "rollback"])
def test_each_up_tries_a_failed_release_once(project: Project, order: str, failure_action: str) -> None:
    deploy = {"replicas": 2, "update_config": {"order": order, "failure_action": failure_action, "monitor": "1s"}}
    write(project, "true", deploy=deploy, restart="always")
    project.run("up", "-d")
    write(project, "echo tried >> /out/log; test -e /out/fixed", deploy=deploy, restart="always")
    for count in (1, 2):
        project.run("up", "-d", expect=1)
        assert len(runs(project)) == count
    (project.directory / "out/fixed").touch()
    project.run("up", "-d")
    assert len(runs(project)) == 3


@pytest.mark.release
def test_no_step_is_left_by_a_dead_node_a_power_cut_or_a_stop(project: Project, engine: OwnEngine) -> None:
    def steps() -> list[str]:
        return engine.names("label=swarmtui.step")

    write(project, HOLD, restart="always", stop_grace_period="1s")
    project.run("up", "-d", "--managers", "3", "--wait-timeout", "10", expect=1)
    wait_for(lambda: len(runs(project)) == 1, "the step to begin")
    assert "runs pre_start[0]" in project.run("ps").stdout
    assert "has not started yet" in project.run("exec", "web", "true", expect=1).stderr
    project.run("top")

    project.run("kill", project.tasks("web")[0]["Node"])
    wait_for(lambda: len(runs(project)) == 2, "the step to begin")
    assert len(steps()) == 1

    project.kill_everything()
    project.run("up", "-d", "--wait-timeout", "10", expect=1)
    wait_for(lambda: len(runs(project)) == 3, "the step to begin")
    assert len(steps()) == 1

    assert "a pre_start step of web was killed" in project.run("stop", "web").stderr
    assert steps() == []
    (project.directory / "out/go").touch()
    project.run("start", "web")
    assert len(runs(project)) == 4


@pytest.mark.release
def test_each_run_of_a_job_runs_the_steps_once(project: Project) -> None:
    deploy = {"mode": "replicated-job", "replicas": 2}
    write(project, "echo tried >> /out/log; test -e /out/fixed", deploy=deploy, command="true", restart="on-failure")
    assert "pre_start[0] exited with code 1" in project.run("up", "-d", expect=1).stderr
    (project.directory / "out/fixed").touch()
    project.run("restart", "web")
    assert len(runs(project)) == 2


@pytest.mark.release
def test_a_rollback_after_a_forced_retry_runs_no_step_beside_a_replica_of_its_version(project: Project) -> None:
    write(project, "echo v1 >> /out/log", scale=2)
    project.run("up", "-d")
    write(project, "echo v2 >> /out/log; false", scale=2)
    project.run("up", "-d", expect=1)
    project.run("service", "update", "--force", "web", expect=1)
    project.run("service", "rollback", "web")
    assert runs(project) == ["v1", "v2", "v2"]
