"""Measures how age slows a start: `python -m tests.bench.bench_age [--entries 172800] [--beside CHECKOUT]`.

The demo is timed when it is new, and again after one key was written `--entries` times, one write at a time, as its
ticker does in a day. To save that day, all but the last writes are appended to the stopped cluster's logs, which are
then replayed once. The last ones bring the log to just below the size at which a snapshot is due by default.
Results are medians of three rounds, alternating with the baseline.
"""

import argparse
import json
import tempfile
import time
from contextlib import ExitStack, closing
from pathlib import Path
from unittest import mock

import trio

import swarmtui
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.operations import Put, Transaction
from swarmtui.raft.effects import HardState, Write
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.storage.files import RealFile
from swarmtui.storage.log import RaftStorage
from tests.bench.comparison import Project, add_beside_option, checkouts, print_medians

ROUNDS = 3
LAST_WRITES = 1_700


def append_writes(directory: Path, count: int) -> None:
    """Append committed entries to each manager's log, with a frame for each, as a running manager does."""
    with ExitStack() as stack:
        stack.enter_context(mock.patch.object(RealFile, "write_durably_at", RealFile.write_at))  # syncs would take long
        logs = []
        for path in directory.glob("nodes/*/raft"):
            node_id = json.loads((path.parent / "node.json").read_text())["node_id"]
            logs.append(stack.enter_context(closing(RaftStorage.open(path, node_id))))
        entries = list(max((log.restored.entries for log in logs), key=lambda entries: entries[-1].index))
        last = entries[-1]
        for index in range(last.index + 1, last.index + 1 + count):
            data = encode_transactions([encode(Transaction((Put("age", b"%d" % index),)))], time.time())
            entries.append(Entry(index, last.term, EntryKind.TRANSACTIONS, data))
        for log in logs:
            state = log.restored.hard_state
            for entry in entries:
                if entry.index > log.restored.entries[-1].index:
                    log.write(Write(0, HardState(state.term, state.vote, entry.index - 1), None, (entry,)))


async def time_restart(directory: Path) -> float:
    """Return the seconds from starting a killed follower until it has applied all that was committed."""
    async with swarmtui.connect(directory) as cluster:
        follower = next(node for node in (await cluster.status()).nodes if node.state == "follower")
        await cluster.host.power(follower.name, "kill")
        began = time.perf_counter()
        await cluster.host.power(follower.name, "start")
        while (report := await cluster.report(follower.name)) is None or report.applied < follower.commit:
            await trio.sleep(0.005)
        return time.perf_counter() - began


def time_up(project: Project) -> float:
    began = time.perf_counter()
    project.run("up", "-d", "--wait-timeout", "10m")
    return time.perf_counter() - began


def measure(project: Project, age: str) -> dict[str, float]:
    up_s = time_up(project)
    restart_s = trio.run(time_restart, project.cluster_directory)
    project.run("down")
    return {f"{age}: up -d (s)": up_s, f"{age}: restart of a follower (s)": restart_s}


def make_old(project: Project, entries: int) -> dict[str, float]:
    append_writes(project.cluster_directory, entries - LAST_WRITES)
    up_s = time_up(project)
    project.run("down")
    append_writes(project.cluster_directory, LAST_WRITES)
    return {"the first up -d with a long log (s)": up_s}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--entries", type=int, default=172_800, help="the demo writes this many in a day (172800)")
    add_beside_option(parser)
    arguments = parser.parse_args()
    with ExitStack() as stack:
        new = []
        old = []
        for checkout in checkouts(arguments):
            for projects in (new, old):
                project = Project(checkout, Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="age-"))))
                stack.callback(project.run, "down")
                project.run("up", "-d")
                project.run("down")
                projects.append(project)
        print_medians([[make_old(project, arguments.entries) for project in old]])
        pairs = list(zip(new, old, strict=True))
        print_medians([[measure(young, "new") | measure(aged, "old") for young, aged in pairs] for _ in range(ROUNDS)])


if __name__ == "__main__":
    main()
