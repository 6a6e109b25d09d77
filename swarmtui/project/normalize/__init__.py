"""Rewrites merged Compose services into the form that cluster.toml uses."""
