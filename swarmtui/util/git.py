"""Asks Git about a directory. Without Git or a repository, every answer is empty. These functions block."""

import os
import subprocess
from pathlib import Path

TIMEOUT_S = 10.0


def tracked_files(directory: Path) -> list[Path]:
    """Return the files below the directory that Git tracks."""
    return [directory / name for name in _run_git(directory, "ls-files", "-z").split("\0") if name]


def place_in_repository(directory: Path) -> str:
    """Return a text that is the same for this directory in every clone and worktree of its repository.

    It consists of the repository's first commit and the directory's path within the repository.
    """
    first_commit = _first_commit(directory)
    return first_commit and f"{first_commit}:{_run_git(directory, 'rev-parse', '--show-prefix').strip()}"


def are_in_other_repositories(first: Path, second: Path) -> bool:
    """Whether Git proves that the directories share no history. A shallow clone lacks its first commit."""
    commits = {_first_commit(first), _first_commit(second)}
    if "" in commits or len(commits) == 1:
        return False
    return all(_run_git(path, "rev-parse", "--is-shallow-repository").strip() == "false" for path in (first, second))


def _first_commit(directory: Path) -> str:
    return _run_git(directory, "rev-list", "--max-parents=0", "--first-parent", "HEAD").strip()


def linked_worktree_around(directory: Path) -> Path | None:
    """Return the root of the linked worktree that holds the directory, or None. This starts no process."""
    root = _root_of(directory)
    try:
        if root is None or not (root / ".git").is_file():
            return None
        git_directory = root / os.fsdecode((root / ".git").read_bytes()).removeprefix("gitdir:").strip()
        return root if (git_directory / "commondir").is_file() else None  # a submodule's has no such file
    except OSError, ValueError:
        return None


def in_main_worktree(directory: Path) -> Path | None:
    """Return the same directory in the repository's main worktree, or None unless this is a linked worktree."""
    root = linked_worktree_around(directory)
    if root is None:
        return None
    common = Path(root, _run_git(root, "rev-parse", "--git-common-dir").strip())
    return common.parent / directory.relative_to(root) if common.name == ".git" else None


def _root_of(directory: Path) -> Path | None:
    return next((path for path in (directory, *directory.parents) if os.path.lexists(path / ".git")), None)


def _run_git(directory: Path, *arguments: str) -> str:
    """Run Git in the directory, and return its output, or "" if it fails."""
    # A Git hook exports variables that point to its own repository, and `core.fsmonitor` would run a program.
    environment = {key: value for key, value in os.environ.items() if not key.startswith("GIT_")}
    command = ["git", "-c", "core.fsmonitor=false", "-C", str(directory), *arguments]
    try:
        completed = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, env=environment, timeout=TIMEOUT_S, check=True
        )
    except OSError, subprocess.SubprocessError:
        return ""
    return os.fsdecode(completed.stdout)
