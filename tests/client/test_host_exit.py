"""A client waits for a stopping host as long as the host says that its tasks need, and reports a timeout."""

import math
from pathlib import Path

import pytest
import trio

from swarmtui.client import host_exit
from swarmtui.client.errors import Unknown
from swarmtui.client.host_exit import EXIT_MARGIN_S, wait_for_host_exit
from swarmtui.datadir.host_info import HostInfo


def run_host_until(monkeypatch: pytest.MonkeyPatch, exits_at: float, limit_s: float) -> None:
    host = HostInfo(1, 0.0, "", "", shutdown_limit_s=limit_s)
    monkeypatch.setattr(host_exit, "running_host", lambda directory: host if trio.current_time() < exits_at else None)
    monkeypatch.setattr(host_exit, "is_locked", lambda directory: False)
    monkeypatch.setattr(host_exit, "POLL_INTERVAL_S", 10.0)


@pytest.mark.parametrize(
    ("exits_at", "limit_s", "outcome"),
    [
        (0, 0, (True, 0)),
        (2000, 2010, (True, 2000)),
        (math.inf, 2010, (False, 2010 + EXIT_MARGIN_S)),
        (math.inf, 0, (False, EXIT_MARGIN_S)),
    ],
)
async def test_waiting_for_the_host_to_exit_lasts_as_long_as_its_announced_limit(
    autojump_clock, monkeypatch, exits_at, limit_s, outcome
) -> None:
    run_host_until(monkeypatch, exits_at, limit_s)
    assert (await wait_for_host_exit(Path()), trio.current_time()) == outcome


@pytest.mark.parametrize("exits", [True, False])
async def test_an_unanswered_shutdown_succeeds_only_if_the_host_exits(cluster, monkeypatch, exits: bool) -> None:
    async def ask(call, timeout_s):
        raise Unknown("the request timed out")

    async def wait(directory):
        return exits

    monkeypatch.setattr(cluster.host, "ask", ask)
    monkeypatch.setattr("swarmtui.client.routing.host.wait_for_host_exit", wait)
    if exits:
        assert await cluster.host.shut_down() == "the cluster is down"
    else:
        with pytest.raises(Unknown, match="has not stopped in time"):
            await cluster.host.shut_down()
