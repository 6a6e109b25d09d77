"""Simulated clients that write, read, watch and lock keys."""
