"""The README's installs need no compiler. These tests ask the package index, whose answer changes over time."""

import json
import subprocess
import sys
import tomllib
from functools import cache
from pathlib import Path

import pytest
from packaging.requirements import Requirement

from tests.support.surroundings import pip_environment

PROJECT = tomllib.loads((Path(__file__).parents[3] / "pyproject.toml").read_text())["project"]
# pip adds the older versions of macOS by itself, but not those of glibc.
TAGS = {"linux": ("manylinux_2_28", "manylinux_2_17", "manylinux2014"), "darwin": ("macosx_13_0",)}


def requirements_on(system: str, machine: str) -> list[str]:
    """Evaluate the markers here, because pip evaluates them for this machine even with `--platform`."""
    found = []
    for requirement in map(Requirement, PROJECT["dependencies"] + PROJECT["optional-dependencies"]["test"]):
        if not requirement.marker or requirement.marker.evaluate({"sys_platform": system, "platform_machine": machine}):
            requirement.marker = None
            found.append(str(requirement))
    return found


@cache
def chosen_versions(*arguments: str) -> dict[str, str]:
    command = [sys.executable, "-m", "pip", "install", "--quiet", "--dry-run", "--ignore-installed", "--report=-"]
    report = json.loads(subprocess.check_output([*command, *arguments], env=pip_environment()))
    return {package["metadata"]["name"]: package["metadata"]["version"] for package in report["install"]}


@pytest.mark.release
@pytest.mark.parametrize(
    ("system", "machine"), [("linux", "x86_64"), ("linux", "aarch64"), ("darwin", "x86_64"), ("darwin", "arm64")]
)
def test_each_version_that_pip_chooses_has_a_wheel(system: str, machine: str, tmp_path: Path) -> None:
    """With `--only-binary`, pip goes back to an older version that has a wheel. A plain install does not."""
    requirements = requirements_on(system, machine)
    platforms = [f"--platform={tag}_{machine}" for tag in TAGS[system]]
    wheels = chosen_versions("--only-binary=:all:", f"--target={tmp_path}", *platforms, *requirements)
    assert wheels == chosen_versions(*requirements)
