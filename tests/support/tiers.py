"""Marks that decide which tests run where."""

import sys
from typing import Any

import pytest


def slow(*values: Any) -> list[Any]:
    """Mark these parameter values as `slow`."""
    return [pytest.param(value, marks=pytest.mark.slow) for value in values]


def linux_only(needs: str) -> pytest.MarkDecorator:
    return pytest.mark.skipif(sys.platform != "linux", reason=f"needs Linux: {needs}")
