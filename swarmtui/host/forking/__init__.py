"""Starts node processes: by forking a preloaded server on Linux, as fresh interpreters elsewhere."""
