"""Runs tasks as processes."""
