"""Runs tasks as containers."""
