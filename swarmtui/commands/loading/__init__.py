"""Reads and validates a project's files, before anything is changed. Start with `project`.

project          the project that `up` is to start
cluster_files    the selected files with their variables
file_choice      which files a cluster uses
timing           `up --timing`
temporary_rules  refuses files that would lead a test to the development cluster's data
project_config   `config`, which prints the project
"""
