"""Runs a process as its service's `user` when swarmtui runs as root. PostgreSQL, for one, refuses to run as root.

util-linux's `setpriv` switches the user and then execs the program, so the program remains the task's main process.
"""

import grp
import os
import pwd
import shutil
import stat
from collections.abc import Iterable, Mapping
from pathlib import Path

import attrs

from swarmtui.agent.task.executor import TaskRejected


@attrs.frozen
class Account:
    """A user to run as. `name` and `home` are "" for a UID without a passwd entry."""

    uid: int
    gid: int
    name: str = ""
    home: str = ""


def find_account(text: str) -> Account:
    """Look up a user such as `postgres`, `1000`, `postgres:www-data` or `1000:1000`. Raises TaskRejected."""
    user, _, group = text.partition(":")
    try:
        passwd_entry = pwd.getpwuid(int(user)) if user.isdecimal() else pwd.getpwnam(user)
        account = Account(passwd_entry.pw_uid, passwd_entry.pw_gid, passwd_entry.pw_name, passwd_entry.pw_dir)
    except KeyError:
        if not user.isdecimal():
            raise TaskRejected(f"user {user!r} does not exist on this machine") from None
        account = Account(int(user), int(user))
    if not group:
        return account
    try:
        return attrs.evolve(account, gid=int(group) if group.isdecimal() else grp.getgrnam(group).gr_gid)
    except KeyError:
        raise TaskRejected(f"group {group!r} does not exist on this machine") from None


def can_switch_user() -> bool:
    """Whether tasks can run as another user, which requires root."""
    return os.geteuid() == 0


def task_account(user: str) -> Account | None:
    """Return the account of a service's `user`, or None if it has none or that is ignored. Raises TaskRejected."""
    return find_account(user) if user and can_switch_user() else None


def run_as(account: Account, argv: Iterable[str]) -> tuple[str, ...]:
    """Wrap `argv` in a command that runs it as `account`, unless that is the current user. Raises TaskRejected."""
    if account.uid == os.geteuid():
        return tuple(argv)
    program = shutil.which("setpriv", path="/usr/bin:/bin:/usr/sbin:/sbin")
    if program is None:
        raise TaskRejected("running a task as another user requires setpriv from util-linux")
    groups = "--init-groups" if account.name else "--clear-groups"
    return (program, f"--reuid={account.uid}", f"--regid={account.gid}", groups, "--", *argv)


def account_variables(account: Account) -> Mapping[str, str]:
    return {"HOME": account.home, "USER": account.name, "LOGNAME": account.name} if account.name else {}


def chown_volumes(volumes: Iterable[Path], account: Account) -> None:
    """Make `account` the owner of each empty volume, and let it traverse the parent directories. Raises OSError."""
    for volume in volumes:
        allow_traversal((volume.parent, volume.parent.parent))
        if volume.stat().st_uid != account.uid and not any(volume.iterdir()):
            os.chown(volume, account.uid, account.gid)


def hand_over(account: Account, directory: Path, *ancestors: Path) -> None:
    """Make `account` the owner of `directory`, and let it traverse the path from `ancestors` down. Raises OSError."""
    if account.uid != os.geteuid() and directory.is_dir():
        for path in (*directory.rglob("*"), directory):
            os.chown(path, account.uid, account.gid, follow_symlinks=False)
        parents = [parent for parent in directory.parents if any(map(parent.is_relative_to, ancestors))]
        allow_traversal({directory.parent, *parents})


def can_reach(account: Account, directory: Path, ancestor: Path) -> bool:
    """Whether `account` can traverse the path to `directory`, once `hand_over` has opened it from `ancestor` down."""
    parents = directory.resolve().parents
    others = [parent.stat() for parent in parents if not parent.is_relative_to(ancestor.resolve())]
    is_open = all(status.st_mode & stat.S_IXOTH or status.st_uid == account.uid for status in others)
    return is_open or account.uid == os.geteuid()


def allow_traversal(directories: Iterable[Path]) -> None:
    """Let other users traverse the directories, but not list them. Raises OSError."""
    for directory in directories:
        mode = directory.stat().st_mode & 0o777
        if not mode & 0o001:
            directory.chmod(mode | 0o011)
