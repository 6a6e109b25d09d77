"""Which mounts of other containers count as a second writer, with real directories and a real Git repository."""

import shutil
import socket
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import attrs
import pytest

from swarmtui.agent.containers.data_uses import find_data_uses, run_labels
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.client.discovery import register_cluster
from swarmtui.datadir.manifest_file import encode_manifest
from swarmtui.datadir.markers.shared_volumes import SharedVolumes
from swarmtui.engine.labels import CLUSTER, COMPOSE_DIRECTORY, COMPOSE_PROJECT, TASK
from swarmtui.engine.one_writer import WriterVerdict, judge_use
from swarmtui.objects.specs import ContainerSpec, Mount
from swarmtui.objects.states import MountType
from tests.agent.containers.helpers import COMPOSES, DATA, NEW, FakeVolumeEngine, git
from tests.agent.fakes import NODE

pytestmark = pytest.mark.skipif(shutil.which("git") is None, reason="not installed: git")

HASH = "com.docker.compose.config-hash"
COMPOSE = {COMPOSE_PROJECT: "shop", HASH: "1"}
TRACKED = {
    "redis/redis.conf": "x",
    "settings/nginx.conf": "x",
    "src/app.py": "pass",
    "pgdata/.gitkeep": "",
    "uploads/README.md": "Uploads",
    "empty/marker": "",
    "a.db": "x",
}


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Path:
    shop = tmp_path_factory.mktemp("uses") / "shop"
    for name, text in TRACKED.items():
        (shop / name).parent.mkdir(parents=True, exist_ok=True)
        (shop / name).write_text(text)
    for words in ("init", "add .", "commit -m first", "worktree add ../feature", "clone . ../clone"):
        git(shop, *words.split())
    for name in ("api", "sockets", "pgdata/base"):
        (shop / name).mkdir()
    with socket.socket(socket.AF_UNIX) as server, pytest.MonkeyPatch.context() as patch:
        patch.chdir(shop)  # the path of a socket is limited in length
        server.bind("sockets/.s.PGSQL.5432")
    (shop / "sockets/.s.PGSQL.5432.lock").touch()
    (shop / "redis/dump.rdb").write_text("data")
    (shop / "link").symlink_to("pgdata")
    return shop


class Engine(FakeVolumeEngine):
    def __init__(self, container: Mapping[str, Any], device: str) -> None:
        super().__init__(shop_data=COMPOSES)
        self._container, self._device = container, device

    async def list_containers(self, labels: Mapping[str, str], **filters: object) -> list[Any]:
        return [self._container]

    async def image(self, name: str) -> Any:
        return {"Config": {"Volumes": {f"/declared/{name}/": {}}}}

    async def list_volumes(self, labels: Mapping[str, str]) -> list[Any]:
        return [{"Name": "bound", "Driver": "local", "Options": {"o": "bind", "device": self._device}}]


def bind(source: str, **fields: Any) -> Mount:
    return Mount(MountType.BIND, source, "/data", **fields)


async def verdict(
    shop: Path, ours: Mount, theirs: str, labels: Mapping[str, str] = COMPOSE, state: str = "running", **options: Any
) -> WriterVerdict:
    """Judge our mount beside a container that mounts `theirs`, which is a volume's name or a path in the project."""
    is_bind = theirs.startswith((".", "/"))
    place = {"Type": "bind", "Source": str(shop / theirs)} if is_bind else {"Type": "volume", "Name": theirs}
    mounts = [{**place, "Destination": options.pop("target", ours.target), "RW": options.pop("is_writable", True)}]
    container = {"Names": ["/db"], "ImageID": "theirs", "State": state, "Labels": labels, "Mounts": mounts}
    engine: Any = Engine(container, str(shop / "pgdata"))
    env = TaskEnvironment(NEW, NODE, shop / ".swarmtui/nodes/n1", {})
    uses = await find_data_uses(engine, [ContainerSpec(image="ours", mounts=(ours,))], env, SharedVolumes(**options))
    return judge_use(uses[0]) if uses else WriterVerdict.SHARE


@pytest.mark.parametrize(
    "source",
    [
        "./pgdata",
        "./uploads",
        "./empty",
        "./missing",
        "./api",
        "../outside",
        "/run/media/me/disk/pgdata",
        "./redis",
        "./link",
    ],
)
async def test_a_directory_without_source_files_is_data(shop: Path, source: str) -> None:
    assert await verdict(shop, bind(source), source) is WriterVerdict.REFUSE


@pytest.mark.parametrize(
    "source", [".", "..", "./src", "./settings", "./a.db", "./sockets", "./sockets/.s.PGSQL.5432", "/tmp", "/dev"]
)
async def test_source_code_single_files_and_sockets_may_be_shared(shop: Path, source: str) -> None:
    assert await verdict(shop, bind(source), source) is WriterVerdict.SHARE


@pytest.mark.parametrize(
    ("ours", "theirs", "expected"),
    [
        (bind("./pgdata"), "./link", WriterVerdict.REFUSE),
        (bind("./pgdata"), "./pgdata/base", WriterVerdict.REFUSE),
        (bind("./pgdata/base"), "./pgdata", WriterVerdict.REFUSE),
        (bind("./pgdata"), "bound", WriterVerdict.REFUSE),
        (
            attrs.evolve(DATA, source="mine", driver_opts={"o": "bind", "device": "./pgdata"}),
            "./link",
            WriterVerdict.REFUSE,
        ),
        (bind("./pgdata"), ".", WriterVerdict.SHARE),
        (bind("."), "./pgdata", WriterVerdict.SHARE),
        (bind("./pgdata"), "./pgdata2", WriterVerdict.SHARE),
        (bind("./pgdata", read_only=True), "./pgdata", WriterVerdict.SHARE),
        (DATA, "shop_data", WriterVerdict.REFUSE),
        (DATA, "shop_other", WriterVerdict.SHARE),
        (attrs.evolve(DATA, source="fixed", external=True), "fixed", WriterVerdict.REFUSE),
        (attrs.evolve(DATA, source="fixed", external=True, must_exist=True), "fixed", WriterVerdict.SHARE),
    ],
)
async def test_mounts_conflict_if_they_reach_the_same_data(shop: Path, ours: Mount, theirs: str, expected) -> None:
    assert await verdict(shop, ours, theirs) is expected


@pytest.mark.parametrize(
    ("ours", "theirs", "file", "expected"),
    [
        ("/app/logs", "/app/logs", "web.log", WriterVerdict.WARN),
        ("/root/.cache/pip", "/root/.cache/pip", "wheels/a.whl", WriterVerdict.WARN),
        ("/app/src", "/app/src", "db.py", WriterVerdict.WARN),
        ("/database", "/data/uploads", "MANIFEST.in", WriterVerdict.WARN),
        ("/declared/theirs", "/declared/ours", "a", WriterVerdict.WARN),
        ("/declared/ours", "/in", "a", WriterVerdict.REFUSE),
        ("/in", "/declared/theirs", "a", WriterVerdict.REFUSE),
        ("/data/", "/in", "a", WriterVerdict.REFUSE),
        ("/in", "/var/lib/postgresql/data", "a", WriterVerdict.REFUSE),
        ("/app/storage", "/app/storage", "development.sqlite3", WriterVerdict.REFUSE),
        ("/srv", "/srv", "pgdata/PG_VERSION", WriterVerdict.REFUSE),
    ],
)
async def test_a_second_writer_is_refused_only_with_evidence_of_a_database(
    shop: Path, tmp_path: Path, ours, theirs, file, expected
) -> None:
    (tmp_path / file).parent.mkdir(exist_ok=True)
    (tmp_path / file).touch()
    assert await verdict(shop, Mount(MountType.BIND, str(tmp_path), ours), str(tmp_path), target=theirs) is expected


async def test_the_projects_files_can_allow_sharing(shop: Path) -> None:
    assert await verdict(shop, bind("./api"), "./api", build_contexts=("api",)) is WriterVerdict.SHARE
    assert await verdict(shop, bind("./pgdata"), "./pgdata", build_contexts=(".",)) is WriterVerdict.REFUSE
    assert await verdict(shop, bind("./pgdata"), "./pgdata", allowed=("./link",)) is WriterVerdict.SHARE
    for name in ("data", "shop_data"):
        assert await verdict(shop, DATA, "shop_data", allowed=(name,)) is WriterVerdict.SHARE


async def test_a_container_that_only_reads_is_no_second_writer(shop: Path) -> None:
    assert await verdict(shop, DATA, "shop_data", is_writable=False) is WriterVerdict.SHARE


@pytest.mark.parametrize(
    ("labels", "directory", "expected"),
    [
        ({COMPOSE_PROJECT: "shop", "io.podman.compose.config-hash": "1"}, "", WriterVerdict.REFUSE),
        ({COMPOSE_PROJECT: "other", HASH: "1"}, ".", WriterVerdict.REFUSE),
        ({COMPOSE_PROJECT: "feature", HASH: "1"}, "../feature", WriterVerdict.REFUSE),
        ({COMPOSE_PROJECT: "clone", HASH: "1"}, "../clone", WriterVerdict.REFUSE),
        ({COMPOSE_PROJECT: "src", HASH: "1"}, "src", WriterVerdict.WARN),
        ({COMPOSE_PROJECT: "blog", HASH: "1"}, "../blog", WriterVerdict.WARN),
        ({COMPOSE_PROJECT: "shop"}, "", WriterVerdict.WARN),  # inherited from an image
    ],
)
async def test_only_another_run_of_the_same_project_is_refused(shop: Path, labels, directory: str, expected) -> None:
    place = {COMPOSE_DIRECTORY: str(shop / directory)} if directory else {}
    assert await verdict(shop, bind("./pgdata"), "./pgdata", labels | place) is expected


async def test_a_tasks_container_counts_from_its_creation(shop: Path) -> None:
    temporary = attrs.evolve(NEW, name="shop-test", compose_project="", base_directory=str(shop))
    labels = {CLUSTER: "other", TASK: "t1", **run_labels(temporary, Path("/elsewhere/.swarmtui"))}
    for state, expected in (
        ("created", WriterVerdict.REFUSE),
        ("paused", WriterVerdict.REFUSE),
        ("exited", WriterVerdict.SHARE),
    ):
        assert await verdict(shop, bind("./pgdata"), "./pgdata", labels, state) is expected


async def test_a_cluster_of_an_earlier_release_is_recognised_by_its_registration(shop: Path, tmp_path: Path) -> None:
    (directory := tmp_path / ".swarmtui").mkdir()
    (directory / "cluster.json").write_bytes(encode_manifest(attrs.evolve(NEW, id="earlier")))
    register_cluster(directory)
    assert await verdict(shop, bind("./pgdata"), "./pgdata", {CLUSTER: "earlier", TASK: "t1"}) is WriterVerdict.REFUSE
