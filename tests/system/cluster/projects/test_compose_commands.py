"""The lines of a typical Makefile work with `swarmtui` in the place of `docker compose`."""

import shlex
from collections.abc import Iterator

import pytest

from tests.support.ports import free_port
from tests.support.real_engine.container_engine import IMAGE, OwnEngine, own_engine, why_unavailable
from tests.support.real_engine.container_registry import own_registry
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


@pytest.fixture
def engine(cluster: RealCluster) -> Iterator[OwnEngine]:
    if reason := why_unavailable():
        pytest.skip(reason)
    with own_engine() as engine:
        cluster.environment["DOCKER_HOST"] = engine.address
        yield engine
        cluster.run("down", "-t", "0", expect=None)


def runner(cluster: RealCluster, options: str = ""):
    def run(line: str, expect: int = 0) -> str:
        done = cluster.run(*shlex.split(f"{options} {line}"), expect=expect)
        return (done.stderr if expect else done.stdout).strip()

    return run


@pytest.mark.release
def test_a_makefile_builds_and_runs_containers(cluster, engine):
    here, port = cluster.directory, free_port()
    (here / "app").mkdir()
    (here / "app/Dockerfile").write_text(f'FROM {IMAGE}\nARG WORD\nENV WORD=$WORD\nENTRYPOINT ["sleep"]\nCMD ["999"]\n')
    (here / "dev.yaml").write_text(
        f"""
services:
  db: {{image: "db:1", command: sleep 999, stop_signal: SIGKILL}}
  app: {{build: app, stop_signal: SIGKILL, depends_on: [db], ports: ["{port}:80"], healthcheck: {{test: "true"}}}}
"""
    )
    run = runner(cluster, "-f dev.yaml -p my_shop")
    run("down -v --remove-orphans")
    assert "no such image: db:1" in run("up -d --pull never", 1)
    engine.docker("tag", IMAGE, "db:1")
    assert "swarmtui build" in run("up -d --no-build", 1)
    run("build --no-cache -q --build-arg WORD=built")
    assert run("config --images").split() == ["db:1", "my_shop-app"]
    assert len(set(run("images -q").split())) == 2
    run("up --wait --wait-timeout 60 --no-build --remove-orphans")
    assert run("port app 80") == f"127.0.0.1:{port}"
    assert "sleep 999" in run("top db")

    report = "-c 'echo $WORD $A $(id -u) $PWD'"
    assert run(f"exec -T -u 7 -w /bin -e A=1 app sh {report}") == "built 1 7 /bin"
    assert run(f"run --rm -T -u 7 -w /bin -e A=2 --entrypoint sh app {report}") == "built 2 7 /bin"
    assert run("run --rm --no-deps --entrypoint '' -v ./app:/mnt:ro app ls /mnt") == "Dockerfile"

    run("down -v --rmi local")
    assert engine.names() == []
    assert run("images --format {{.Service}}") == "db"


@pytest.mark.release
def test_a_makefile_restarts_and_recreates_containers(cluster, engine):
    here, run = cluster.directory, runner(cluster, "-f dev.yaml")
    common = "command: sleep 999, stop_signal: SIGKILL, deploy: {update_config: {monitor: 0s}}"
    (here / "dev.yaml").write_text(
        f"services: {{db: {{image: 'db:1', {common}}}, app: {{image: '{IMAGE}', depends_on: [db], {common}}}}}"
    )
    engine.docker("tag", IMAGE, "db:1")
    run("up -d")
    run("exec -d app touch /detached")
    wait_for(lambda: "detached" in run("exec app ls /"), "the detached command")
    run("cp dev.yaml app:/copied")
    run("stop")
    assert run("ps --services") == ""
    run("start")
    run("restart")
    run("cp app:/copied back.yaml")
    assert (here / "back.yaml").read_text() == (here / "dev.yaml").read_text()
    assert "recreated db" not in run("up -d --force-recreate app")
    run("exec app test -e /copied", 1)

    engine.docker("build", "-t", "db:1", "-", stdin=f"FROM {IMAGE}\nENV WORD=newer".encode())  # as after a pull
    assert "recreated db" in run("up -d")
    assert "WORD=newer" in run("exec db env")


def test_images_are_pulled_and_only_named_builds_are_pushed(cluster, engine):
    run = runner(cluster)
    with own_registry() as image:
        (cluster.directory / "compose.yaml").write_text(f"services: {{db: {{image: '{image}'}}, app: {{build: .}}}}")
        run("pull -q")
        assert run("images --format {{.Service}}") == "db"
        (cluster.directory / "named.yaml").write_text(f"services: {{app: {{image: '{image}', build: .}}}}")
    assert f"docker push {image}" in run("-f named.yaml push", 1)  # the registry is gone
    run("pull --policy missing")
    assert f"docker pull {image}" in run("pull db", 1)
    run("pull --ignore-pull-failures")
    assert "nothing to push" in cluster.run("push").stderr


@pytest.mark.release
def test_a_makefile_scales_stops_and_removes_processes(cluster):
    here, run = cluster.directory, runner(cluster)
    stubborn = """  web: {command: [sh, -c, "trap '' TERM; echo ready; sleep 999"], stop_grace_period: 100s}\n"""
    (here / "compose.yaml").write_text(f"services:\n{stubborn}  a: {{command: sleep 999}}\n  b: {{command: sleep 999}}")
    (here / "sub").mkdir()
    run("down")
    run("up --wait --scale web=2")
    assert len(run("ps -q web a").split()) == 3
    wait_for(lambda: run("logs --no-color --no-log-prefix web") == "ready\nready", "both replicas")
    assert "sleep 999" in run("top a")
    run("cp compose.yaml web:sub/copied")
    assert run("exec -T --index 2 -w sub web ls") == run("run -T -w sub --entrypoint ls a") == "copied"
    assert "only to containers" in run("exec -d web true", 2)

    run("scale a=2")
    assert len(run("ps -q a").split()) == 2
    run("stop b")
    assert "--force" in run("rm", 1)
    assert run("rm -f") == "removed b"
    run("stop -t 0")
    (here / "compose.yaml").write_text(f"services:\n{stubborn}")
    assert "removed a" in run("up -d --remove-orphans")
    assert len(run("ps -q").split()) == 1

    (here / "compose.yaml").write_text("services: {tests: {command: [sh, -c, 'exit 7']}}")
    assert "removed web" in run("down -t 0 --remove-orphans")
    run("up --abort-on-container-exit", 7)


@pytest.mark.release
def test_options_before_the_command_select_the_cluster(cluster):
    here, run = cluster.directory, runner(cluster)
    (here / "sub").mkdir()
    (here / "compose.yaml").write_text("services: {outer: {command: sleep 999}}")
    (here / "test.yaml").write_text("name: test\nservices: {outer: {command: sleep 999}}")
    (here / "sub/compose.yaml").write_text("services: {inner: {command: sleep 999, profiles: [extra]}}")
    cluster.environment.pop("SWARMTUI_WARM", None)
    run("up -d")
    for other in ("-f sub/compose.yaml", "-p other", "-f compose.yaml -p other", "-f test.yaml"):
        cluster.run(*other.split(), "down", "-v", expect=None)
        assert run("ps --services") == "outer"
    cluster.environment["COMPOSE_PROJECT_NAME"] = "other"
    assert "but this directory's cluster is named" in run("down -v", 1)
    del cluster.environment["COMPOSE_PROJECT_NAME"]
    assert "no cluster named other" in run("-p other ps", 4)
    try:
        run("--project-directory sub -p other --profile extra up -d")
        for other in ("-f sub/compose.yaml", "-p other", "--project-directory sub"):
            assert run(f"{other} ps --services") == "inner"
    finally:
        run("-f sub/compose.yaml down -v")
    assert not (here / "sub/.swarmtui").exists()
    assert run("ps --services") == "outer"


@pytest.mark.release
def test_another_project_in_the_directory_removes_no_services(cluster):
    here, run = cluster.directory, runner(cluster)
    (here / "compose.yaml").write_text("services: {db: {command: sleep 999}}")
    (here / "test.yaml").write_text("name: test\nservices: {tests: {command: sleep 999}}")
    cluster.environment.pop("SWARMTUI_WARM", None)
    run("up -d")
    assert "but this directory's cluster is named" in run("-f test.yaml rm -sf", 1)
    cluster.environment["COMPOSE_PROJECT_NAME"] = "other"
    assert "but this directory's cluster is named" in run("rm -sf db", 1)
    del cluster.environment["COMPOSE_PROJECT_NAME"]
    cluster.environment["COMPOSE_FILE"] = "test.yaml"
    assert "but this directory's cluster is named" in run("down -v", 1)
    del cluster.environment["COMPOSE_FILE"]
    for command in ("up -d", "run tests true"):
        assert "a second project needs its own directory" in run(f"-f test.yaml {command}", 1)
    assert run("ps --services") == "db"
    (here / "test.yaml").write_text("services: {tests: {command: sleep 999}}")
    assert "removed" not in run("-f test.yaml rm -sf")
    assert "deleted 0 volumes" in run("-f test.yaml down -v")
    assert "created db" not in run("up -d")
    run("-f test.yaml up -d --remove-orphans")
    assert run("ps --services").split() == ["db", "tests"]
    assert "removed tests" in run("-f compose.yaml up -d --remove-orphans")
    assert "removed db" not in run("-f test.yaml down --remove-orphans")
    assert "created db" not in run("up -d")
    assert run("-f compose.yaml rm -sf") == "removed db"
    (here / "compose.yaml").write_text("name: renamed\nservices: {db: {command: sleep 999}}")
    assert "the name in compose.yaml is renamed" in run("-f compose.yaml down -v", 1)
    assert "created db" in run(f"-p {here.name} -f compose.yaml up -d")
    (here / "compose.yaml").write_text("services: {db: {command: sleep 999}}")
