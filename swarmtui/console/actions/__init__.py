"""Turns keys and typed lines into commands: builds, confirms and runs them."""
