"""Loads a project (Compose files, a Procfile or cluster.toml) into cluster settings and service specs.

`cluster_file` is the entry point and runs three steps: `loader` reads and merges the files (with `extends`,
`key_case` and `procfile`), `normalize` rewrites the services into one common form, and `compose` parses them as specs.
`stated_name` and `naming` choose the project's name, `cluster_nodes` reads its nodes, `timing_profiles` holds the
default timeouts, and `export` writes a project back out. `process_addresses` rewrites the addresses in which a process
names another service, unless the `hosts_file` has that name.
"""
