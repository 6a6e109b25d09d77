"""The processes that swarmtui starts import the standard library, whatever is installed beside the package."""

import shutil
import subprocess
import sys
from pathlib import Path

from swarmtui import program


def test_an_installed_backport_does_not_shadow_the_standard_library(tmp_path: Path) -> None:
    """For example, `pip install pathlib` in the same environment must not keep the host from starting."""
    package = tmp_path / "package"
    package.mkdir()
    (tmp_path / "pathlib.py").write_text("raise ImportError('this is for Python 2')")
    (package / "__init__.py").touch()
    (package / "show.py").write_text("import pathlib, sys; print(pathlib.Path('x'), *sys.argv[1:])")
    copy = Path(shutil.copy(program.__file__, package))
    arguments = [str(copy) if word == program.__file__ else word for word in program.command("package.show", "a b")]
    assert arguments[0] == sys.executable
    assert str(copy) in arguments
    done = subprocess.run(arguments, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=60)
    assert (done.stdout, done.stderr) == ("x a b\n", "")
