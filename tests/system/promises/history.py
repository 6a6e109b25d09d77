"""Unpacks earlier commits from the repository's history."""

import subprocess
from pathlib import Path

from tests.system.cluster.real_cluster import ROOT

NO_HISTORY = "this checkout has no history"


def unpack_commit(commit: str, into: Path, *paths: str) -> bool:
    """Unpack these paths of a commit. Return False if the checkout lacks that commit."""
    archive = subprocess.run(["git", "-C", ROOT, "archive", commit, *paths], capture_output=True, check=False)
    if archive.returncode:
        return False
    subprocess.run(["tar", "-xf", "-", "-C", into], input=archive.stdout, check=True)
    return True
