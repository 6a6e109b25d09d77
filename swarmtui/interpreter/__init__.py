"""Parses, completes and runs command lines and formats their output, for the shell and the console's `:` line."""
