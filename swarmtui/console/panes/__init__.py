"""The console's widgets, and the functions that build their rows.

Each pane turns a view, a width and a height into lines of text spans. A span names its style (an "ink"), which
`drawing.styles` derives from the theme. The base classes are `line_widget`, which repaints only changed lines,
`framed_pane`, `list_pane` and `stream_pane`, each extending the one before.
"""
