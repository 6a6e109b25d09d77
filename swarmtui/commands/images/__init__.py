"""Builds a project's images with `docker build`."""
