"""Records the services that `up SERVICE` must not start after `down`. The host stops them before the managers start any
task."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.objects.operations import Transaction, Update
from swarmtui.objects.records import Service
from swarmtui.objects.updates import stopped

FILE_NAME = "left-out"  # in the cluster's directory: a name a line


def leave_out(directory: Path, names: Collection[str]) -> None:
    with suppress(OSError):  # `up` reports a directory that is not writable
        if names:
            (directory / FILE_NAME).write_text("\n".join(names), encoding="utf-8")
        else:
            (directory / FILE_NAME).unlink()


def stops_of_left_out(directory: Path, services: Iterable[Service]) -> list[Transaction]:
    try:
        names = (directory / FILE_NAME).read_text(encoding="utf-8").split()
    except (OSError, ValueError):
        return []
    return [
        Transaction((Update(attrs.evolve(stopped(service), left_out=True), version=service.version),))
        for service in services
        if service.name in names and not service.stopped
    ]
