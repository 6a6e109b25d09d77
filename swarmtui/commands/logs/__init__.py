"""Reads and merges the output of tasks."""
