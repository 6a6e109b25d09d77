"""Records which project files `up` reads when it is given no -f.

At first the manifest lists them. Changes go to `project-files.json`, because a running host rewrites the manifest.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import record_marker
from swarmtui.objects.manifest import Manifest

FILE_NAME = "project-files.json"


@attrs.frozen
class KeptFiles:
    names: tuple[str, ...] = ()  # relative to the directory that holds `.swarmtui/`
    piped_text: str = ""  # the contents of the file that was read from standard input
    is_from_run: bool = False  # `swarmtui run` created the cluster, so the first `up` replaces this list
    is_named_by_run: bool = False  # that `run` stated a name, so until then a command without one is another project
    pipe_texts: Mapping[str, str] = attrs.field(factory=dict)  # the contents of each `-f <(…)`, by its name in `names`


def read_kept_files(directory: Path, manifest: Manifest) -> KeptFiles:
    initial_names = (manifest.cluster_file, *manifest.later_files) if manifest.cluster_file else ()
    return record_marker(directory / FILE_NAME, KeptFiles).read() or KeptFiles(initial_names)


def write_kept_files(directory: Path, files: KeptFiles) -> None:
    """Replace `project-files.json`. Raises OSError."""
    record_marker(directory / FILE_NAME, KeptFiles).write(files)
