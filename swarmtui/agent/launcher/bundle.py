"""Keeps the launcher's code in memory, so that a launcher can start after the package is upgraded or removed.

The launcher's modules are compiled once and passed to the new interpreter in two anonymous files: a bootstrap script
and the marshalled code.
"""

import contextlib
import marshal
import os
import re
import sys
import tempfile
from collections.abc import Iterator
from functools import cache
from importlib.machinery import SourceFileLoader
from typing import IO

from swarmtui.paths import PACKAGE_PARENT
from swarmtui.platforms.processes import LIBRARY_PATH

PROGRAM = "swarmtui.agent.launcher.main"
# These packages are bundled as empty modules, because the launcher needs only their submodules.
PACKAGES = ("swarmtui", "swarmtui.agent", "swarmtui.agent.launcher", "swarmtui.util", "swarmtui.platforms")
IMPORT = re.compile(r"^ *from (swarmtui[\w.]*) import (\([^)]*\)|.*)$", re.MULTILINE)
WORD = re.compile(r"\w+")

# The bootstrap script. It closes both descriptors first, or every task would inherit them.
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
def compiled_code() -> bytes:
    """Return the marshalled code of the launcher and its imports. The first call reads the package from disk."""
    codes = {package: compile("", package, "exec") for package in PACKAGES}
    pending = [PROGRAM]
    while pending:
        name = pending.pop()
        path = PACKAGE_PARENT.joinpath(*name.split(".")).with_suffix(".py")
        if name in codes or not path.is_file():
            continue  # The imported name is not a module.
        code = SourceFileLoader(name, str(path)).get_code(name)  # uses cached bytecode if there is any
        assert code is not None
        codes[name] = code
        for module, names in IMPORT.findall(path.read_text(encoding="utf-8")):
            pending += [module, *(f"{module}.{imported}" for imported in WORD.findall(names))]
    return marshal.dumps(codes)


@contextlib.contextmanager
def launcher_program() -> Iterator[tuple[list[str], tuple[int, ...]]]:
    """Yield the launcher's command line and the descriptors that it must inherit. Raises OSError."""
    with _open_anonymous_file(compiled_code()) as codes:
        text = SCRIPT.format(codes=codes, packages=PACKAGES, program=PROGRAM, libraries=LIBRARY_PATH)
        with _open_anonymous_file(text.encode()) as script:
            yield [sys.executable, "-S", "-I", f"/dev/fd/{script}"], (script, codes)


@contextlib.contextmanager
def _open_anonymous_file(data: bytes) -> Iterator[int]:
    with _new_anonymous_file() as file:
        file.write(data)
        file.flush()
        os.lseek(file.fileno(), 0, os.SEEK_SET)
        yield file.fileno()


def _new_anonymous_file() -> IO[bytes]:
    if hasattr(os, "memfd_create"):
        return open(os.memfd_create("launcher"), "r+b")
    return tempfile.TemporaryFile()
