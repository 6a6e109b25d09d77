"""Parsers for users' files (YAML, TOML, .env) that keep the file and line of every value."""
