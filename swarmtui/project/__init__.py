"""Loads a project (Compose files, a Procfile or cluster.toml) into cluster settings and service specs.

`cluster_file` is the entry point. It runs three steps: `loader` reads and merges the files with `extends`, `normalize` rewrites
the services into one common form, and `compose` parses their keys into specs. `export` writes a project back out.
"""
