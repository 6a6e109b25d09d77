"""The console's widgets, and the functions that build their rows.

Each pane turns a view, a width and a height into lines of text spans. A span names its style (an "ink"), which
`drawing.styles` derives from the theme.

bars/      the header, the keys and the command line
nodes/     the nodes' cards
raft_log/  the Log pane
happened/  the pane "What happened"
services/  the Services and Tasks panes
output/    the Output pane
teaching/  lessons and replays
base/      the base classes

To add a pane, with `console/panes/event_stream.py` as the model:

1. Write a subclass of `ListPane`, or of `StreamPane` if it follows new rows. It gets its cursor, filter and search from
   there, and draws only what the `View` and `console/facts.py` hold. Compute new facts in `console/model/`.
2. Give it a `NUMBER`, which `PANES` in `console/layouts.py` must list, and a place in `console/arrangement.py`.
   The numbers up to 8 are taken.
3. Create it in `ClusterScreen` (`console/cluster_screen.py`), and add it to `lists`. Add the key that shows it to
   `console/keys/table.py`.
"""
