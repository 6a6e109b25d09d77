"""Computes the console's state from observations, without Textual, trio, I/O or a clock.

`Model.apply_observation` updates the state, and `Model.snapshot(now)` returns the immutable snapshot that the
panes draw. The caller passes `now`, so the same observations at the same times always give the same snapshot.

The `*_cache`, `*_buffer`, `*_history` and `*_knowledge` modules store what was observed. `cluster_assessment` derives
the leader and quorum, `service_table` the services and tasks, and `happened/` the banners, which are the rows of
the pane "What happened". A `Mark` is the brief status update that each node streams.
"""
