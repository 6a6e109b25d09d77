"""What `up` says when the host cannot start."""

import errno
import os

import pytest

from swarmtui.commands.machine.start_host import HostFailed, ensure_host


@pytest.mark.parametrize("code", [errno.ENOSPC, errno.EDQUOT])
async def test_a_full_disk_is_named_before_a_host_is_started(tmp_path, monkeypatch, code):
    def full(*_):
        raise OSError(code, os.strerror(code))

    monkeypatch.setattr(os, "pwrite", full)
    with pytest.raises(HostFailed) as failed:
        await ensure_host(tmp_path, command=lambda _: pytest.fail("a host was started"))
    assert str(failed.value) == f"cannot write to {tmp_path}: {os.strerror(code)}; free some space on its disk"


async def test_a_disk_that_fills_up_while_the_host_starts_is_named(tmp_path, monkeypatch):
    def full(*_):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    def fill_disk(_):
        monkeypatch.setattr(os, "pwrite", full)
        return ["false"]  # It fails, and its log has no room for the reason.

    with pytest.raises(HostFailed, match="No space left on device"):
        await ensure_host(tmp_path, command=fill_disk)
