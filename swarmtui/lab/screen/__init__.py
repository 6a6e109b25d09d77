"""The lab's terminal UI: `app` handles input, `layout` arranges the panes, and the other modules draw them."""
