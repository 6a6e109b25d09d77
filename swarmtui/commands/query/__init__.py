"""Reads the cluster for commands: resolves targets, judges health, and builds listings."""
