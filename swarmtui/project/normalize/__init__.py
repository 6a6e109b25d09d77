"""Rewrites merged Compose services into the form that cluster.toml uses.

`services` does so with `containers`, for volumes and network aliases, `literals`, for values that cluster.toml
would read differently, and `providers`, for services that have nothing to run.
"""
