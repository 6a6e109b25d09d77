"""The one record of what `up` was given: its files, the services that it has selected, and its variables.

record        the contents of `given.json`, which is in the project and has no values
file          reads and changes that file
sealed        encrypts the texts of piped files in it, and the digests
private       the values: the shell and a piped `.env`, in one file outside the project, until the cluster stops
withheld      the variables that tasks do not inherit, because they hold secrets
old_files     reads the separate files of releases up to 0.20.0
"""
