"""Words for the shell scripts in tests."""

import shlex
import sys

PYTHON = shlex.quote(sys.executable)  # the checkout's path may have a space
