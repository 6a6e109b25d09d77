"""Rewrites merged Compose services into the form that cluster.toml uses.

`services` does so with `containers`, for volumes and network aliases, and `literals`, for values that cluster.toml
would read differently.
"""
