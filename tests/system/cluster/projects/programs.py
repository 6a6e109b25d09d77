"""Skips a test whose programs or modules are not installed."""

import shutil
from importlib.util import find_spec

import pytest


def need(programs: tuple[str, ...], modules: tuple[str, ...] = ()) -> None:
    missing = [name for name in programs if shutil.which(name) is None]
    missing += [name for name in modules if find_spec(name) is None]
    if missing:
        pytest.skip(f"not installed: {', '.join(missing)}")
