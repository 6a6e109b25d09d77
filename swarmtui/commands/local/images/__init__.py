"""Builds, pulls and pushes a project's images with the docker command.

`provide` decides what `up` and `run` need, `build` and `transfer` run docker, and `build_context` keeps the cluster's
data out of images. `build_inputs` tells whether anything has changed since a build, and `kept_volumes` which volumes
hide its result. `build_lock` keeps two checkouts from building under one name at once. `unused_pins` passes
the result of `build` on to the services that have had no container. `early_pulls` pulls what a node
would pull with another login or platform, and `variants` tells whether an image exists for a platform.
"""
