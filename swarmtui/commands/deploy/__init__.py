"""Finds a project's files and applies them to a cluster."""
