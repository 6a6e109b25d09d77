"""Host, nodes and the launcher's program need no package on the disk."""

from __future__ import annotations

import os
import re
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from swarmtui.agent.launcher import bundle as launcher_program
from swarmtui.agent.launcher.bundle import launcher_program as program
from swarmtui.agent.launcher.frames import FrameReader, pack
from swarmtui.engine.leftovers import ENGINE_NAME, remove_all_containers
from swarmtui.host.forking.preload import SELDOM
from swarmtui.manager.orchestrator.timetable import planned
from swarmtui.objects.records import JobStatus
from swarmtui.objects.specs import ReplicatedJobMode
from tests.tiers import linux_only

SPAWN = {"n": 1, "do": "spawn", "task": "t", "argv": ["/bin/ls", "/proc/self/fd"], "env": {}, "cwd": "/"}


@pytest.mark.parametrize("has_memfd", [True, False])
@linux_only("/proc")
def test_a_launcher_starts_from_memory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, has_memfd: bool) -> None:
    if not has_memfd:
        monkeypatch.delattr(os, "memfd_create")
    launcher_program.compiled()
    monkeypatch.setattr(launcher_program, "PACKAGE_PARENT", tmp_path)
    ours, theirs = socket.socketpair()
    with ours, theirs, program() as (command, descriptors):
        # -S and -I: it finds nothing of what is installed.
        launcher = subprocess.Popen([*command, "n1"], stdin=theirs.fileno(), pass_fds=descriptors, cwd="/")
        theirs.close()
        ours.settimeout(20)
        ours.sendall(pack(SPAWN | {"output": str(tmp_path)}))
        reader, heard = FrameReader(), []
        while len(heard) < 2:
            heard += reader.feed(ours.recv(4096))
        ours.close()
        assert launcher.wait(20) == 0
    assert heard[0]["pid"] > 0
    assert heard[1]["status"] == 0
    written = "".join(path.read_text() for path in tmp_path.rglob("*") if path.is_file())
    listed = {word for word in written.replace('"', " ").split() if word.isdigit() and len(word) == 1}
    assert listed == {"0", "1", "2", "3"}, "a task inherits nothing of its launcher (3 is the listing's own)"


WITHOUT_PACKAGES = """
import importlib, sys, swarmtui.host.forking.fork_server as f
f.prepare(f.NODE_PROGRAM, f.WARM)
assert not {"cryptography", "httpcore", "cronsim"} & sys.modules.keys()
class Removed:
    def find_spec(name, path, target):
        if name.partition(".")[0] not in sys.stdlib_module_names and not name.startswith("_sysconfig"):
            raise ModuleNotFoundError(name, name=name)
sys.meta_path.insert(1, Removed)
for name in sys.argv[1:]:
    importlib.import_module(name)
from swarmtui.storage.secrets_key import SecretsKey
from swarmtui.wire.authority import create_authority
create_authority("c").issue("admin")
SecretsKey().encrypt("id", b"value")
"""


@linux_only("the fork server")
def test_what_a_node_imports_late_is_in_memory_before_it_serves() -> None:
    package = launcher_program.PACKAGE_PARENT / "swarmtui"
    parts = ("agent", "manager", "node", "storage", "wire")
    sources = [path.read_text() for part in parts for path in (package / part).glob("*.py")]
    late = set(re.findall(r"^ +from (\S+) import", "".join(sources), flags=re.MULTILINE))
    assert late
    subprocess.run([sys.executable, "-c", WITHOUT_PACKAGES, *late, *SELDOM], check=True, timeout=60)


@pytest.mark.parametrize("fate", ["left", "replaced", "removed"])
@linux_only("the fork server")
def test_a_deferred_module_is_imported_as_it_was(tmp_path: Path, fate: str) -> None:
    package = tmp_path / "kept"
    package.mkdir()
    (package / "__init__.py").write_text("from kept import inner, _psutil_linux")
    (package / "inner.py").write_text("AGE = 'old'")
    shutil.copy(psutil._psutil_linux.__file__, package)
    changes = {"left": "", "replaced": "rm kept/*.so; echo AGE = 0 > kept/inner.py", "removed": "rm -r kept"}
    program = (
        "import os, sys; from swarmtui.host.forking.deferred_imports import DeferredImports\n"
        f"sys.meta_path.insert(0, DeferredImports(['kept', 'absent'])); os.system({changes[fate]!r})\n"
        "import kept; assert kept.inner.AGE == 'old' and kept._psutil_linux.linux_sysinfo()"
    )
    subprocess.run([sys.executable, "-c", program], cwd=tmp_path, check=True, timeout=60)


@pytest.mark.parametrize(("module", "zone"), [("cronsim", "UTC"), ("zoneinfo", "UTC"), ("zoneinfo", "")])
def test_a_leader_that_cannot_load_a_module_plans_a_job_later(monkeypatch, module: str, zone: str) -> None:
    mode = ReplicatedJobMode(schedule="@daily", timezone=zone)
    with monkeypatch.context() as patch:
        patch.setitem(sys.modules, module, None)
        status = planned(JobStatus(), mode, 1.0)
    assert not status.next_at
    assert planned(status, mode, 1.0).next_at


async def test_containers_are_removed_later_if_a_module_cannot_be_loaded(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setitem(sys.modules, "swarmtui.engine.removal", None)
    (tmp_path / ENGINE_NAME).write_text(f"unix://{tmp_path}/engine.sock")
    told: list[str] = []
    await remove_all_containers([tmp_path], "cluster", told.append)
    assert "containers may be left" in told[0]
    assert (tmp_path / ENGINE_NAME).exists()
