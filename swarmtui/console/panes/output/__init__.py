"""Draws the Output pane. Start with `output_view`."""
