"""Defines the keys: the built-in `table`, the `user_keys` from `keys.toml`, and the `commands` that keys stand for.

The handlers are in `actions/`.
"""
