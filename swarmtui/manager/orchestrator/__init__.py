"""Orchestrators: create, restart and replace tasks until each service matches its spec."""
