"""Reads the keys of a Compose service."""
