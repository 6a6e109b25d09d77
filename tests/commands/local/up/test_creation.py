"""What `up` reports when it creates or restores a cluster, or finds that another `up` has just created it."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmtui.commands.framework.errors import TryLater
from swarmtui.commands.framework.output import Line
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.project.cluster_file import nodes_only_file
from tests.commands.fake_machine import FakeMachine

FILE = '[cluster]\nname = "dev"\nmanagers = 3\nworkers = 1\n'


@pytest.fixture
def empty(machine: FakeMachine, tmp_path: Path) -> FakeMachine:
    """A machine with a project file but no cluster."""
    machine.cluster = None
    (tmp_path / "cluster.toml").write_text(FILE)
    return machine


def lines(out) -> list[str]:
    """Return the output lines, without the first, which names the file."""
    first, *others = [item.text for item in out.items if isinstance(item, Line)]
    assert first == "using cluster.toml"
    return others


@pytest.mark.parametrize(("stale", "doubt"), [(False, ""), (True, " (not confirmed by a quorum)")])
async def test_a_restored_cluster_names_its_backup(run_command, empty, autojump_clock, monkeypatch, stale, doubt):
    head = SimpleNamespace(manifest=SimpleNamespace(name="old"), index=412, stale=stale, locked_keys={})
    nothing_lost = {"lost_secrets": (), "lost_configs": (), "lost_services": ()}
    backup = SimpleNamespace(head=head, with_held_services=lambda names: backup, is_copy=False, **nothing_lost)
    monkeypatch.setattr(empty, "read_backup", lambda path: backup, raising=False)
    out = await run_command("up -d --restore b.swarm")
    assert lines(out)[0] == f"created cluster dev: 3 managers, 1 worker, from the state of old at index 412{doubt}"


async def test_only_one_of_two_concurrent_ups_reports_creating_the_cluster(
    run_command, empty, autojump_clock, monkeypatch
):
    create = empty.create

    def create_too_late(*words):
        create(*words)  # the other `up` wins the race

    monkeypatch.setattr(empty, "create", create_too_late)
    out = await run_command("up -d")
    assert lines(out)[0] == "found cluster dev: 3 managers, 1 worker; another swarmtui up has just created it"
    assert not any(line.startswith("created cluster") for line in lines(out))


def test_creating_a_cluster_twice_keeps_the_first(tmp_path):
    file = nodes_only_file("dev", 1, 0)
    made = ThisMachine().create(file, tmp_path, ())
    assert made is not None
    assert ThisMachine().create(file, tmp_path, ()) is None
    assert ThisMachine().manifest(tmp_path / ".swarmtui") == made


def test_connect_fails_if_the_directory_has_no_host(tmp_path):
    """A copy in a container that shares the network has the same addresses and certificates as the original."""
    machine = ThisMachine()
    machine.create(nodes_only_file("dev", 1, 0), tmp_path, ())
    with pytest.raises(TryLater, match="the cluster dev is not running; start it with: swarmtui up"):
        machine.connect(tmp_path / ".swarmtui")
    way = tmp_path / "task" / "cluster"  # a task's view of the directory has no host
    way.mkdir(parents=True)
    (way / "cluster.json").symlink_to(tmp_path / ".swarmtui" / "cluster.json")
    assert machine.connect(way) is not None
