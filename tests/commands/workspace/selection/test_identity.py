"""One identity: the real command line, over every way of naming a project and every history of its directory."""

import itertools
import shutil
from pathlib import Path

import attrs
import pytest

from swarmtui.commands.framework.command import Risk
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.commands.registry import REGISTRY
from swarmtui.commands.workspace.selection.former_cluster import choose_former_cluster
from swarmtui.commands.workspace.selection.scopes import Scope
from swarmtui.datadir.cluster_records import (
    ClusterRecord,
    describe_cluster,
    former_clusters,
    remember_cluster,
    write_remainder,
)
from swarmtui.datadir.manifest_file import encode_manifest, read_manifest
from swarmtui.datadir.markers.given.file import set_given
from swarmtui.datadir.markers.given.record import KeptFiles
from swarmtui.datadir.volume_lock import try_lock
from swarmtui.objects.manifest import Manifest
from swarmtui.project.stated_name import NameSource, StatedName
from swarmtui.version import __version__
from tests.commands.workspace.selection.command_lines import commands, line_of
from tests.commands.workspace.selection.idle_shell import IdleMachine, Used, make_cluster, project, write

CHANGING = ("up -d", "run db true", "down", "down -v", "restart", "kv put a b")
WAYS = ("option", "variable", "dot env", "env file", "file", "override", "second file", "COMPOSE_FILE")
# What each release wrote into the manifest of a Compose project.
RELEASES = {"0.5.0": {"compose_project": ""}, "0.7.0": {}, "current": {"created_by": __version__}}


@pytest.fixture(autouse=True)
def stopped_clusters(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let `up` and `run` gather their facts, and count a cluster as used only when they act on it."""

    def use(context, options, project, *steps):
        raise Used(project.base)

    monkeypatch.setattr(IdleMachine, "is_running", lambda machine, directory: False)
    monkeypatch.setattr("swarmtui.commands.local.up.bring_up.prepare_cluster", use)
    monkeypatch.setattr("swarmtui.commands.verbs.run._run_one_off", lambda _, *others: use(*others))
    for module in ("cli.run_command", "interpreter.stopped_cluster"):
        monkeypatch.setattr(f"swarmtui.{module}.accept_teardown", lambda *_: False)


def state_name(base: Path, way: str, name: str) -> tuple[str, dict[str, str]]:
    """Make the project state a name in this way, and return the options and variables of its commands."""
    match way:
        case "option":
            return f"-p {name}", {}
        case "variable":
            return "", {"COMPOSE_PROJECT_NAME": name}
        case "dot env" | "env file":
            write(base / (".env" if way == "dot env" else "stage.env"), f"COMPOSE_PROJECT_NAME={name}")
            return "" if way == "dot env" else "--env-file stage.env", {}
        case "file":
            project(base, "db", more="name: ${NAME}")
            return "", {"NAME": name}
    write(base / ("compose.override.yaml" if way == "override" else "more.yaml"), f"name: {name}")
    options = "-f compose.yaml -f more.yaml" if way == "second file" else ""
    return options, {"COMPOSE_FILE": "compose.yaml:more.yaml"} if way == "COMPOSE_FILE" else {}


def with_manifest(base: Path, **fields: object) -> None:
    manifest = attrs.evolve(read_manifest(base / ".swarmtui"), **fields)
    (base / ".swarmtui/cluster.json").write_bytes(encode_manifest(manifest))


def contents(base: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in base.rglob("*") if path.is_file()}


@pytest.mark.slow
@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("release", RELEASES)
def test_a_command_changes_a_cluster_only_under_its_name(shell, shop, release, way):
    with_manifest(shop, **RELEASES[release])
    was_ignored = release == "0.5.0" and way in ("dot env", "env file")
    for name, line in itertools.product(("shop", "test"), CHANGING):
        options, variables = state_name(shop, way, name)
        before = contents(shop.parent)
        outcome = shell(shop, f"{options} {line}", **variables)
        if name == "shop" or was_ignored:
            assert outcome.used == shop, (line, outcome)
            continue
        assert outcome.code in (1, 4), (line, outcome)
        assert "cluster is named shop" in outcome.error
        assert line != "down -v" or "swarmtui -p" not in outcome.error, "that would delete the wrong data"
        assert contents(shop.parent) == before
        if way != "option":
            assert shell(shop, f"{options} -p shop {line}", **variables).used == shop
            assert shell(shop, f"{options} ps", **variables).used == shop


@pytest.mark.parametrize("words", commands(Scope.OWN_CLUSTER, Scope.NEAREST_CLUSTER))
def test_every_command_that_does_more_than_read_refuses_another_name(shell, shop, words, monkeypatch):
    monkeypatch.setattr(IdleMachine, "is_running", IdleMachine.connect)
    only_reads = REGISTRY[tuple(words.split())].risk is Risk.READ and words in commands(Scope.NEAREST_CLUSTER)
    assert shell(shop, line_of(words), COMPOSE_PROJECT_NAME="test").used == (shop if only_reads else None)
    assert shell(shop, f"--cluster . {line_of(words)}", COMPOSE_PROJECT_NAME="test").used == shop


def test_the_name_in_a_cluster_file_counts_too(shell, tmp_path):
    base = write(tmp_path / "shop/cluster.toml", '[cluster]\nname = "${NAME:-shop}"').parent
    make_cluster(base, "cluster.toml")
    for line in ("up -d", "down -v"):
        assert "the name in cluster.toml is test" in shell(base, line, NAME="test").error
        assert shell(base, line, COMPOSE_PROJECT_NAME="test").used == base


def test_another_name_builds_and_prints_another_project(shell, shop):
    write(shop / "compose.yaml", "services: {web: {build: .}}")
    assert shell(shop, "config --images", COMPOSE_PROJECT_NAME="test").out.split() == ["test-web"]


@pytest.mark.parametrize("line", CHANGING)
def test_a_command_without_a_name_follows_a_renamed_directory(shell, shop, line):
    store = shop.rename(shop.with_name("store"))
    assert shell(store, line).used == store


@pytest.mark.parametrize("line", ["down", "down -v", "stop", "kill", "rm -sf", "service rm db", "secret rm key"])
def test_an_included_directory_stops_and_deletes_nothing(shell, shop, line):
    write(shop / "compose.yaml", "include: [mail/compose.yaml]")
    below = project(shop / "mail", "mail") / "templates"
    below.mkdir()
    for directory in (shop / "mail", below):
        refused = shell(directory, line)
        assert (refused.code, refused.error.endswith(f"--cluster {shop}\n")) == (4, True)
        assert shell(directory, f"-p shop {line}").used == shop


def test_a_link_to_a_directory_names_a_new_project(shell, tmp_path):
    real = write(tmp_path / "releases/v1/compose.yaml", "services: {web: {build: ., volumes: [../data:/data]}}").parent
    (link := tmp_path / "shop").symlink_to(real)
    for directory, options in ((link, ""), (tmp_path, "-f shop/compose.yaml"), (tmp_path, "--project-directory shop")):
        assert shell(directory, f"{options} config --images", PWD=str(directory)).out.split() == ["shop-web"]
    assert shell(link, "config --images", PWD=str(tmp_path)).out.split() == ["v1-web"], "$PWD is stale"
    (tmp_path / "releases/data").mkdir()
    assert f"Docker Compose would use {tmp_path}/data" in shell(link, "config", PWD=str(link)).error


def test_the_parent_of_a_link_is_searched_as_in_compose(shell, shop, tmp_path):
    blog = project(tmp_path / "blog", "posts")
    make_cluster(blog, "compose.yaml")
    (blog / "theme").mkdir()
    (link := shop / "theme").symlink_to(blog / "theme")
    for options in ("", "-f ../compose.yaml"):
        assert shell(link, f"{options} down -v", PWD=str(link)).used == shop


@pytest.mark.parametrize("release", ["0.7.0", "current"])
def test_a_link_to_a_file_deletes_nothing_beside_its_target(shell, shop, tmp_path, release):
    with_manifest(shop, **RELEASES[release])
    (other := tmp_path / "other").mkdir()
    (other / "compose.yaml").symlink_to(shop / "compose.yaml")
    assert shell(other, "-f compose.yaml down -v").used is None
    assert shell(other, "-f compose.yaml up -d").used == (shop if release == "0.7.0" else other)
    assert shell(other, "-f compose.yaml --project-directory . up -d").used == other


def test_only_the_very_same_directory_has_a_former_cluster(shop, tmp_path):
    remember_cluster(shop / ".swarmtui", read_manifest(shop / ".swarmtui"), ["unix:///engine.sock"])
    assert former_clusters(shop) == [], "it has not ended"
    (shop / ".swarmtui").rename(tmp_path / "trash")
    assert len(former_clusters(shop)) == 1, "the trash counts as deleted"
    shutil.rmtree(tmp_path / "trash")
    shutil.copytree(shop, tmp_path / "copy")
    store = shop.rename(tmp_path / "store")
    assert [len(former_clusters(base)) for base in (store, tmp_path / "copy", project(shop, "db"))] == [1, 0, 0]
    shutil.rmtree(store)
    assert former_clusters(project(store, "db")) == []


@pytest.mark.parametrize(
    ("stated", "directory", "expected"),
    [
        (None, "shop", "shop"),
        (None, "store", "shop"),
        ("test", "shop", "test"),
        ("shop", "x", "shop"),
        ("new", "shop", None),
    ],
)
def test_a_project_takes_back_only_the_cluster_of_its_name(stated, directory, expected):
    def record(name: str) -> ClusterRecord:
        fields = {"profile": "", "created_at": 0, "nodes": (), "home": "/shop/.swarmtui"}
        return ClusterRecord(manifest=Manifest(id=name, name=name, compose_project=name, **fields), project=None)

    chosen = choose_former_cluster(
        [record("test"), record("shop")], stated and StatedName(stated, NameSource.OPTION), directory
    )
    assert (chosen and chosen.manifest.name) == expected


@pytest.mark.parametrize("default_name", ["name: dev", ""])
def test_a_plain_down_deletes_nothing_if_compose_would_mean_another_project(shell, tmp_path, default_name):
    base = project(project(tmp_path / "shop", "db", more=default_name), "db", "prod.yaml", more="name: prod")
    make_cluster(base, "prod.yaml")
    with_manifest(base, name="prod", compose_project="prod")
    assert "with -p prod, this would delete" in shell(base, "down -v").error
    assert [shell(base, line).used for line in ("down", "-p prod down -v", "-f prod.yaml down -v")] == [base] * 3


def test_nothing_starts_while_the_data_is_being_deleted(shell, shop):
    with try_lock(shop / ".swarmtui", alone=True):
        assert [shell(shop, line).code for line in ("up -d", "run db true", "down -v")] == [4, 4, 1]


def test_a_missing_env_file_does_not_keep_a_cluster_from_stopping(shell, shop):
    assert shell(shop, "down", COMPOSE_ENV_FILES="gone.env").used == shop
    assert "gone.env" in shell(shop, "down -v", COMPOSE_ENV_FILES="gone.env").error


@pytest.mark.parametrize("line", ["up -d", "run db", "down -v"])
def test_the_volumes_that_a_named_run_left_do_not_pass_its_name_on(shell, tmp_path, line):
    directory = make_cluster(project(tmp_path / "ci", "db"), "compose.yaml", is_noted=False)
    set_given(directory, kept_files=KeptFiles(("compose.yaml",), is_from_run=True, is_named_by_run=True))
    record = describe_cluster(directory, ThisMachine().manifest(directory))
    shutil.rmtree(directory)
    write(directory / "volumes/data/file", "")
    write_remainder(directory, record)
    shop = directory.parent.rename(tmp_path / "shop")
    error = shell(shop, line).error
    assert "this directory's cluster is named ci after the `run`" in error
    assert f"rm -r {shop}/.swarmtui/volumes" in error
    assert shell(shop, f"-p ci {line}").used == shop
