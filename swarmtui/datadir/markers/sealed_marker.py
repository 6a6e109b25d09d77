"""Encrypts a marker file that may quote a spec or an error, because `.swarmtui/` lies in the project's directory."""

from collections.abc import Callable
from pathlib import Path

from swarmtui.datadir.markers.marker import Marker
lazy from swarmtui.datadir.secrets_keys import read_sealer


def sealed_marker[T](
    directory: Path, path: Path, encode: Callable[[T], bytes], decode: Callable[[bytes], T]
) -> Marker[T]:
    """Return a marker that is sealed with the key of the cluster in `directory`. Without that key, it holds None."""
    return Marker(
        path,
        lambda value: read_sealer(directory).seal_bytes(encode(value)),
        lambda data: decode(read_sealer(directory).open_bytes(data)),
    )
