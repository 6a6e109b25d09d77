"""Keeps a process from reaching the holder of a port that its dependency has left, after an edit of the file.

check  finds such ports, and reads the settings of the processes that require them
rules  decides between a refusal, a warning and no message
"""
