"""Writes a project as cluster.toml, or as a stack file for Docker Swarm."""
