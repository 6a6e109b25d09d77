"""Parsers for users' files that keep the file and line of every value.

yaml, toml, env_file       the file formats
user_files, text_files     read and decode a file
located, merging           values with their location, and Compose's rules for merging them
tables, suggestions        typed access to tables, and helpful errors
interpolation              `${VAR}` substitution
command_text               commands given as strings or lists
"""
