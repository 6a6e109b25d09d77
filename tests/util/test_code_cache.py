"""What attrs and cattrs generate is compiled once, and a file that cannot be believed costs time alone."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from swarmtui.util import code_cache
from swarmtui.util.code_cache import CodeCache

PROGRAM = """
import sys, attrs, cattrs
from swarmtui.util.code_cache import cached_code
compiled = []
sys.addaudithook(lambda event, more: event == "compile" and " generated " in str(more[1]) and compiled.append(more))
with cached_code(sys.argv[1]):
    @attrs.frozen
    class Point:
        x: int = int(sys.argv[2])
    print(cattrs.structure({}, Point), len({Point(1), Point(1), Point(2)}), len(compiled))
"""


def test_the_second_process_compiles_nothing_and_has_its_own_defaults(tmp_path: Path) -> None:
    def said(number: str) -> str:
        words = [sys.executable, "-c", PROGRAM, tmp_path / "cache", number]
        return subprocess.check_output(words, text=True, env={**os.environ, "PYTHONHASHSEED": number})

    assert said("1") == "Point(x=1) 2 2\n"
    assert said("7") == "Point(x=7) 2 0\n"


def value_of(source: str, path: Path) -> object:
    cache = CodeCache(str(path))
    value = eval(cache.compile(source, "<here>", "eval"))
    cache.save()
    return value


def test_a_damaged_a_full_and_an_unwritable_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "cache"
    assert value_of("'right'", path) == "right"
    whole = path.read_bytes()
    for damaged in (b"", whole[:-3], whole.replace(b"right", b"wrong")):
        path.write_bytes(damaged)
        assert value_of("'right'", path) == "right"
    monkeypatch.setattr(code_cache, "ENTRIES_MAX", 1)
    assert value_of("'other'", path) == "other"
    assert b"right" not in path.read_bytes()
    assert value_of("1", tmp_path / "nowhere" / "cache") == 1
