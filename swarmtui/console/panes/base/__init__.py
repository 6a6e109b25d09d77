"""The base classes of the panes, with their search and sorting.

Each of `line_widget`, `framed_pane`, `list_pane` and `stream_pane` extends the one before.
"""
