"""Sends reads and writes to the managers, and retries them across a change of leader."""
