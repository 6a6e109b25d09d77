"""The lab in a terminal: `app` handles keys and clicks, `layout` arranges the panes, and `nodes` and `messages` draw them."""
