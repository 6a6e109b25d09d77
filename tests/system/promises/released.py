"""Archived clusters from released versions, each created only with that version's commands.

Every archive holds a project with its `.swarmtui/`, a `backup.swarm`, and that version's last output in `expected/`.
Delete a project once you have archived it. While it exists, the unpacked one is a copy, which gets no earlier output.

FORMAT_1 (commit c1c5c96): three managers and a promoted worker, a node that joined and is drained, and one that left;
two services, one with every kind of setting; keys that were written, overwritten and deleted; on each manager a
snapshot at a different index, and a log after it.

FORMAT_2 (commit 8717235): three managers; secrets and configs from the file and from commands, one secret updated; a
finished job, a job at 2 of 3 slots and a schedule; a stack from a subdirectory; keys. Its backup has the secrets' key.

VERSION_0_6 (commit 36d8ad85, still format 2): a Compose file of processes on three managers; one service rolled back,
one with a paused update, one updated and then restarted; a volume; a finished job with a secret; task output; keys. Its
backup lacks the secrets' key, and `recording.rec` has a failover and a rollback.

VERSION_0_7 (commit e695105d, still format 2): like VERSION_0_6, but with a dependency, and with a service and volume of
a profile that the last `up` left out. Task output and journals are in the state directory, `state/`.

VERSION_0_8 (commit 93f2099e, still format 2): like VERSION_0_7, with a service that waits for another to complete and
has an optional dependency.

VERSION_0_9 (commit f66ed0b8, still format 2): like VERSION_0_8, with a service that is in a crash loop for as long as
the file `broken` exists.

VERSION_0_10 (commit 7274f3d9, still format 2): the same project and history as VERSION_0_9.

VERSION_0_11 (commit d72eef31), VERSION_0_12 (9ba4e1a6), VERSION_0_13 (d7df2a96), VERSION_0_14 (6a04a133),
VERSION_0_15 (a408788f), VERSION_0_16 (5e2995f4), VERSION_0_17 (87d35125), VERSION_0_18 (b337cb310) and VERSION_0_19
(4d430dcc6), still format 2: the same again.

VERSION_0_20 (commit ffb25c65e, on Python 3.11, still format 2): the same again, with its certificates and keys in the
state directory.

VERSION_0_21 (commit edc38b439, still format 2): the same again, with the values of variables encrypted in the log.
"""

import json
import re
import shutil
import tarfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import attrs

from tests.support.ports import LAST_PORT, is_free, try_lock
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended

DATA = Path(__file__).parents[2] / "data"
LOCK_WAIT_S = 120.0


@attrs.frozen
class StoredCluster:
    archive: str
    name: str
    lock_port: int

    def unpack(self, into: Path, *only: str) -> Path:
        """Unpack the project, or `only` these prefixes of its `.swarmtui/`, and return the path of `.swarmtui/`."""
        prefixes = tuple(f"{self.name}/.swarmtui/{name}" for name in only) or ""
        with tarfile.open(DATA / f"{self.archive}.tar.xz") as archive:
            members = [member for member in archive.getmembers() if member.name.startswith(prefixes)]
            # The links of ended tasks lead to where the cluster was made.
            archive.extractall(into, [member for member in members if not member.issym()])
        data = into / self.name / ".swarmtui"
        for output in data.parent.glob("state/swarmtui/output/*"):
            (data / "output-path").write_text(str(output))  # a real move leaves the state directory in its place
        return data

    @contextmanager
    def running(self, directory: Path) -> Iterator[RealCluster]:
        """Start the cluster with the current version. A lock allows one per machine, because its ports are fixed."""
        with wait_for(lambda: try_lock(self.lock_port), f"the end of other tests of {self.archive}", LOCK_WAIT_S):
            real = RealCluster(self.unpack(directory).parent)
            # The cluster of another test may have drawn one of these numbers at random.
            ports = [int(port) for port in re.findall(r"127\.0\.0\.1:(\d+)", (real.data / "cluster.json").read_text())]
            wait_for(lambda: all(map(is_free, ports)), f"the ports {ports}", LOCK_WAIT_S)
            try:
                real.run("up", "-d", expect=None)  # it may report members that changed since the file was written
                yield real
            finally:
                ended(real)

    @contextmanager
    def restored(self, directory: Path) -> Iterator[RealCluster]:
        """Start a new cluster from the backup of a Compose project, on free ports."""
        real = RealCluster(self.unpack(directory).parent)
        shutil.rmtree(real.data)
        file = real.directory / "compose.yaml"
        lines = file.read_text().splitlines(keepends=True)
        file.write_text("".join(line for line in lines if not ("address" in line or "nodes:" in line)))
        try:
            real.run("up", "-d", "--restore", "backup.swarm", expect=None)  # a paused update is still paused
            yield real
        finally:
            ended(real)


FORMAT_1 = StoredCluster("format-1", "shop", LAST_PORT + 1)
FORMAT_2 = StoredCluster("format-2", "store", LAST_PORT + 2)
VERSION_0_6 = StoredCluster("version-0.6.0", "depot", LAST_PORT + 3)
VERSION_0_7 = StoredCluster("version-0.7.0", "harbor", LAST_PORT + 4)
VERSION_0_8 = StoredCluster("version-0.8.0", "wharf", LAST_PORT + 5)
VERSION_0_9 = StoredCluster("version-0.9.0", "quay", LAST_PORT + 6)
VERSION_0_10 = StoredCluster("version-0.10.0", "pier", LAST_PORT + 7)
VERSION_0_11 = StoredCluster("version-0.11.0", "jetty", LAST_PORT + 8)
VERSION_0_12 = StoredCluster("version-0.12.0", "berth", LAST_PORT + 9)
VERSION_0_13 = StoredCluster("version-0.13.0", "marina", LAST_PORT + 10)
VERSION_0_14 = StoredCluster("version-0.14.0", "lagoon", LAST_PORT + 11)
VERSION_0_15 = StoredCluster("version-0.15.0", "estuary", LAST_PORT + 12)
VERSION_0_16 = StoredCluster("version-0.16.0", "inlet", LAST_PORT + 13)
VERSION_0_17 = StoredCluster("version-0.17.0", "sound", LAST_PORT + 14)
VERSION_0_18 = StoredCluster("version-0.18.0", "strait", LAST_PORT + 15)
VERSION_0_19 = StoredCluster("version-0.19.0", "channel", LAST_PORT + 16)
VERSION_0_20 = StoredCluster("version-0.20.0", "cove", LAST_PORT + 17)
VERSION_0_21 = StoredCluster("version-0.21.0", "fjord", LAST_PORT + 18)


def expected(real: RealCluster, name: str) -> Any:
    """Return the parsed output that the released version printed."""
    text = (real.directory / "expected" / name).read_text()
    return [json.loads(line) for line in text.splitlines()] if name.endswith("l") else json.loads(text)


def assert_has_the_stored_state(real: RealCluster) -> None:
    """Compare the keys and services of VERSION_0_6 or a later one with what that version printed."""
    assert real.run("kv", "ls", "--format", "json").json == expected(real, "keys.jsonl")
    for before in expected(real, "services.json"):
        (now,) = json.loads(real.run("service", "inspect", before["Spec"]["Name"]).stdout)
        if before["Spec"]["Name"] in ("paused", "mail", "seed", "report"):  # `up` restarts these
            now["Spec"]["TaskTemplate"]["ForceUpdate"] = before["Spec"]["TaskTemplate"]["ForceUpdate"]
        assert (now["ID"], now["Spec"]) == (before["ID"], before["Spec"])
