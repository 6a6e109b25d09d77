"""The single rows above and below the panes: the header, the keys, the command line and the time."""
