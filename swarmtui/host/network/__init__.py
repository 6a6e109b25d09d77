"""Applies network faults to tasks."""
