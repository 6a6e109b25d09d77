"""Determines whether a project includes or extends a file, which makes that file's directory part of the project."""

import os
import re
from collections.abc import Mapping, Sequence
from pathlib import Path

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.workspace.selection.variables import EnvFiles
from swarmtui.parsing.tables import InvalidClusterFile, Problems
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import read_user_file
from swarmtui.project.file_text import FileText
from swarmtui.project.loader import ProjectReader

_MAY_REFER = re.compile("include|extends", re.IGNORECASE)


def is_included(file: Path, project: Sequence[Path], piped: Mapping[Path, str], env_files: EnvFiles) -> bool:
    """Whether the project's files include or extend `file`. Raises CommandFailed if a parse error hides that.

    A symbolic link to a project file does not count, because Compose treats it as a separate project.
    """
    base = project[0].parent
    read_paths = list(project)

    def read_file(name: str) -> str:
        read_paths.append(base / os.path.expanduser(name))
        return decode_text(read_user_file(read_paths[-1]))

    def was_file_read() -> bool:
        return any(file in (path.resolve(), path.parent.resolve() / path.name) for path in read_paths)

    try:
        names = {path: os.path.relpath(path, base) for path in project}
        texts = [FileText(name, piped[path] if path in piped else read_file(name)) for path, name in names.items()]
        if any(_MAY_REFER.search(file_text.text) for file_text in texts):
            variables = env_files.project_variables(project[0])
            ProjectReader({**variables, **env_files.shell}, read_file, Problems()).read(texts)
    except (OSError, InvalidClusterFile) as error:
        if not was_file_read():
            problem = f"cannot tell whether the project in {base} includes {file}: {error}"
            raise CommandFailed(f"{problem}; select a project with -f or --cluster") from None
    return was_file_read()
