"""A node directory's identity and lock, and the atomic replacement of small files."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from swarmtui.objects.encoding.codec import encode_json
from swarmtui.storage.directory import BIRTH_FILE, open_node_directory
from swarmtui.storage.errors import DirectoryInUse, DirectoryMissing, ForeignDirectory, NewerFormat
from swarmtui.storage.files import replace_file
from tests.storage.samples import BIRTH, N1


@pytest.fixture
def path(tmp_path: Path) -> Path:
    made = tmp_path / "n1"
    made.mkdir()
    (made / BIRTH_FILE).write_text(encode_json(BIRTH))
    return made


def test_opening_a_directory_reads_the_nodes_identity(path: Path) -> None:
    with open_node_directory(path) as directory:
        assert directory.birth == BIRTH
        assert directory.node == N1
        assert directory.raft == path / "raft"


def test_a_directory_cannot_be_opened_twice(path: Path) -> None:
    with open_node_directory(path), pytest.raises(DirectoryInUse, match="this node is already running"):
        open_node_directory(path)
    open_node_directory(path).close()


@pytest.mark.slow
def test_the_lock_ends_with_its_process(path: Path) -> None:
    program = (
        "import sys, pathlib; from swarmtui.storage.directory import BIRTH_FILE, open_node_directory;"
        "held = open_node_directory(pathlib.Path(sys.argv[1])); print('held', flush=True); sys.stdin.read()"
    )
    command = [sys.executable, "-c", program, str(path)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == b"held\n"
        with pytest.raises(DirectoryInUse):
            open_node_directory(path)
        process.kill()
        process.wait()
    open_node_directory(path).close()


def test_a_missing_directory_says_what_to_do(tmp_path: Path) -> None:
    with pytest.raises(DirectoryMissing, match="node rm --force n1 && swarmtui swarm join"):
        open_node_directory(tmp_path / "n1")


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({"node_id": "xyz"}, "does not list node xyz"),
        ({"node_id": 5}, r"str expected, not int \(at \$.node_id\)"),
        ({"manifest": {}}, "is missing"),
    ],
)
def test_an_invalid_identity_is_refused(path: Path, change: dict[str, object], reason: str) -> None:
    birth = json.loads((path / "node.json").read_text())
    (path / "node.json").write_text(json.dumps({**birth, **change}))
    for _ in range(2):  # a refusal releases the lock
        with pytest.raises(ForeignDirectory, match=reason):
            open_node_directory(path)


def test_an_unparsable_identity_is_refused_with_advice(path: Path) -> None:
    (path / "node.json").write_bytes(b"\xff{")
    with pytest.raises(ForeignDirectory, match=f"or replace the node: swarmtui node rm --force {path.name} && "):
        open_node_directory(path)


def test_a_newer_manifest_is_refused_with_both_numbers(path: Path) -> None:
    (path / "node.json").write_text('{"format": 9, "of": "a shape nobody knows"}')
    with pytest.raises(NewerFormat, match="has manifest format 9, this version reads 2"):
        open_node_directory(path)


def test_a_small_file_is_replaced_whole(tmp_path: Path) -> None:
    path = tmp_path / "agent.json"
    replace_file(path, b"one")
    replace_file(path, b"two")
    assert path.read_bytes() == b"two"
    replace_file(path, b"three", durable=False)
    assert path.read_bytes() == b"three"
    assert path.stat().st_mode & 0o777 == 0o600
    assert [entry.name for entry in tmp_path.iterdir()] == ["agent.json"]
