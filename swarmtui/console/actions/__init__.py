"""Handles keys and typed commands.

`dispatch` confirms, runs and reports each command, using `risk` to predict its effect and `programs` to start other
processes. Each `*_keys` module handles one group of keys. `input_line` opens the `:` line and `completion` fills it.
"""
