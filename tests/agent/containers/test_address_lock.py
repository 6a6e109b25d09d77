"""No container starts while another is being reconnected. Virtual time."""

from pathlib import Path
from unittest.mock import Mock

import pytest
import trio

from swarmtui.agent.containers.cluster_lock import ADDRESS_WAIT_S, AddressUse, address_lock

TAKE, KEEP = AddressUse.TAKE, AddressUse.KEEP


@pytest.mark.parametrize(
    ("uses", "hold_s", "began"),
    [
        ((TAKE, TAKE), 3, [0, 1]),
        ((KEEP, KEEP), 3, [0, 1]),
        ((TAKE, KEEP), 3, [0, 3]),
        ((KEEP, TAKE, KEEP), 3, [0, 3, 6]),
        ((KEEP, TAKE), 100, [0, 1 + ADDRESS_WAIT_S]),
    ],
)
async def test_the_address_lock_is_shared_within_one_use_and_excludes_the_other(
    autojump_clock, tmp_path: Path, uses, hold_s, began
):
    times = []

    async def hold(use: AddressUse) -> None:
        async with address_lock(Mock(state_directory=tmp_path), use):
            times.append(round(trio.current_time()))
            await trio.sleep(hold_s)

    async with trio.open_nursery() as nursery:
        for use in uses:
            nursery.start_soon(hold, use)
            await trio.sleep(1)
    assert times == began
