"""Reports what happens in a node: as events, as log lines and to the clients that observe it."""
