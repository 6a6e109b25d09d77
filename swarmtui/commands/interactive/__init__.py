"""Runs programs in the user's terminal for `run`, `exec` and `attach`."""
