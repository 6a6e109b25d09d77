"""Draws the Services and Tasks panes (`service_list`, `task_list`), and their columns."""
