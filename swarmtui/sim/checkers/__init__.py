"""Checks of what clients saw: linearizability, watches and locks. The simulator and the nemesis share them."""
