"""Draws the Log pane, as a diagram (`log_figure`) or as a list (`log_table`). Start with `log_grid`."""
