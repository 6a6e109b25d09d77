"""Computes the console's state from observations, without Textual, trio, I/O or a clock.

`Model.fold(observation, now)` applies one observation; `Model.picture(now)` returns the immutable picture that the panes draw.
The caller passes `now` (seconds since the epoch), so the same observations at the same times give the same picture.
"""
