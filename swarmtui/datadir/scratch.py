"""Creates temporary directories that the docker command and the engine can read."""

from pathlib import Path
from tempfile import TemporaryDirectory

from swarmtui.datadir.layout import DIRECTORY_NAME


def scratch_directory(project: Path, purpose: str) -> TemporaryDirectory[str]:
    """Create a temporary directory, preferably in `.swarmtui/`: Docker in a snap or a VM has its own /tmp."""
    state = project.absolute() / DIRECTORY_NAME
    return TemporaryDirectory(prefix=f"swarmtui-{purpose}-", dir=state if state.is_dir() else None)
