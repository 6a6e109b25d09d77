"""Parses the keys of a Compose service, which cluster.toml also uses.

`service` assembles the spec, `keys` lists the accepted keys, and `ignored` warns about those without effect. The other
modules are named after the keys that they parse.
"""
