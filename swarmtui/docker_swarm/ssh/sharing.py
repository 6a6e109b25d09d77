"""Shares the logins of one ssh context among its sessions. A login is named by the path of its socket.

The user's own shared login comes first, and is never closed. If it goes silent, a private one takes its place. A
further login is made only if all others have refused a session, as sshd does beyond its `MaxSessions`. A session never
logs in by itself, so every attempt is paced here.
"""

import time
from collections.abc import Collection, Mapping

import httpcore
import trio

from swarmtui.docker_swarm.private_socket import can_connect
from swarmtui.docker_swarm.ssh.login import Login
from swarmtui.docker_swarm.ssh.target import SshSettings, SshTarget, ask_ssh
from swarmtui.docker_swarm.stdio_process import describe_errors, without_prompts

RETRY_S = 11.0  # from the start of a login that has failed or ended to the next, which makes at most three in 30 s
UNUSED_LOGINS_MAX = 3  # ends the attempts on a server that allows a login but no session
POLL_S = 0.01
CHECK_LIMIT_S = 5.0  # for the local process that holds the user's login

# If a login refuses a session or has ended, ssh connects to the server by itself. This ProxyCommand stops it there.
NO_SESSION = "swarmtui-got-no-session"
SESSION_OPTIONS = (
    f'-oProxyCommand=/bin/sh -c "echo {NO_SESSION} >&2"',
    "-oControlMaster=no",
    "-oControlPersist=no",
    "-oClearAllForwardings=yes",  # the login has set them up
    "-oLogLevel=QUIET",
)


async def can_share(target: SshTarget, environment: Mapping[str, str]) -> bool:
    """Whether ssh can use a login's socket. Windows' ssh.exe has the settings, but cannot. This contacts no server."""
    return await can_connect(lambda path: target.arguments("-S", path, "-O", "check", *SESSION_OPTIONS), environment)


class SharedLogins:
    """The logins of one context. Only the first may prompt, or each retry could open a password dialog."""

    def __init__(self, target: SshTarget, settings: SshSettings, environment: Mapping[str, str]) -> None:
        self.dropped_paths: set[str] = set()
        self._target = target
        self._settings = settings
        self._environment = environment
        self._logins: list[Login] = []
        self._used_paths: set[str] = set()
        self._last_ended: Login | None = None
        self._is_users_login_open = False  # at its last check
        self._lock = trio.Lock()

    @property
    def avoids_users_login(self) -> bool:
        return self._settings.control_path in self.dropped_paths

    @property
    def is_logged_in(self) -> bool:
        """Whether a further session should need no login."""
        has_users_login = self._is_users_login_open and not self.avoids_users_login
        return has_users_login or any(login.is_ready and not login.has_ended for login in self._logins)

    def session_arguments(self, control_path: str) -> list[str]:
        """Return the command for a session. If it gets none, it reads no input, and writes NO_SESSION as an error."""
        return self._target.arguments("-S", control_path, *SESSION_OPTIONS)

    def note_answer(self, control_path: str) -> None:
        self._used_paths.add(control_path)

    async def find_login(self, refusing_paths: Collection[str]) -> str:
        """Return the socket of a login other than these, and log in if there is none. Raises httpcore.ConnectError.

        A login goes on if its caller is cancelled, so that the next caller needs no new one.
        """
        awaited: Login | None = None
        while True:
            async with self._lock:
                self._close([login for login in self._logins if login.has_ended])
                if path := await self._find_ready(refusing_paths):
                    return path
                if awaited and awaited not in self._logins:
                    # With a second factor, only the user can log in, and their login may work again by now.
                    self.dropped_paths.discard(self._settings.control_path)
                    raise _login_error(awaited)
                untried = [login for login in self._logins if login.control_path not in refusing_paths]
                awaited = untried[0] if untried else self._log_in(refusing_paths)
            while not awaited.is_ready and not awaited.has_ended:  # noqa: ASYNC110  (ssh gives no signal)
                await trio.sleep(POLL_S)

    def drop(self) -> None:
        """End the private logins that are ready. Stop using the user's login, but leave it open."""
        ready = [login for login in self._logins if login.is_ready]
        self.dropped_paths.update(login.control_path for login in ready)
        if self._is_users_login_open:
            self.dropped_paths.add(self._settings.control_path)
        self._close(ready)

    def close(self) -> None:
        self._close(list(self._logins))

    async def _find_ready(self, refusing_paths: Collection[str]) -> str:
        users_path = self._settings.control_path
        if users_path and users_path not in refusing_paths and not self.avoids_users_login:
            check = self._target.arguments("-S", users_path, "-O", "check")
            with trio.move_on_after(CHECK_LIMIT_S) as limit:
                self._is_users_login_open = await ask_ssh(check, self._environment) is not None
            if limit.cancelled_caught:
                self.dropped_paths.add(users_path)
            elif self._is_users_login_open:
                return users_path
        paths = [login.control_path for login in self._logins if login.is_ready]
        return next((path for path in paths if path not in refusing_paths), "")

    def _log_in(self, refusing_paths: Collection[str]) -> Login:
        is_users_login_unusable = self._settings.control_path in refusing_paths or self.avoids_users_login
        last = self._last_ended
        if last and time.monotonic() < last.started_at + RETRY_S:
            has_succeeded = not last.is_private and is_users_login_unusable
            if not has_succeeded:
                raise _login_error(last)
        unused = [login for login in self._logins if login.control_path not in self._used_paths]
        if len(unused) >= UNUSED_LOGINS_MAX:
            raise httpcore.ConnectError("its ssh server allows no session")
        # Without ControlPersist, a login at the user's path would end with this command, and cut off their sessions.
        is_private = is_users_login_unusable or not self._settings.keeps_logins
        login = Login(self._target, self._settings, self._environment, is_private=is_private)
        self._environment = without_prompts(self._environment)
        self._logins.append(login)
        return login

    def _close(self, logins: list[Login]) -> None:
        for login in logins:
            login.close()
            self._logins.remove(login)
            self._used_paths.discard(login.control_path)
            if self._last_ended is None or login.started_at > self._last_ended.started_at:
                self._last_ended = login


def _login_error(login: Login) -> httpcore.ConnectError:
    return httpcore.ConnectError(describe_errors(login.errors) or "the ssh connection has failed")
