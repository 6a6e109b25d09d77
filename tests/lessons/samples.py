"""The beginning of a valid lesson file."""

from __future__ import annotations

BEGINNING = """title = "Mine"
goal = "See it."
prediction = { question = "Who?", answer = 2, because = "So." }
[[step]]
text = "One."
run = "kill n1"
[[step]]
text = "Two."
"""
