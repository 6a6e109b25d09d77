"""The console's widgets, and the functions that build their rows.

Each pane turns a view, a width and a height into lines of text spans. A span names its style (an "ink"), which
`drawing.styles` derives from the theme. The base classes are `line_widget`, which repaints only changed lines,
`framed_pane`, `list_pane` and `stream_pane`, each extending the one before.

To add a pane, with `console/panes/event_stream.py` as the model:

1. Write a subclass of `ListPane`, or of `StreamPane` if it follows new rows. It gets its cursor, filter and search from
   there, and draws only what the `View` and `console/facts.py` hold. Compute new facts in `console/model/`.
2. Give it a `NUMBER`, which `PANES` in `console/layouts.py` must list, and a place in `console/arrangement.py`.
   The numbers up to 8 are taken.
3. Create it in `ClusterScreen` (`console/cluster_screen.py`), and add it to `lists`. Add the key that shows it to
   `console/keys/table.py`.
"""
