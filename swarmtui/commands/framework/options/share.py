"""The options for sharing the console with viewers in a browser."""

import re

import attrs

from swarmtui.commands.framework.command import Arguments, flag, option

PORT_MAX = 65535


@attrs.frozen
class ShareAddress:
    """Where to listen for viewers. Port 0 selects a free port."""

    host: str = "127.0.0.1"
    port: int = 0


def parse_share_address(text: str) -> ShareAddress:
    # The host is an IPv6 address in brackets, or a name or IPv4 address. A bare number, such as a port, is not a host.
    match = re.fullmatch(r"(\[[0-9a-f:.]+\]|(?![0-9]+(?::|$))[a-z0-9.-]+)(?::([0-9]{1,5}))?", text.lower())
    if match is None or int(match[2] or 0) > PORT_MAX:
        raise ValueError("expected HOST or HOST:PORT, such as 0.0.0.0, 192.168.1.5:8000 or [::1]:8000")
    return ShareAddress(match[1].strip("[]"), int(match[2] or 0))


SHARE_ADDRESS = option(
    "--share-address",
    "Share on this address instead of 127.0.0.1; implies --share",
    metavar="HOST[:PORT]",
    reader=parse_share_address,
)


def share_address(arguments: Arguments) -> ShareAddress | None:
    """Return the address to share the screen on, or None if it is not to be shared."""
    if address := arguments.if_declared(SHARE_ADDRESS):
        return address
    return ShareAddress() if arguments.if_declared("share") else None


SHARE_OPTIONS = (flag("--share", "Print a URL at which browsers can watch this screen, read-only"), SHARE_ADDRESS)
