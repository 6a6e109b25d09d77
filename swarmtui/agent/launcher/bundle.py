"""Keeps the launcher's code in memory, so that a launcher can start after the package is upgraded or removed.

Read and compiled once, with all that it imports of this package, and handed to the new interpreter in two files
without a name: a short script, and the code of the modules.
"""

from __future__ import annotations

import contextlib
import marshal
import os
import re
import sys
import tempfile
from collections.abc import Iterator
from functools import cache
from importlib.machinery import SourceFileLoader

from swarmtui.paths import PACKAGE_PARENT
from swarmtui.platforms.processes import LIBRARY_PATH

PROGRAM = "swarmtui.agent.launcher.main"
# Left empty: a launcher needs only modules inside them.
PACKAGES = ("swarmtui", "swarmtui.agent", "swarmtui.agent.launcher", "swarmtui.util", "swarmtui.platforms")
IMPORT = re.compile(r"^ *from (swarmtui[\w.]*) import (\([^)]*\)|.*)$", re.MULTILINE)
WORD = re.compile(r"\w+")

# What the new interpreter runs. Both descriptors are closed first, or every task would inherit them.
SCRIPT = """
import _frozen_importlib, marshal, posix, sys
posix.close(int(__file__.rpartition("/")[2]))
with open({codes}, "rb") as file:
    codes = marshal.loads(file.read())
class Memory:
    @staticmethod
    def find_spec(name, path=None, target=None):
        if name in codes:
            return _frozen_importlib.ModuleSpec(name, Memory, is_package=name in {packages!r})
    @staticmethod
    def create_module(spec):
        return None
    @staticmethod
    def exec_module(module):
        exec(codes.pop(module.__name__), module.__dict__)
sys.meta_path.insert(0, Memory)
sys.path += filter(None, [{libraries!r}])
from {program} import main
main()
"""


@cache
def compiled() -> bytes:
    """The whole program. Reads the package: call it before that can be gone."""
    codes = {package: compile("", package, "exec") for package in PACKAGES}
    pending = [PROGRAM]
    while pending:
        name = pending.pop()
        path = PACKAGE_PARENT.joinpath(*name.split(".")).with_suffix(".py")
        if name in codes or not path.is_file():
            continue  # a name that is imported from a module, and no module
        code = SourceFileLoader(name, str(path)).get_code(name)  # compiled already, most often
        assert code is not None
        codes[name] = code
        for module, names in IMPORT.findall(path.read_text(encoding="utf-8")):
            pending += [module, *(f"{module}.{imported}" for imported in WORD.findall(names))]
    return marshal.dumps(codes)


@contextlib.contextmanager
def launcher_program() -> Iterator[tuple[list[str], tuple[int, ...]]]:
    """The command that runs it, and the descriptors that the new process must be given. Raises OSError."""
    with _unnamed_file(compiled()) as codes:
        text = SCRIPT.format(codes=codes, packages=PACKAGES, program=PROGRAM, libraries=LIBRARY_PATH)
        with _unnamed_file(text.encode()) as script:
            yield [sys.executable, "-S", "-I", f"/dev/fd/{script}"], (script, codes)


@contextlib.contextmanager
def _unnamed_file(data: bytes) -> Iterator[int]:
    with open(os.memfd_create("launcher"), "r+b") if hasattr(os, "memfd_create") else tempfile.TemporaryFile() as file:
        file.write(data)
        file.flush()
        os.lseek(file.fileno(), 0, os.SEEK_SET)
        yield file.fileno()
