"""Builds a stand-in for Docker's `python` image from this interpreter, because the tests' engine cannot pull."""

import io
import os
import re
import subprocess
import sys
import tarfile
from pathlib import Path

LIST_MODULES = """import os, runpy, sys
runpy.run_path(sys.argv[1])
print(os.__file__, *filter(None, (getattr(module, "__file__", "") for module in list(sys.modules.values()))), sep="\\n")
"""


def python_archive(program: Path) -> bytes:
    """Return an archive for `docker import` with `/bin/python3` and the modules that `program` imports."""
    python = str(Path(sys.executable).resolve())
    files = {
        python,
        *subprocess.check_output([python, "-I", "-S", "-c", LIST_MODULES, program], text=True).splitlines(),
    }
    linked = subprocess.check_output(["ldd", python, *(file for file in files if file.endswith(".so"))], text=True)
    # One library may be listed under several spellings, such as bin/../lib and lib/python3.15/../../lib.
    files |= {os.path.normpath(file) for file in re.findall(r"(/\S+) \(0x", linked)}
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w", dereference=True) as tar:
        for directory in sorted({parent for file in (*files, "/bin/python3") for parent in Path(file).parents[:-1]}):
            entry = tarfile.TarInfo(str(directory.relative_to("/")))
            entry.type, entry.mode = tarfile.DIRTYPE, 0o755
            tar.addfile(entry)
        for file in sorted(files):
            tar.add(file)
        link = tarfile.TarInfo("bin/python3")
        link.type, link.linkname = tarfile.SYMTYPE, python
        tar.addfile(link)
    return archive.getvalue()
