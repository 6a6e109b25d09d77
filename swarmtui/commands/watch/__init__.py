"""Restarts, rebuilds or syncs services when their files change."""
