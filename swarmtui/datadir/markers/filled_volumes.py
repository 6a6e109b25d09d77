"""Remembers which image has filled each anonymous volume that lies inside a bind mount, such as `/app/node_modules`.

Such a volume holds the image's files, and no data. Compose gives it up at `down`. It is renewed here only if the image
has changed too, and the old volume stays until `down --volumes`.
"""

from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import Marker, record_marker

DIRECTORY_NAME = "filled-volumes"


@attrs.frozen
class FilledVolume:
    token: str  # in the volume's name
    requested_token: str  # that of the service's last `up -V`
    image_id: str
    period: str  # in which a container last got it (`kept_containers`)


def next_volume(last: FilledVolume | None, wanted: FilledVolume, new_token: str) -> FilledVolume:
    """Return the volume for a container. `wanted` is the one that it would get if it were the first."""
    if last is None or last.requested_token != wanted.requested_token:
        return wanted
    if last.period != wanted.period and last.image_id != wanted.image_id:
        return attrs.evolve(wanted, token=new_token)
    return attrs.evolve(last, period=wanted.period)


def filled_volume(directory: Path, service: str, key: str) -> Marker[FilledVolume]:
    return record_marker(directory / DIRECTORY_NAME / f"{service}@{key}", FilledVolume)
