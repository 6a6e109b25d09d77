"""Handles keys and typed commands: confirms, runs and reports on them."""
