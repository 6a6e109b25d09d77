"""Reads and merges the output of tasks for `logs`.

task_output  streams the output from the nodes: start here
sources      resolves arguments to tasks and line prefixes
latest       the tasks that `--latest` leaves out
merging      sorts the lines of several tasks by time
lines        the display options, and the printer
"""
