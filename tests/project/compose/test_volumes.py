"""Top-level volumes, and paths in a project that has moved."""

from pathlib import Path

import pytest

from swarmtui.objects.project_paths import relative_if_inside, relocate_path
from swarmtui.objects.specs import Mount
from swarmtui.objects.states import MountType
from swarmtui.project.cluster_file import InvalidClusterFile, parse_cluster_file
from swarmtui.project.export.cluster_toml import as_toml
from tests.objects.project_files import project

SERVICE = "services: {db: {image: db, volumes: ['data:/data:ro']}}\nvolumes:\n  data: "


@pytest.mark.parametrize(
    ("declared", "source", "fields"),
    [
        ("{driver: local, external: false}", "data", {}),
        ("{name: shared}", "shared", {"external": True}),
        ("{external: {name: old}}", "old", {"external": True, "must_exist": True}),
        ("{driver: ebs, driver_opts: {size: 5}}", "data", {"driver": "ebs", "driver_opts": {"size": "5"}}),
    ],
)
def test_a_declared_volume_reaches_the_mount_and_the_output_of_config(declared, source, fields) -> None:
    file = project(SERVICE + declared)
    expected = Mount(MountType.VOLUME, source, "/data", read_only=True, **fields)
    assert file.services["db"].task_template.container_spec.mounts == (expected,)
    assert parse_cluster_file(as_toml(file), environment={}, name="shop").services == file.services


@pytest.mark.parametrize(
    ("declared", "problem"), [("{externel: true}", "did you mean external"), ("external", "must be a table")]
)
def test_a_misspelt_volume_is_refused_with_its_line(declared: str, problem: str) -> None:
    with pytest.raises(InvalidClusterFile, match=problem) as refusal:
        project(SERVICE + declared)
    assert refusal.value.line == 3


@pytest.mark.parametrize("declared", ["{driver_opts: 3}", "{external: true, driver_opts: {o: bind}}", "{driver: [x]}"])
def test_invalid_driver_options_are_refused_with_their_line(declared: str) -> None:
    with pytest.raises(InvalidClusterFile, match="driver") as refusal:
        project(SERVICE + declared)
    assert refusal.value.line == 3


def test_driver_options_of_a_process_are_reported_as_skipped() -> None:
    file = project(SERVICE.replace("image", "command") + "{driver_opts: {type: tmpfs}}")
    assert "db: ignored volumes.driver_opts: the service runs as a process" in file.notes[-1]


def test_only_paths_inside_the_project_become_relative() -> None:
    assert relative_if_inside("/shop/~app", Path("/shop")) == "./~app"
    for path in ("/shop2/app", "/shop/../app", "app", ""):
        assert relative_if_inside(path, Path("/shop")) == path


def test_paths_are_resolved_after_the_project_directory_has_moved(tmp_path: Path) -> None:
    now = tmp_path / "shop"
    (now / "app").mkdir(parents=True)
    (tmp_path / "photos").mkdir()
    found = [relocate_path(tmp_path / name, now, [tmp_path]) for name in ("app", "photos", "shop/new")]
    assert found == [now / "app", tmp_path / "photos", now / "new"]


@pytest.mark.parametrize(
    ("service", "warns"),
    [
        ("image: redis, x-swarmtui: {command: redis-server}", True),
        ("""image: redis, x-swarmtui: {command: 'redis-server --dir {{.Volume "data"}}'}""", False),
        ("image: redis, x-swarmtui: {command: [sh, -c, 'cd $$SWARMTUI_VOLUME_DATA; redis-server']}", False),
        ("command: sh start.sh", True),
        ("image: redis", False),
    ],
)
def test_a_process_that_is_not_given_its_volumes_path_gets_a_warning(service: str, warns: bool) -> None:
    text = f"services: {{db: {{volumes: ['data:/data'], {service}}}}}\nvolumes: {{data: {{}}}}"
    notes = project(text).notes
    assert any("a process has no mounts" in note for note in notes) == warns
