"""Valid lesson files, for tests to add to."""

BEGINNING = """title = "Mine"
goal = "See it."
prediction = { question = "Who?", answer = 2, because = "So." }
[[step]]
text = "One."
run = "kill n1"
[[step]]
text = "Two."
"""


def exercise_with(lines: str) -> str:
    """Return an exercise whose only step begins on line 5, and ends with these lines."""
    return f"""title = "Mine"
goal = "Do it."
cluster = {{ managers = 3, workers = 1 }}
services.web.command = ["sleep", "86400"]
[[step]]
text = "One."
remember = {{ first = "leader" }}
solution = "kv put done yes"
goals.Done = "kv.done == yes"
{lines}
"""
