"""Silent connections are closed and reopened after an outage. `tests.bench.bench_outage` measures how soon."""

import subprocess
from pathlib import Path

import pytest

from tests.support.dropped_packets import isolated_cluster, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import is_whole

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]


def open_at_both_ends() -> set[tuple[str, str]]:
    listed = subprocess.run(["ss", "-Htn", "state", "established"], capture_output=True, text=True, check=True)
    ends = {tuple(line.split()[2:4]) for line in listed.stdout.splitlines()}
    return {(local, peer) for local, peer in ends if (peer, local) in ends}


@pytest.mark.release
def test_no_connection_is_left_waiting_for_a_retransmission(tmp_path: Path) -> None:
    with isolated_cluster(tmp_path) as cluster:
        cluster.run("kv", "put", "color", "red")
        assert open_at_both_ends()
        with cluster.outage():
            wait_for(lambda: not open_at_both_ends(), "the end of every connection")
        wait_for(lambda: is_whole(cluster), "a whole cluster")
        assert cluster.run("kv", "get", "color").stdout.strip() == "red"
        cluster.run("kv", "put", "color", "blue")
