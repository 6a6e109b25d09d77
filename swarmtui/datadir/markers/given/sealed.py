"""Seals the parts of the record that could give away a password: the texts of piped files, and the specs' digests."""

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.datadir.markers.given.record import AppliedService, Given, KeptFiles, Reading
lazy from swarmtui.datadir.private_files import provide_private_files
lazy from swarmtui.datadir.secrets_keys import read_sealer


def seal_given(directory: Path, given: Given) -> Given:
    if not given.readings and not _has_texts(given.kept_files):
        return given
    if _has_texts(given.kept_files) and not read_sealer(directory).has_key:
        with suppress(UnreadableCluster):  # The key is lost, and the host has yet to make a new one.
            provide_private_files(Layout(directory), read_manifest(directory))
    seal = read_sealer(directory).seal_text
    kept_files = given.kept_files and _with_texts(given.kept_files, seal)
    readings = tuple(_with_digests(reading, seal) for reading in given.readings)
    return attrs.evolve(given, kept_files=kept_files, readings=readings)


def open_kept_files(directory: Path, files: KeptFiles) -> KeptFiles:
    """A text whose key is lost stays sealed."""
    return _with_texts(files, read_sealer(directory).open_text) if _has_texts(files) else files


def open_readings(directory: Path, readings: tuple[Reading, ...]) -> tuple[Reading, ...]:
    """A digest whose key is lost stays sealed, and so equals no other."""
    sealer = read_sealer(directory)
    return tuple(_with_digests(reading, sealer.open_text) for reading in readings)


def _has_texts(files: KeptFiles | None) -> bool:
    return files is not None and bool(files.piped_text or files.pipe_texts)


def _with_texts(files: KeptFiles, change: Callable[[str], str]) -> KeptFiles:
    pipe_texts = {name: change(text) for name, text in files.pipe_texts.items()}
    return attrs.evolve(files, piped_text=change(files.piped_text), pipe_texts=pipe_texts)


def _with_digests(reading: Reading, change: Callable[[str], str]) -> Reading:
    services = {}
    for name, applied in reading.services.items():
        services[name] = AppliedService(change(applied.read_digest), change(applied.stored_digest))
    return attrs.evolve(reading, services=services)
