"""Defines the keys: the built-in table, the user's `keys.toml`, and the command for each key. Handlers are in `actions/`."""
