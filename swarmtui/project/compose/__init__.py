"""Parses the keys of a Compose service, which cluster.toml also uses.

`service` assembles the spec and `keys` lists the accepted keys. The other modules are named after the key that they parse.
"""
