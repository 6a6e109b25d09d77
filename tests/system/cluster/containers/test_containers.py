"""A project with containers, from `up` to `down`, on the tests' own engine."""

import signal
import subprocess

import psutil
import pytest

from tests.support.ports import free_port
from tests.support.real_engine.container_engine import IMAGE, OwnEngine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import box, compose, page, start_command
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())]


@pytest.mark.slow
def test_containers_and_processes_come_up_together_and_leave_nothing(project: RealCluster, engine: OwnEngine) -> None:
    port = free_port()
    (project.directory / "word").write_text("hello")
    (project.directory / "compose.yaml").write_text(
        f"""
services:
  web:
    image: {IMAGE}
    command: httpd -f -p 80 -h /here
    volumes: [".:/here:ro", "data:/data"]
    ports: ["{port}:80"]
    healthcheck: {{test: wget -q -O- http://127.0.0.1/word}}
    restart: always
    stop_signal: SIGKILL
    deploy: {{replicas: 2}}
  inside:
    image: {IMAGE}
    command: [sh, -c, "wget -q -O- http://web/word; echo; echo $$HOME $$TOKEN"]
    environment: [TOKEN]
    depends_on: {{web: {{condition: service_healthy}}}}
  outside:
    command: [python, -c, "import urllib.request as u; print(u.urlopen('http://127.0.0.1:{port}/word').read().decode())"]
    depends_on: {{web: {{condition: service_healthy}}}}
"""
    )
    (project.directory / ".env").write_text("TOKEN=named\nOTHER=not named\n")
    project.run("up", "-d")
    assert page(port) == "hello"
    assert "hello" in project.run("logs", "outside").stdout
    inside = project.run("logs", "inside").stdout
    assert "hello" in inside
    assert "/ named" in inside
    assert len(engine.names("status=running")) == 2
    assert len(engine.names("status=exited")) == 1
    assert (
        project.run("exec", "-e", "A=1", "web", "sh", "-c", "cat /here/word; echo $A; exit 3", expect=3).stdout
        == "hello1\n"
    )

    killed = {task.id for task in project.running("web").values()}
    project.run("kill", "n1")  # only the launcher is left to clean up
    wait_for(lambda: engine.names("status=running") == [], "the containers to stop")
    project.run("start", "n1")
    # The store lists the old tasks as running until the restarted agent has reported them.
    wait_for(lambda: len({task.id for task in project.running("web").values()} - killed) == 2, "two new tasks")
    assert page(port) == "hello"
    project.run("down")
    assert engine.names() == []
    assert engine.docker("network", "ls", "--quiet", "--filter", "label=swarmtui.cluster").stdout == b""


@pytest.mark.slow
def test_an_unreachable_engine_is_reported_and_tasks_start_when_it_returns(
    project: RealCluster, engine: OwnEngine
) -> None:
    (project.directory / "compose.yaml").write_text(
        f"services: {{db: {{image: {IMAGE}, command: sleep 100, stop_signal: SIGKILL}}}}"
    )
    engine.stop()
    up = project.run("up", "-d", expect=1)
    assert "the container engine is unreachable" in up.stdout + up.stderr
    engine.start()
    project.wait_running("db", 1)
    assert "1 task" in project.run("up", "-d").stdout


@pytest.mark.slow
def test_an_image_is_built_when_missing_and_rebuilt_with_build(project: RealCluster, engine: OwnEngine) -> None:
    (project.directory / "Dockerfile").write_text(f'FROM {IMAGE}\nCOPY word /word\nCMD ["cat", "/word"]\n')
    (project.directory / ".dockerignore").write_text("*\n!word\n")
    (project.directory / "word").write_text("first\n")
    (project.directory / "compose.yaml").write_text("services: {web: {build: .}}")
    assert "building web" in project.run("up", "-d").stdout
    (project.directory / "word").write_text("second\n")
    assert "building web" not in project.run("up", "-d").stdout
    assert "second" not in project.run("logs", "web").stdout
    assert "updated web" in project.run("up", "-d", "--build").stdout
    wait_for(lambda: "second" in project.run("logs", "web").stdout, "the new image")
    (project.directory / "Dockerfile").write_text("FROM nosuch:1\n")
    assert "cannot build web: docker build exited with code 1" in project.run("up", "-d", "--build", expect=1).stderr


def server(ports: str) -> dict[str, object]:
    return {"command": "python -m tests.support.web_server $PORT", "ports": [ports], "healthcheck": {"http": "/"}}


@pytest.mark.slow
def test_containers_reach_processes_by_name_and_their_volumes_go_with_the_cluster(
    project: RealCluster, engine: OwnEngine
) -> None:
    own, balanced = free_port(), free_port()
    (project.directory / "word").write_text("hello\n")
    engine.docker("volume", "create", "theirs")
    asker = box(
        f"wget -q -O- http://api:{own}/word http://web:{balanced}/word > /data/heard",
        volumes=["data:/data", "theirs:/theirs", ".:/here"],
        depends_on={name: {"condition": "service_healthy"} for name in ("api", "web")},
    )
    services = {"api": server(f"{own}:{own}"), "web": server(f"{balanced}:auto"), "asker": asker}
    compose(project, services, volumes={"theirs": {"external": True}})
    before = engine.docker("volume", "ls", "--quiet").stdout
    project.run("up", "-d")
    assert project.run("run", "asker", "cat", "/data/heard").stdout == "hello\nhello\n"
    bridge = (project.data / "bridge").read_text().partition("/")[0]
    sockets = psutil.Process(project.host_pid()).net_connections()
    outside = {one.laddr for one in sockets if one.status == "LISTEN" and one.laddr.ip != "127.0.0.1"}
    assert outside == {(bridge, own), (bridge, balanced)}
    assert "_data (12 B)\n" in project.run("down", "--volumes").stderr
    assert engine.docker("volume", "ls", "--quiet").stdout == before
    assert (project.directory / "word").exists()


@pytest.mark.release
def test_a_running_container_resolves_a_process_service_added_later(project: RealCluster, engine: OwnEngine) -> None:
    port = free_port()
    compose(project, {"old": box(user="12")})
    project.run("up", "-d")
    before = engine.names()
    compose(project, {"old": box(user="12"), "new": server(f"{port}:auto")})
    project.run("up", "-d")
    wait_for(lambda: "\tnew" in project.run("exec", "old", "cat", "/etc/hosts").stdout, "its name")
    assert "compose.yaml" in project.run("exec", "old", "wget", "-qO-", f"http://new:{port}/").stdout
    assert project.run("exec", "old", "busybox", "hostname", "-i").stdout.startswith("10.")
    assert engine.names() == before
    (row,) = project.run("stats", "--no-stream", "--format", "json", "old").json
    assert (row["Name"], row["PIDs"]) == ("old.1", "1")
    assert not row["MemUsage"].startswith("0B")
    assert not row["NetIO"].startswith(("0B", "--"))


@pytest.mark.slow
def test_run_needs_no_cluster_and_leaves_no_container_even_when_killed(project: RealCluster, engine: OwnEngine) -> None:
    (project.directory / "Dockerfile").write_text(f"FROM {IMAGE}\n")
    compose(project, {"tool": {"build": ".", "environment": {"A": "1", "B": "1"}}, "lost": {"image": "nosuch:1"}})
    with start_command(project, "run", "-e", "B=2", "tool", "sh", "-c", "cat; echo $A$B {{x}}; exit 3") as run:
        assert (run.communicate("typed\n")[0], run.returncode) == ("typed\n12 {{x}}\n", 3)
    assert "cannot pull image nosuch:1" in project.run("run", "lost", expect=125).stderr
    assert engine.names() == []
    with start_command(project, "run", "tool", "sh", "-c", "echo up; sleep 300") as run:
        assert run.stdout.readline() == "up\n"
        run.kill()
    wait_for(lambda: engine.names() == [], "its removal")
    assert not project.data.exists()


@pytest.mark.slow
@pytest.mark.parametrize("key", ["tty", "stdin_open"])
def test_attach_sends_input_to_a_container_and_returns_its_exit_code(project: RealCluster, key: str) -> None:
    compose(project, {"asks": box("read word; test -t 0; echo got $$word $$?; exit 5", **{key: True})})
    project.run("up", "-d")
    said = f"got this {int(key != 'tty')}\n"
    with start_command(project, "attach", "asks") as attach:
        assert attach.communicate("this\n")[0].endswith(said)
    assert attach.returncode == 5
    wait_for(lambda: said in project.run("logs", "asks").stdout, "its log")


@pytest.mark.release
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_a_containers_command_ends_with_its_lock(project: RealCluster, number: int) -> None:
    compose(project, {"db": box()})
    project.run("up", "-d")
    script = "trap '' TERM; echo begun; sleep 77"
    with start_command(project, "lock", "a", "--", *project.command, "exec", "db", "sh", "-c", script) as holder:
        assert holder.stdout.readline() == "begun\n"
        holder.send_signal(number)
    assert "sleep 77" not in project.run("lock", "a", "--", *project.command, "top", "db").stdout


@pytest.mark.slow
def test_volumes_outlive_a_killed_host_and_an_unreachable_engine(project: RealCluster, engine: OwnEngine) -> None:
    compose(project, {"db": box("echo run >> /data/runs; exec sleep 300", volumes=["data:/data"])})
    project.run("up", "-d")
    psutil.Process(project.host_pid()).kill()
    wait_for(lambda: engine.names("status=running") == [], "the container to stop")
    project.run("up", "-d")
    assert project.run("exec", "db", "cat", "/data/runs").stdout == "run\nrun\n"
    project.run("down")
    engine.stop()
    refused = project.run("down", "--volumes", expect=None)
    engine.start()
    assert refused.returncode == 1
    assert "the cluster's data was kept: the container engine is unreachable" in refused.stderr
    assert "_data (8 B)" in project.run("down", "--volumes").stderr


@pytest.mark.slow
def test_an_engine_with_a_full_disk_says_so_and_the_next_up_succeeds(project: RealCluster, engine: OwnEngine) -> None:
    """A small tmpfs replaces the engine's container directory."""
    compose(project, {"db": box()})
    place = engine.directory / "data" / "containers"
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64k", "tmpfs", place], check=True)
    try:
        (place / "filler").write_bytes(bytes(64 * 1024))
        assert "no space left on device" in project.run("up", "-d", expect=1).stderr
        assert engine.names() == []
    finally:
        subprocess.run(["umount", place], check=True)
    project.run("up", "-d")
    assert len(engine.names()) == 1


@pytest.mark.release
def test_container_name_resolves_and_a_changed_path_restarts_no_container(project: RealCluster) -> None:
    compose(project, {"db": box("httpd -f -h /etc", container_name="pg", hostname="one")})
    project.run("up", "-d")
    assert project.run("run", "db", "wget", "-qO-", "http://pg/hostname").stdout == "one\n"
    (project.directory / "sh").symlink_to("/bin/sh")
    project.environment["PATH"] = f"{project.directory}:{project.environment['PATH']}"
    assert "restarted" not in project.run("up", "-d").stdout


@pytest.mark.release
def test_watch_copies_files_into_a_container_and_rebuilds_it(project: RealCluster, engine: OwnEngine) -> None:
    source, dockerfile = project.directory / "src", project.directory / "Dockerfile"
    rules = [
        {
            "path": "src",
            "action": "sync+exec",
            "target": "/app",
            "exec": {"command": "sh -c 'touch $$FILE'", "working_dir": "/app", "environment": {"FILE": "told"}},
        },
        {"path": "Dockerfile", "action": "rebuild"},
    ]
    compose(project, {"web": box(image="watched", build=".", develop={"watch": rules})})
    assert "cannot build web (no Dockerfile)" in project.run("up", "-d", expect=1).stderr
    source.mkdir()
    (source / "old").touch()
    (project.directory / ".dockerignore").write_text("*\n!src\n")
    dockerfile.write_text(f"FROM {IMAGE}\nCOPY src /app\nRUN busybox ln -s busybox /bin/rm\n")
    project.run("up", "-d")
    before = engine.names()

    def inside() -> list[str]:
        return project.run("exec", "web", "ls", "/app", expect=None).stdout.split()

    with start_command(project, "watch") as watch:
        try:
            wait_for(lambda: (source / "new").touch() or inside() == ["new", "old", "told"], "a copy")
            (source / "old").unlink()
            wait_for(lambda: inside() == ["new", "told"], "a deletion")
            assert engine.names() == before
            dockerfile.write_text(f"FROM {IMAGE}\nCOPY src /app/moved\n")
            wait_for(lambda: inside() == ["moved"], "the new image")
        finally:
            watch.terminate()


@pytest.mark.release
def test_containers_are_drained_and_rebalanced_and_up_restarts_drained_tasks(project: RealCluster) -> None:
    port, both = free_port(), free_port()
    (project.directory / "Dockerfile").write_text(
        f"FROM {IMAGE}\nHEALTHCHECK CMD echo checked > /word && wget -q -O- http://127.0.0.1/word\n"
    )
    server = box("exec httpd -f -p 80 -h /", image="checked", build=".", healthcheck={"interval": "5s"})
    web = {**server, "ports": [f"{port}:80"], "scale": 2}
    dns = {**server, "ports": [f"{both}:80/udp", f"{both}:80"], "restart": "always"}
    compose(project, {"web": web, "dns": dns})
    project.run("up", "-d", "--workers", "1")
    assert page(port) == page(both) == "checked"
    project.run("drain", "--order", "start-first", "n1")
    assert page(port) == page(both) == "checked"
    project.run("activate", "n1")
    assert "n2 has 2, n1 has 0" in project.run("service", "rebalance", "web").stdout
    assert "web loses 1 task" in project.run("drain", "n2").stderr
    wait_for(lambda: "n2 is drained" in project.run("status").stdout, "the loss to be shown")
    assert "started web" in project.run("up", "-d").stdout
    project.wait_running("web", 2)


@pytest.mark.slow
def test_a_bad_version_of_containers_is_rolled_back(project: RealCluster, engine: OwnEngine) -> None:
    deploy = {"replicas": 2, "update_config": {"order": "start-first", "failure_action": "rollback"}}
    compose(project, {"web": box('test -z "$$BAD" && exec sleep 1000', restart="always", deploy=deploy)})
    project.run("up", "-d")

    def ids() -> set[bytes]:
        return set(engine.docker("ps", "--all", "--quiet").stdout.split())

    before = ids()
    project.run("service", "update", "--env-add", "BAD=1", "web", expect=1)
    wait_for(lambda: ids() == before, "the old containers alone")
    project.run("service", "update", "--env-add", "GOOD=1", "web")
    wait_for(lambda: len(now := ids()) == 2 and not now & before, "two new containers")
