"""What `down -v` and `git clean` leave is found again, and data has one writer. Real clusters and a real engine."""

import json
import re
import shlex
import shutil
import warnings
from collections.abc import Iterator
from pathlib import Path

import pytest

import swarmtui
from swarmtui.client import StartFailed
from tests.support.deleting import delete_while_in_use
from tests.support.real_engine.container_engine import IMAGE, OwnEngine
from tests.system.cluster.containers.projects import box, compose, start_command
from tests.system.cluster.data.engine_volumes import volumes
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


def enter(cluster: RealCluster, name: str) -> None:
    cluster.directory /= name
    cluster.directory.mkdir()


def files(project: RealCluster, service: str, *directories: str) -> list[str]:
    return project.run(
        "exec", service, "sh", "-c", f"for one in {' '.join(directories)}; do ls $one; done"
    ).stdout.split()


def follow(project: RealCluster, engine: OwnEngine, said: str) -> None:
    """Run the last command that the message advises."""
    program, *words = shlex.split(re.findall(r": ((?:docker|swarmtui) [^;\n]+)", said)[-1])
    {"docker": engine.docker, "swarmtui": project.run}[program](*words)


def cluster_id(project: RealCluster) -> str:
    return json.loads((project.data / "cluster.json").read_text())["id"]


def test_the_volumes_of_an_inactive_profile_survive_and_are_used_again(project: RealCluster, engine: OwnEngine) -> None:
    enter(project, "profiles")
    services = {
        "db": box(volumes=["data:/data", "/cache", "fixed:/fixed"]),
        "search": box(volumes=["index:/data", "/cache"], profiles=["search"]),
    }
    compose(project, services, volumes={"data": {}, "index": {}, "fixed": {"name": "fixed-name"}})
    project.run("up", "-d", "--profile", "search")
    for service in services:
        project.run("exec", service, "touch", "/data/named", "/cache/anonymous")

    done = project.run("down", "-v")
    assert done.stdout.endswith(".swarmtui, except for the kept volumes\n")
    said = done.stderr
    assert "profiles do not use, and the next `up` uses them again; delete them with: docker volume rm " in said
    assert "given a `name`, and the next `up` uses them again; delete them with: docker volume rm fixed-name" in said
    assert project.run("status", expect=4)
    project.directory = project.directory.rename(project.directory.with_name("renamed"))
    project.run("up", "-d", "--profile", "search")
    assert files(project, "db", "/data", "/cache") == []
    assert files(project, "search", "/data", "/cache") == ["named", "anonymous"]

    project.run("down", "-v")
    project.run("--profile", "*", "down", "-v")
    assert [name for name in volumes(engine) if name.startswith(("profiles", "fixed"))] == ["fixed-name"]
    assert not project.data.exists()


def test_the_volumes_of_processes_follow_the_same_rules(cluster: RealCluster) -> None:
    def program(volume: str, **more: object) -> dict[str, object]:
        return {"command": "sleep 300", "volumes": [f"{volume}:/data"], **more}

    services = {"db": program("data"), "search": program("index", profiles=["search"]), "mail": program("mail")}
    compose(cluster, services, volumes={"data": {}, "index": {}, "mail": {"external": True}}, name="shop")
    cluster.run("up", "-d", "--profile", "search")
    cluster.run("kv", "put", "key", "value")
    cluster.run("raft", "snapshot", "save", "backup")
    for name in ("data", "index", "mail"):
        (cluster.data / "volumes" / name / "row").touch()
    compose(cluster, services, volumes={"data": {}, "index": {}, "mail": {}}, name="shop")

    assert f"rm -r {cluster.data}/volumes/index" in cluster.run("down", "-v").stderr
    assert "swarmtui -p shop COMMAND" in cluster.run("up", "-d", "-p", "test", expect=1).stderr
    assert "has left volumes in" in cluster.run("up", "-d", "--restore", "backup", expect=1).stderr
    cluster.run("up", "-d")
    assert cluster.run("kv", "ls", "-q").stdout == ""
    assert sorted(path.parent.name for path in cluster.data.glob("volumes/*/row")) == ["index", "mail"]
    cluster.run("--profile", "search", "down", "-v")
    assert [path.parent.name for path in cluster.data.glob("volumes/*/row")] == ["mail"]


def test_down_keeps_the_volumes_of_a_file_that_it_does_not_name(cluster: RealCluster) -> None:
    db = {"command": "sleep 300", "volumes": ["data:/data", "logs:/logs"]}
    compose(cluster, {"db": db}, volumes={"data": {}, "logs": {}})
    (cluster.directory / "prod.yaml").write_text("{services: {db: {volumes: [prod:/data]}}, volumes: {prod: {}}}")
    with_prod = ("-f", "compose.yaml", "-f", "prod.yaml")
    cluster.run(*with_prod, "up", "-d")
    assert "-f compose.yaml down -v" in cluster.run("down", "-v", expect=1).stderr
    cluster.run("-f", "compose.yaml", "down", "-v")
    assert "prod" in [path.name for path in cluster.data.glob("volumes/*")]
    cluster.run(*with_prod, "down", "-v")
    assert not cluster.data.exists()


def test_a_run_keeps_its_volume_and_a_similar_name_is_another_volume(cluster: RealCluster) -> None:
    services = {
        "job": {"command": "cat", "volumes": ["pg-data:/data"]},
        "other": {"command": "true", "volumes": ["pg_data:/data"], "profiles": ["other"]},
    }
    compose(cluster, services, volumes={"pg-data": {}, "pg_data": {}})
    cluster.run("run", "other")
    with start_command(cluster, "run", "job", "sh", "-c", "echo started; cat") as job:
        assert job.stdout.readline() == "started\n"
        assert "a `run` or another `down` is using" in cluster.run("down", "-v", expect=1).stderr
    cluster.run("down", "-v")
    assert [path.name for path in cluster.data.glob("volumes/*")] == ["pg_data"]


def test_another_projects_compose_file_does_not_decide_what_is_deleted(cluster: RealCluster) -> None:
    services = {"db": {"command": "sleep 300", "volumes": ["data:/data"]}}
    compose(cluster, services, volumes={"data": {}}, name="shop")
    cluster.run("run", "db", "true")
    volume = cluster.data / "volumes/data"
    compose(cluster, services, volumes={"data": {"external": True}}, name="shop")
    enter(cluster, "blog")
    compose(cluster, services, volumes={"data": {}})
    cluster.environment["COMPOSE_FILE"] = "compose.yaml"
    cluster.run("--cluster", "..", "down", "-v")
    assert volume.exists()


@pytest.mark.parametrize("state", ["stopped", "running", "killed"])
def test_a_project_takes_its_volumes_back_after_git_clean(project: RealCluster, engine: OwnEngine, state: str) -> None:
    enter(project, state)
    db = box("trap 'touch /data/saved; exit' TERM; sleep 300 & wait", stop_signal="SIGTERM")
    compose(project, {"db": db | {"volumes": ["data:/data", "/cache"]}}, volumes={"data": {}})
    project.run("up", "-d")
    project.run("exec", "db", "touch", "/data/named", "/cache/anonymous")
    id = cluster_id(project)
    if state == "stopped":
        project.run("down")
    elif state == "killed":
        project.kill_everything()
    delete_while_in_use(project.data)

    assert f"this directory's earlier cluster: {state}_data" in project.run("up", "-d").stderr
    saved = [] if state == "killed" else ["saved"]
    assert files(project, "db", "/data", "/cache") == ["named", *saved, "anonymous"]
    assert engine.names(f"label=swarmtui.cluster={id}", "status=running") == [f"{state}-db-1"]
    set_aside = [name for name in engine.names(f"label=swarmtui.cluster={id}") if "-kept-" in name]
    assert len(set_aside) == (state != "stopped"), "only down deletes a container"

    project.kill_everything()
    moved = project.data.rename(project.directory.parent / "moved")
    assert "still exists" in project.run("down", "-v").stderr
    assert f"{state}_data" in volumes(engine)
    shutil.rmtree(moved)
    project.run("down", "-v")
    assert not [name for name in volumes(engine) if name.startswith(state)]
    assert state not in engine.docker("network", "ls").stdout.decode()
    assert engine.names(f"label=swarmtui.cluster={id}") == []


@pytest.mark.parametrize("fate", ["returns", "deleted"])
def test_volumes_stay_while_their_moved_cluster_exists(project: RealCluster, engine: OwnEngine, fate: str) -> None:
    enter(project, fate)
    compose(project, {"db": box(volumes=["data:/data"])}, volumes={"data": {}})
    project.run("up", "-d")
    project.run("exec", "db", "touch", "/data/precious")
    project.run("down")
    moved = project.data.rename(project.directory.parent / "moved")
    project.run("up", "-d")
    for _ in range(2):
        assert "still exists" in project.run("down", "-v").stderr
        assert not project.data.exists(), "mv would put the moved directory inside it"
    if fate == "returns":
        moved.rename(project.data)
    else:
        shutil.rmtree(moved)
    project.run("up", "-d")
    assert files(project, "db", "/data") == ["precious"]
    project.run("down", "-v")
    assert f"{fate}_data" not in volumes(engine)


def test_a_volume_that_is_no_longer_bound_leaves_the_directory_alone(project: RealCluster) -> None:
    enter(project, "unbound")
    (real := project.directory / "real").mkdir()
    bound = {"driver_opts": {"type": "none", "o": "bind", "device": "./real"}}
    for name, volume in (("bound", bound), ("plain", {})):
        compose(project, {"db": box(volumes=["data:/data"])}, volumes={"data": volume})
        said = project.run("up", "-d").stderr
        project.run("exec", "db", "touch", f"/data/{name}")
        project.run("down")
    assert "will get its new driver options" in said
    assert [path.name for path in real.iterdir()] == ["bound"]


def test_a_copy_deletes_nothing_after_the_original_was_moved_to_another_disk(
    project: RealCluster, engine: OwnEngine
) -> None:
    enter(project, "left")
    compose(project, {"db": box(volumes=["data:/data"])}, volumes={"data": {}})
    project.run("run", "db", "true")
    original, project.directory = project.directory, project.directory.with_name("experiment")
    shutil.copytree(original, project.directory)
    shutil.rmtree(original)
    project.run("down")
    assert f"touch {project.data}/copied" in project.run("down", "-v", expect=1).stderr
    (project.data / "copied").touch()
    project.run("down", "-v")
    assert "left_data" in volumes(engine)


def test_a_refused_down_changes_nothing(project: RealCluster, engine: OwnEngine) -> None:
    enter(project, "refused")
    compose(project, {"db": box(volumes=["data:/data"])}, volumes={"data": {}})
    project.run("up", "-d")
    tasks = project.running("db")
    engine.docker("create", "--name", "backup", "-v", "refused_data:/data", IMAGE, "true")
    said = project.run("down", "-v", expect=1).stderr
    assert "refused_data is in use by container backup" in said
    follow(project, engine, said)
    (project.directory / "compose.yaml").write_text("services: {")
    assert "the files say which volumes to keep" in project.run("down", "-v", expect=1).stderr
    assert project.running("db") == tasks
    before = set(volumes(engine))
    follow(project, engine, project.run("-p", "refused", "down", "-v").stderr)
    assert before - set(volumes(engine)) == {"refused_data"}


def test_down_with_a_second_file_keeps_the_first_ones_volumes(project: RealCluster, engine: OwnEngine) -> None:
    enter(project, "twofiles")
    services = {"db": box(volumes=["scratch:/data", "/cache"]), "tests": box(volumes=["/cache"])}
    compose(project, services, volumes={"scratch": {}})
    (project.directory / "compose.yaml").rename(project.directory / "test.yaml")
    compose(project, {"db": box(volumes=["data:/data", "/cache"])}, volumes={"data": {}})
    project.run("up", "-d")
    before = set(volumes(engine))
    project.run("-f", "test.yaml", "up", "-d")
    assert "deleted 2 volumes" in project.run("-f", "test.yaml", "down", "-v").stdout
    assert set(volumes(engine)) == before


def test_a_deleted_project_is_listed_until_its_output_is_deleted(project: RealCluster, engine: OwnEngine) -> None:
    enter(project, "gone")
    compose(project, {"db": box("echo password; exec sleep 300", volumes=["data:/data"])}, volumes={"data": {}})
    project.run("up", "-d")
    output = Path((project.data / "output-path").read_text())
    project.run("down")
    assert project.run("ls").stderr == ""
    shutil.rmtree(project.directory)
    project.directory = project.directory.parent
    assert "have left output or volumes: gone" in project.run("ls").stderr
    assert "docker volume rm gone_data" in project.run("-p", "gone", "down", "-v").stderr
    assert (output.exists(), "gone_data" in volumes(engine), project.run("ls").stderr) == (False, True, "")


@pytest.fixture
def second(project: RealCluster, tmp_path: Path) -> Iterator[RealCluster]:
    """Another project directory, with the same engine and state directory."""
    second = RealCluster(tmp_path)
    second.environment = project.environment
    enter(second, "second")
    yield second
    ended(second)


def test_a_second_checkout_does_not_start_on_the_first_ones_data(
    project: RealCluster, second: RealCluster, engine: OwnEngine
) -> None:
    enter(project, "first")
    services = {"db": box(volumes=["../pgdata:/data"])}
    for one in (project, second):
        compose(one, services, name="shop")
    project.run("up", "-d")
    for words in ("up -d", "run db true"):
        refusal = second.run(*words.split(), expect=1).stderr
        assert f"container shop-db-1 of the cluster in {project.directory}" in refusal
        assert "add ../pgdata to `allow_volumes`" in refusal
    assert not second.data.exists()

    project.run("stop", "db")
    second.run("up", "-d")
    refusal = project.run("start", "db", expect=1).stderr
    assert f"of the cluster in {second.directory}" in refusal
    compose(project, services, name="shop", **{"x-swarmtui": {"allow_volumes": ["../pgdata"]}})
    project.run("up", "-d", "db")
    follow(project, engine, refusal.partition("; if both")[0])
    assert second.run("status", expect=4)
    assert project.running("db")


def test_a_renamed_service_starts_beside_its_old_self_unless_it_has_a_database(project: RealCluster) -> None:
    enter(project, "rename")

    def up(name: str, mount: str, expect: int) -> str:
        compose(project, {name: box(volumes=[mount])}, volumes={"data": {}})
        return project.run("up", "-d", expect=expect).stderr

    up("web", "data:/logs", 0)
    assert "still writes to volume data" in up("db", "data:/data", 1)
    assert "app and web both write to volume data" in up("app", "data:/logs", 0)
    assert "both write" not in up("app", "data:/logs", 0)
    project.run("exec", "app", "touch", "/logs/app.sqlite3")
    assert "still writes to volume data" in up("api", "data:/logs", 1)


def test_an_unrelated_project_that_shares_a_directory_starts_with_a_warning(
    project: RealCluster, second: RealCluster
) -> None:
    enter(project, "unrelated")
    for one in (project, second):
        compose(one, {"db": box(volumes=["../shared:/data"])})
    project.run("up", "-d")
    assert "is also in use by container unrelated-db-1" in second.run("up", "-d").stderr


def test_a_test_shares_the_projects_source_but_not_its_live_data(project: RealCluster) -> None:
    enter(project, "tested")
    compose(project, {"db": box(volumes=["./pgdata:/data"]), "web": box(volumes=[".:/app", "./logs:/logs"])})
    project.run("up", "-d")
    file, environment = project.directory / "compose.yaml", project.environment
    with (
        pytest.raises(StartFailed, match="pgdata is in use by container tested-db-1"),
        swarmtui.start(file, environment=environment),
    ):
        pytest.fail("started")
    for options in ({"services": ["web"]}, {"allow_volumes": ["./pgdata"]}):
        with (
            warnings.catch_warnings(record=True, action="error", category=UserWarning) as shown,
            swarmtui.start(file, environment=environment, **options) as cluster,
        ):
            assert cluster.services.list()
        assert sum("logs is also in use by container tested-web-1" in str(one.message) for one in shown) == 1
    assert project.run("ls").stderr == ""


@pytest.mark.parametrize("is_service_lost", [True, False])
def test_the_volumes_of_a_manager_with_a_damaged_log_are_used_again(
    project: RealCluster, is_service_lost: bool
) -> None:
    enter(project, "damaged")
    compose(project, {"db": box(volumes=["data:/data", "/cache"])}, volumes={"data": {}})
    project.run("up", "-d")
    if is_service_lost:
        project.run("up", "-d", "--renew-anon-volumes")
    project.run("exec", "db", "touch", "/data/named", "/cache/anonymous")
    project.run("down")
    log = project.data / "nodes/n1/raft/00000001.log"
    log.write_bytes(b"" if is_service_lost else log.read_bytes().rstrip(b"\0")[:-5])
    project.run("swarm", "init", "--force-new-cluster", "--yes")
    project.run("up", "-d")
    assert files(project, "db", "/data", "/cache") == ["named", "anonymous"]
    project.run("down", "-v")
