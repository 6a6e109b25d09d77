"""Runs a module of this package as a program, without letting other packages shadow the standard library:

   python -P program.py MODULE [ARGUMENT ...]

`python -m` would have to run in the package's parent directory, and would put that first on `sys.path`. For an
installed package that is site-packages, where an old backport (pathlib, typing, enum) would then take precedence.
"""

import os
import sys


def command(module: str, *arguments: str) -> list[str]:
    """Return the command line that runs `module` with this interpreter."""
    return [sys.executable, "-P", os.path.realpath(__file__), module, *arguments]


if __name__ == "__main__":
    import runpy

    # Add the directory that contains the package. It comes last, so that it cannot shadow the standard library.
    sys.path.append(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
    del sys.argv[0]
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
