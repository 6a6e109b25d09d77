"""Draws the pane "What happened". Start with `what_happened`; `console.model.happened` writes its rows."""
