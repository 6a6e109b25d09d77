"""Selects and reads the project that a command acts on.

selection/  selects the project, its files and its cluster
loading/    reads and validates those files
"""
