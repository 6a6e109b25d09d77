"""The messages between `start` and the process that owns its temporary cluster, `swarmtui.commands.local.temporary`.

The owner gets a `StartRequest` as its argument, and prints each reply as one line of JSON: any number of
`StartWarning`s, and then `Started` or `OwnerFailed`. When its standard input has a byte or is closed, or the caller
exits, it removes the cluster and exits. If the removal fails, it prints `OwnerFailed`.
"""

import json
from typing import get_args

import attrs

from swarmtui.client.errors import OldPortWarning
from swarmtui.objects.encoding.codec import decode_json


@attrs.frozen(kw_only=True)
class StartRequest:
    """The arguments of `start`, as the owner process receives them."""

    files: tuple[str, ...] = ()
    services: tuple[str, ...] = ()
    profiles: tuple[str, ...] = ()
    managers: int | None = None
    workers: int | None = None
    free_ports: bool = True  # whether to replace the published ports with ones that are free
    allow_volumes: tuple[str, ...] = ()
    accept_ports: tuple[int, ...] = ()
    strict: bool = False
    timeout_s: float | None = None
    build: bool = False
    is_for_fixture: bool = False  # whether advice should name pytest's settings instead of the arguments of `start`
    settings_file: str = ""  # the name of the file with pytest's settings, if there is one
    # The fixed ports of the caller's other temporary clusters, as in nested `with` blocks. Those clusters cannot end
    # while the caller waits for this one, so it is useless to wait for their ports.
    held_ports: tuple[int, ...] = ()


@attrs.frozen
class StartWarning:
    """A warning from the owner process, which the caller issues as a Python warning."""

    text: str
    port: int = 0  # the first port that it is about, if any
    served_ports: tuple[int, ...] = ()  # the replaced ports at which another program serves the tasks
    is_allowed_use: bool = False  # it is about data that the user has allowed, and is issued only at the end

    def as_warning(self) -> Warning:
        return OldPortWarning(self.text, self.port) if self.port else UserWarning(self.text)


@attrs.frozen(kw_only=True)
class Started:
    """The cluster is healthy."""

    directory: str  # its `.swarmtui/`
    fixed_ports: tuple[int, ...] = ()  # the ports that the cluster holds because they cannot be replaced
    replaced_ports: tuple[int, ...] = ()  # the project's ports, in place of which the cluster has others
    notes: tuple[str, ...] = ()  # what `up` would have printed to standard error
    cautions: tuple[str, ...] = ()  # shown even if the test passes


@attrs.frozen
class OwnerFailed:
    """The owner could not start the cluster, or could not remove it."""

    error: str


StartReply = StartWarning | Started | OwnerFailed


_REPLIES: dict[str, type[StartReply]] = {cls.__name__: cls for cls in get_args(StartReply)}


@attrs.frozen
class _Tag:
    """The key of a line that names the reply's class. The other keys are its fields."""

    kind: str


def encode_reply(reply: StartReply) -> bytes:
    fields = {"kind": type(reply).__name__, **attrs.asdict(reply)}
    return json.dumps(fields).encode() + b"\n"


def decode_reply(line: bytes) -> StartReply:
    """Decode the result of `encode_reply`. Raises MalformedObject."""
    kind = decode_json(line, _Tag).kind
    return decode_json(line, _REPLIES[kind])
