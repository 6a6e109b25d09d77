"""Waits for services, jobs and the cluster to reach a state, and reports progress."""
