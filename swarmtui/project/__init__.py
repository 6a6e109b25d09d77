"""Loads a project (Compose files, a Procfile or cluster.toml) into cluster settings and service specs."""
