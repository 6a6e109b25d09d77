"""Computes the console's state from observations, without Textual, trio, I/O or a clock.

`Model.apply_observation` updates the state, and `Model.picture(now)` returns the immutable picture that the
panes draw. The caller passes `now`, so the same observations at the same times always give the same picture.

The `*_book` modules store what was observed. `situation` derives the leader and quorum, `service_table` the services
and tasks, and `incidents` the banner. A `Mark` is the brief status update that each node streams.
"""
