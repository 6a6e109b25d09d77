"""Records the *kept files*: the project files that `up` and other commands read when they are given no -f.

The manifest lists the files that the cluster was created from. Commands cannot safely change that list, because a
running host rewrites the manifest. So they write `project-files.json`, which takes precedence.
"""

from collections.abc import Mapping
from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import record_marker
from swarmtui.objects.manifest import Manifest

FILE_NAME = "project-files.json"


@attrs.frozen
class KeptFiles:
    """The contents of `project-files.json`. A pipe cannot be read twice, so the text of a piped file is kept too."""

    names: tuple[str, ...] = ()  # the files' paths, relative to the directory that holds `.swarmtui/`
    piped_text: str = ""  # the text of `-f -`, which was read from standard input
    # Whether `swarmtui run` created the cluster and no `up` has followed. The files of a one-off command should not
    # become the project's default, so the first `up` replaces them.
    is_from_run: bool = False
    # Whether that `run` also gave the project a name other than its directory's, as with `-p`. Until the first `up`, a
    # command that states no name then means the project named after the directory, and not this cluster.
    is_named_by_run: bool = False
    # The text of each `-f <(…)`, keyed by its entry in `names`
    pipe_texts: Mapping[str, str] = attrs.field(factory=dict)


def read_kept_files(directory: Path, manifest: Manifest) -> KeptFiles:
    """Return the kept files of this `.swarmtui/`, or the manifest's files if none are recorded."""
    initial_names = (manifest.cluster_file, *manifest.later_files) if manifest.cluster_file else ()
    return record_marker(directory / FILE_NAME, KeptFiles).read() or KeptFiles(initial_names)


def write_kept_files(directory: Path, files: KeptFiles) -> None:
    """Replace `project-files.json`. Raises OSError."""
    record_marker(directory / FILE_NAME, KeptFiles).write(files)
