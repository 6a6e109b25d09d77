"""The steps of `up`, from a project's files to a healthy cluster.

`bring_up` runs `prepare`, `create` and `apply` in turn. `foreground` implements `up --foreground`, and
`run_dependencies` starts what `run` needs. The other modules each hold one check or warning.
"""
