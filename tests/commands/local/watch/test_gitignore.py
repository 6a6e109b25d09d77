"""Compares our `.gitignore` matching with `git check-ignore`."""

import os
import random
import shutil
import subprocess
from pathlib import Path

import pytest

from swarmtui.commands.local.watch.gitignore import GitIgnore

pytestmark = [
    pytest.mark.skipif(not shutil.which("git"), reason="git is not installed"),
    pytest.mark.filterwarnings("error"),
]

FILES = [
    "a.log",
    "B.txt",
    "z",
    "]",
    "-",
    "#x",
    "!x",
    "x ",
    "[a",
    "1",
    "build/keep.txt",
    "build/a.log",
    "src/a.log",
    "src/z",
    "src/build/keep.txt",
    "src/lib/build",
]
PATTERNS = [
    *[
        r"*",
        r"**",
        r"*/",
        r"/*",
        r"*/*",
        r"?",
        r"*.log",
        r"/a.log",
        r"build",
        r"build/",
        r"/build",
        r"build/*",
        r"build/**",
        r"build/**/",
        r"build/keep.txt",
        r"**/build",
        r"src",
    ],
    *[
        r"src/**/build",
        r"src/*/build",
        r"**/**/z",
        r"s**z",
        r"src?z",
        r"lib/",
        r"keep.txt",
        r"[[:upper:]]*",
        r"[![:alpha:]]",
        r"[[:punct:][:digit:]]",
    ],
    *[
        r"[[:nothing:]]",
        r"[z-a]",
        r"[a-z]",
        r"[^a-y]",
        r"[]]",
        r"[!]]",
        r"[]",
        r"[a-]",
        r"[\]]",
        r"[[]a",
        r"[a",
        r"src[!a]z",
        r"[a&&z]",
        r"#x",
        r"\#x",
        r"\!x",
        r"\[a",
        r"/",
        r"!",
        r"./z",
    ],
    *("z  ", " z", "x\\ ", "z\\", ""),
]


def compare(root: Path, cases: list[tuple[str, str]]) -> None:
    """Assert that we agree with Git. Each case holds the top-level `.gitignore` and the one in `src`."""
    paths: dict[str, tuple[str, str]] = {}
    for number, case in enumerate(cases):
        for name in (Path(str(number), file) for file in FILES):
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).touch()
            paths |= dict.fromkeys((str(name), str(name.parent)), case)
        (root / f"{number}/.gitignore").write_text(case[0])
        (root / f"{number}/src/.gitignore").write_text(case[1])
    options = {"cwd": root, "env": {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}, "text": True}
    subprocess.check_output(["git", "init", "-q"], **options)
    command = ["git", "-c", "core.ignoreCase=false", "check-ignore", "-z", "--stdin"]
    ignored = set(subprocess.check_output(command, input="\0".join(paths), **options).split("\0"))
    ours = GitIgnore(root)
    assert {name: case for name, case in paths.items() if ours.ignores(root / name) != (name in ignored)} == {}


def test_single_patterns_match_as_in_git(tmp_path: Path) -> None:
    compare(tmp_path, [(pattern, "") for pattern in PATTERNS])


@pytest.mark.slow
def test_negations_and_nested_files_match_as_in_git(tmp_path: Path) -> None:
    rng = random.Random(0)

    def lines(count: int) -> str:
        return "\n".join(rng.choice(("", "!")) + rng.choice(PATTERNS[:25]) for _ in range(count))

    known = [("build/\n!build/keep.txt", ""), ("*.log\n!build", ""), ("src", "!z")]
    compare(tmp_path, known + [(lines(4), lines(2)) for _ in range(60)])
