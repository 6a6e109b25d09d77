"""Recovers a cluster that cannot start. `damaged_manager` does so for an only manager whose log is damaged."""
