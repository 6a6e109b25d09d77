"""The record of what `up` was given takes over from the separate files of 0.20.0, and has no values."""

import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from swarmtui.datadir.markers.given.file import finish_upgrade, read_given, set_given
from swarmtui.datadir.markers.given.private import (
    PipedEnv,
    forget_values,
    read_piped_env,
    read_saved_shell,
    save_piped_env,
    save_shell,
)
from swarmtui.datadir.markers.given.record import AppliedService, KeptFiles, LatestUp
from swarmtui.datadir.markers.given.withheld import record_withheld_names, withheld_names

READING = {
    "files": ["compose.yaml"],
    "env_files": [],
    "outer_directories": [],
    "entered": "/shop",
    "profiles": ["tools"],
    "project_name": "",
    "named_services": [],
    "no_deps": False,
    "services": {"web": {"read_digest": "a", "stored_digest": "b"}},
}
OLD_FILES = {
    "project-files.json": json.dumps({"names": ["compose.yaml"], "piped_text": "services: {}"}),
    "last-files.json": json.dumps({"names": ["dev.yaml"], "env_files": ["test.env"]}),
    "applied-files.json": json.dumps({"readings": [READING]}),
    "no-deps": "web\nworker",
    "shell-directory.json": '"/run/user/1000/swarmtui"',
    "withheld/TOKEN": ' "compose.yaml"',
}


def test_the_old_files_count_until_the_record_is_written_and_are_removed_only_by_a_new_host(tmp_path):
    (tmp_path / "withheld").mkdir()
    for name, text in OLD_FILES.items():
        (tmp_path / name).write_text(text)
    finish_upgrade(tmp_path)
    old = read_given(tmp_path)
    assert old.kept_files == KeptFiles(("compose.yaml",), "services: {}")
    assert old.latest_up == LatestUp(("dev.yaml",), ("test.env",))
    assert [reading.services for reading in old.readings] == [{"web": AppliedService("a", "b")}]
    assert old.without_dependencies == ("web", "worker")

    set_given(tmp_path, without_dependencies=())
    assert (tmp_path / "withheld/TOKEN").exists()  # the nodes of the older release may still be running
    finish_upgrade(tmp_path)
    assert sorted(path.name for path in tmp_path.iterdir()) == ["given.json", "given.lock"]
    new = read_given(tmp_path)
    assert (new.kept_files, new.latest_up, new.readings) == (old.kept_files, old.latest_up, old.readings)
    assert (new.without_dependencies, withheld_names(tmp_path)) == ((), {"TOKEN"})


def test_commands_that_write_at_once_lose_nothing(tmp_path):
    names = {f"TOKEN_{number}" for number in range(8)}
    with ThreadPoolExecutor(len(names)) as pool:
        list(pool.map(lambda name: record_withheld_names(tmp_path, [name], tmp_path / "stack.yaml", name), names))
    assert withheld_names(tmp_path) == names


def test_the_shell_and_a_piped_env_stay_out_of_the_project_and_go_together(tmp_path):
    copy = PipedEnv(Path("/shop/.env"), "PASSWORD=swordfish")
    save_piped_env(tmp_path, "cluster", copy)
    save_shell(tmp_path, "cluster", {"TOKEN": "swordfish"})
    assert read_piped_env(tmp_path, "cluster") == copy
    assert read_saved_shell(tmp_path, "cluster") == {"TOKEN": "swordfish"}
    assert not any("swordfish" in path.read_text() for path in tmp_path.iterdir())
    forget_values(tmp_path, "cluster")
    assert (read_piped_env(tmp_path, "cluster"), read_saved_shell(tmp_path, "cluster")) == (None, None)
