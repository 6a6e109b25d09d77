"""The secret files of containers."""

import os
import stat
from pathlib import Path

import pytest

from swarmtui.agent.task.secret_files import refill_files, set_aside_emptied
from swarmtui.platforms.selinux import LABEL_ATTRIBUTE, SHARED_LABEL, label_for_containers


def test_a_mounted_secret_is_emptied_and_refilled_for_the_next_task(tmp_path: Path) -> None:
    for task in ("earlier", "later"):
        path = tmp_path / task / "tls/key"
        path.parent.mkdir(parents=True)
        path.write_text(task)
        path.chmod(0o440)
    with (tmp_path / "earlier/tls/key").open() as mounted:
        set_aside_emptied(tmp_path / "earlier", tmp_path / "emptied")
        assert mounted.read() == ""
        assert not (tmp_path / "earlier").exists()
        refill_files(tmp_path / "emptied", tmp_path / "later")
        assert mounted.read() == "later"
    assert stat.S_IMODE(path.stat().st_mode) == 0o440
    assert list(tmp_path.rglob("key")) == [path]


def test_a_file_is_relabelled_but_not_the_target_of_a_link(tmp_path: Path) -> None:
    home_label = b"unconfined_u:object_r:user_home_t:s0"
    path = tmp_path / "token"
    path.touch()
    try:
        os.setxattr(path, LABEL_ATTRIBUTE, home_label)
    except OSError, AttributeError:
        pytest.skip("no SELinux label can be set here")
    (tmp_path / "link").symlink_to(path)
    label_for_containers(tmp_path / "link")
    assert os.getxattr(path, LABEL_ATTRIBUTE).startswith(home_label)
    label_for_containers(path)
    assert os.getxattr(path, LABEL_ATTRIBUTE).startswith(SHARED_LABEL)
