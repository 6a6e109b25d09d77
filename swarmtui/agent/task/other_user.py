"""Runs a process as its service's `user` when swarmtui runs as root. Some servers, such as PostgreSQL, refuse to run as
root.

`setpriv` of util-linux changes the user and then becomes the program, so that the task's first process is the program itself.
"""

from __future__ import annotations

import grp
import os
import pwd
import shutil
from collections.abc import Iterable, Mapping
from pathlib import Path

import attrs

from swarmtui.agent.task.executor import TaskRejected


@attrs.frozen
class Account:
    """`name` and `home` are "" for a number that nobody has."""

    uid: int
    gid: int
    name: str = ""
    home: str = ""


def account_of(text: str) -> Account:
    """`postgres`, `1000`, `postgres:www-data` or `1000:1000`, as Docker writes it. Raises TaskRejected."""
    user, _, group = text.partition(":")
    try:
        found = pwd.getpwuid(int(user)) if user.isdecimal() else pwd.getpwnam(user)
        account = Account(found.pw_uid, found.pw_gid, found.pw_name, found.pw_dir)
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


def may_be_others() -> bool:
    """Only root can run a task as somebody else."""
    return os.geteuid() == 0


def run_as(account: Account, argv: Iterable[str]) -> tuple[str, ...]:
    """The command that runs `argv` as this user, for root; itself where that is root. Raises TaskRejected."""
    if account.uid == os.geteuid():
        return tuple(argv)
    program = shutil.which("setpriv", path="/usr/bin:/bin:/usr/sbin:/sbin")
    if program is None:
        raise TaskRejected("running a task as another user requires setpriv from util-linux")
    groups = "--init-groups" if account.name else "--clear-groups"
    return (program, f"--reuid={account.uid}", f"--regid={account.gid}", groups, "--", *argv)


def variables_of(account: Account) -> Mapping[str, str]:
    """What programs ask of their environment about who runs them."""
    return {"HOME": account.home, "USER": account.name, "LOGNAME": account.name} if account.name else {}


def give(volumes: Iterable[Path], account: Account) -> None:
    """Lets this user have these volumes of a cluster: they become the user's while they are empty, and the way to them may be passed,
    though nothing on it be read. Raises OSError."""
    for volume in volumes:
        let_pass((volume.parent, volume.parent.parent))
        if volume.stat().st_uid != account.uid and not any(volume.iterdir()):
            os.chown(volume, account.uid, account.gid)


def let_pass(directories: Iterable[Path]) -> None:
    """Other users may go through them, and not list them. Raises OSError."""
    for directory in directories:
        mode = directory.stat().st_mode & 0o777
        if not mode & 0o001:
            directory.chmod(mode | 0o011)
