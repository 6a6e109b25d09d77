"""Selects the project, files and cluster that a command acts on, for both the shell and the console.

project         `select`, which makes that decision: start here
resolved        puts the selected files together with the command's name, profiles and variables
identity        refuses a command that names another project than the selected cluster's
former_cluster  finds the deleted cluster whose volumes a project takes back
scopes          what each command may select
surroundings    the projects in the current directory and its parents, and the files of a cluster
files           finds project files by name or by searching upward, and checks their owners
stack_files     selects a stack's files
links           the paths that Compose sees in a directory that was entered through a link
variables       reads a project's variables from `.env` and `--env-file`
includes        determines whether a project includes or extends a file
"""
