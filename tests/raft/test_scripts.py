"""Runs the golden scripts in `scripts/`. See `script.py` for their language; SWARMTUI_REWRITE=1 regenerates them."""

import os
from itertools import zip_longest

import pytest

from tests.raft.script import run_script, scripts


@pytest.mark.parametrize("path", scripts(), ids=lambda path: path.stem)
def test_script(path):
    text = path.read_text()
    now = run_script(text)
    if os.environ.get("SWARMTUI_REWRITE"):
        path.write_text(now)
    elif now != text:
        pytest.fail(difference(text, now), pytrace=False)


def difference(before: str, after: str) -> str:
    """Describe the first line that differs."""
    pairs = zip_longest(before.splitlines(), after.splitlines(), fillvalue="(nothing)")
    return next(f"line {n}: {old!r} is now {new!r}" for n, (old, new) in enumerate(pairs, start=1) if old != new)
